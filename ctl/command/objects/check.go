// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/ctl/versions"
	metadata "keelson.io/keelson/registry/object"
	"keelson.io/keelson/registry/object/manifest"
)

// NewCheckCommand returns the command check.
func NewCheckCommand(a *cli.Env) *cobra.Command {
	o := &history.Reader{Warn: a.Warn, SourceOptions: source.Options{AsStored: true}}
	limit := ""
	cmd := &cobra.Command{
		Use:   "check",
		Short: "Find objects that need attention",
		Long: `Check the objects of all namespaces, and count these findings by resource:

  in the old version     rewrite the objects before you remove the version from their CRD
  encrypted              the objects are encrypted; the finding shows the name of the key
  not encrypted          a plaintext Secret, or a plaintext object among encrypted ones
  without their owner    the owner no longer exists
  unreadable             the value is not in an encoding that Kubernetes uses
  large                  the object is larger than --larger-than

The finding "no object in the stored version" means that you can remove that version from the
CRD's status.storedVersions.` + history.SourcesHelp,
		Example: `  # Check the objects of a running member
  keelsonctl check

  # Check the latest snapshot of a backup location, and report objects above 100 KiB
  keelsonctl check --snapshot /backups/latest --larger-than 100KiB`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return runCheck(cmd.Context(), a, o, limit) },
	}
	cmd.Flags().StringVar(&limit, "larger-than", "512KiB", "Report objects above this size as large.")
	o.AddFlagsForAll(a, cmd)
	return cmd
}

// notice is what objects of a resource have in common.
type notice struct {
	Resource string `json:"resource"`
	Finding  string `json:"finding"`
	Objects  int64  `json:"objects"`
	// Example is the key of one of the objects.
	Example string `json:"example"`
}

// inspection collects findings. Its maps have the resource in the key.
type inspection struct {
	limit    uint64
	keys     source.Keys
	findings map[[2]string]*notice // by text
	versions map[[2]string]*notice // objects by API version
	plain    map[string]*notice    // objects that are not encrypted
	secret   map[string]bool       // whether objects should be encrypted
	current  map[string]version    // in which kube-apiserver writes
	uids     map[types.UID]bool
	hidden   map[string]bool // whether an object can't be read, so that its UID and version are not known
	owned    []owned
	defined  []*unstructured.Unstructured
}

// version is the API version of a write.
type version struct {
	name     string
	revision int64
}

// owned is an object with an owner.
type owned struct {
	resource, key string
	owner         metav1.OwnerReference
}

func runCheck(ctx context.Context, a *cli.Env, o *history.Reader, limit string) error {
	bytes, err := humanize.ParseBytes(limit)
	if err != nil {
		return fmt.Errorf("--larger-than %s is not a valid size. Pass a size such as 512KiB", limit)
	}
	i := newInspection(bytes)
	i.keys = o.From.Keys
	now := versions.Query{Selection: versions.Selection{Prefix: o.Prefix}, Since: versions.Newest, Detail: versions.Metadata}
	_, err = o.Source.Read(ctx, now, func(v versions.Version) error {
		o.WarnOfPlugin(ctx, v)
		i.add(ctx, v)
		return nil
	})
	if err != nil {
		return err
	}
	i.compare()
	all := slices.SortedFunc(maps.Values(i.findings), func(a, b *notice) int {
		return cmp.Or(cmp.Compare(a.Resource, b.Resource), cmp.Compare(a.Finding, b.Finding))
	})
	if len(all) == 0 && a.Output == cli.FormatTable {
		_, _ = fmt.Fprintln(a.Err, "nothing found")
		return nil
	}
	t := cli.Table{Header: []string{"RESOURCE", "OBJECTS", "FINDING", "EXAMPLE"}}
	for _, f := range all {
		t.Rows = append(t.Rows, []string{f.Resource, strconv.FormatInt(f.Objects, 10), f.Finding, f.Example})
	}
	return a.PrintWithin(all, t)
}

func newInspection(limit uint64) *inspection {
	return &inspection{
		limit: limit, findings: map[[2]string]*notice{}, versions: map[[2]string]*notice{}, plain: map[string]*notice{},
		current: map[string]version{}, uids: map[types.UID]bool{}, hidden: map[string]bool{}, secret: map[string]bool{"secrets": true},
	}
}

// tally counts an object for a notice.
func tally[K comparable](findings map[K]*notice, id K, f notice) {
	if findings[id] == nil {
		findings[id] = &f
	}
	findings[id].Objects++
}

func (i *inspection) find(resource, text, key string) {
	tally(i.findings, [2]string{resource, text}, notice{Resource: resource, Finding: text, Example: key})
}

// findEncrypted counts an encrypted object. A name that may go on does not if another object has it whole.
func (i *inspection) findEncrypted(resource string, e metadata.Encryption, key string) {
	id := func(e metadata.Encryption) [2]string { return [2]string{resource, fmt.Sprint("encrypted by ", e)} }
	cut := e
	cut.Cut = true
	i.find(resource, id(e)[1], key)
	if whole, doubtful := i.findings[id(e.Whole())], i.findings[id(cut)]; whole != nil && doubtful != nil {
		whole.Objects += doubtful.Objects
		delete(i.findings, id(cut))
	}
}

// add looks at one object.
func (i *inspection) add(ctx context.Context, v versions.Version) {
	resource := cli.ResourceName(v.Object.Group, v.Object.Resource)
	// kube-apiserver needs a key as long as a stored value is encrypted with it, even if this command can
	// decrypt the value.
	encryption, isEncrypted := metadata.EncryptionOf(v.Value)
	if isEncrypted {
		i.findEncrypted(resource, encryption, v.Key)
		i.secret[resource] = true
		v.Value = i.keys.Decrypt(ctx, v.Key, v.Value)
	}
	if uint64(v.Size()) > i.limit {
		i.find(resource, "large", v.Key)
	}
	if _, lacksKey := metadata.EncryptionOf(v.Value); lacksKey {
		i.hidden[resource] = true
		return
	}
	o, err := manifest.Metadata(v.Value)
	if err != nil {
		i.find(resource, "unreadable", v.Key)
		i.hidden[resource] = true
		return
	}
	if !isEncrypted {
		tally(i.plain, resource, notice{Resource: resource, Finding: notEncrypted, Example: v.Key})
	}
	tally(i.versions, [2]string{resource, o.APIVersion}, notice{Resource: resource, Finding: "in the old version " + o.APIVersion, Example: v.Key})
	if v.Revision > i.current[resource].revision {
		i.current[resource] = version{o.APIVersion, v.Revision}
	}
	i.uids[o.UID] = true
	for _, owner := range o.OwnerReferences {
		i.owned = append(i.owned, owned{resource, v.Key, owner})
	}
	if v.Object.Group == manifest.Definitions.Group && v.Object.Resource == manifest.Definitions.Plural {
		if definition, err := manifest.Decode(v.Value); err == nil {
			dropSchemas(definition)
			i.defined = append(i.defined, definition)
		}
	}
}

// dropSchemas removes what makes a definition large, and what no finding needs.
func dropSchemas(definition *unstructured.Unstructured) {
	definition.SetAnnotations(nil)
	list, _, _ := unstructured.NestedFieldNoCopy(definition.Object, "spec", "versions")
	all, _ := list.([]any)
	for _, element := range all {
		v, _ := element.(map[string]any)
		delete(v, "schema")
	}
}

const notEncrypted = "not encrypted"

// compare adds the findings that need all objects.
func (i *inspection) compare() {
	for _, definition := range i.defined {
		i.compareDefinition(definition)
	}
	for id, f := range i.versions {
		if id[1] != i.current[id[0]].name {
			i.findings[[2]string{id[0], f.Finding}] = f
		}
	}
	for resource, f := range i.plain {
		if i.secret[resource] {
			i.findings[[2]string{resource, notEncrypted}] = f
		}
	}
	without := map[string]bool{} // keys, since an object can have several owners
	for _, o := range i.owned {
		if i.uids[o.owner.UID] {
			continue
		}
		kind, _ := manifest.Find(o.owner.Kind + "." + schema.FromAPIVersionAndKind(o.owner.APIVersion, o.owner.Kind).Group)
		if !i.hidden[cli.ResourceName(kind.Group, kind.Plural)] && !without[o.key] {
			without[o.key] = true
			i.find(o.resource, "without their owner", o.key)
		}
	}
}

// compareDefinition finds out in which version custom resources are written, and which versions no object has.
func (i *inspection) compareDefinition(definition *unstructured.Unstructured) {
	defined := manifest.Defined(definition)
	resource := cli.ResourceName(defined.Group, defined.Plural)
	all, _, _ := unstructured.NestedSlice(definition.Object, "spec", "versions")
	for _, element := range all {
		if v, _ := element.(map[string]any); v["storage"] == true {
			i.current[resource] = version{name: fmt.Sprintf("%s/%v", defined.Group, v["name"])}
		}
	}
	if i.hidden[resource] {
		return
	}
	stored, _, _ := unstructured.NestedStringSlice(definition.Object, "status", "storedVersions")
	for _, name := range stored {
		id := [2]string{resource, defined.Group + "/" + name}
		if i.versions[id] == nil && id[1] != i.current[resource].name {
			i.find(resource, "no object in the stored version "+name, definition.GetName())
		}
	}
}
