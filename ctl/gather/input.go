// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package gather

import (
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object"
	"keelson.io/keelson/registry/object/manifest"
	"keelson.io/keelson/undo"
)

// Contents has the values of versions. Only a few are in memory.
type Contents struct {
	*history.Spool
	values []history.Spooled
	// secrets has the versions of Secrets that the member has given with their content, and not masked.
	secrets map[written]*undo.Version
}

// written is a write to a key.
type written struct {
	key      string
	revision int64
}

// NewContents returns empty Contents, which the caller closes.
func NewContents(r *history.Reader) *Contents {
	return &Contents{Spool: r.NewSpool(), secrets: map[written]*undo.Version{}}
}

// Input has the objects that were read for one plan, from the source and from backups.
type Input struct {
	*history.Reader
	Objects undo.Objects

	Scope     undo.Scope
	Arguments []history.Reference
	// Found is set if the user has chosen incidents.
	Found *Found
	// Since is the point in time, and Until the end of the incident. Each may be zero.
	Since, Until versions.Moment

	// Short has the resources of which the history keeps too little.
	Short history.Short
	// CrowdedSecrets is set if the history has lost the content of Secrets before the other resources.
	CrowdedSecrets versions.Period
	// DropsSecretsEarly says that the members keep old Secrets for a shorter time than other objects.
	DropsSecretsEarly bool
	// WantedBackups says that the history has lacked something, and that no --fallback was passed.
	WantedBackups bool
	// MetEncrypted says that a version was read for which a key is missing.
	MetEncrypted bool
	// Remarks tell the user what could not be read.
	Remarks []string

	contents *Contents
	results  map[queryKey]*queryResult
	// needed are the searches for the objects that others need, and isSearched has those objects.
	needed     []neededSearch
	isSearched map[undo.ID]bool
	// hasWorkloads has the namespaces whose workloads were read.
	hasWorkloads map[string]bool
	// closed has the resources in which the history service has not looked for related objects.
	closed []registry.Resource
	// gaps are the results that the history does not cover.
	gaps []*queryResult
	// isUnbounded says that all deletions of a crowded resource were asked for, so that no backup is old enough.
	isUnbounded bool
	// newest is the source's last revision, once something was read.
	newest int64
}

// New returns an empty Input. kept may have the contents of an earlier one.
func New(r *history.Reader, kept *Contents) *Input {
	p := &Input{
		Reader: r, Short: history.Short{}, contents: kept, results: map[queryKey]*queryResult{},
		isSearched: map[undo.ID]bool{}, hasWorkloads: map[string]bool{},
	}
	p.Objects = undo.Objects{
		Histories: map[string]*undo.KeyHistory{}, Related: map[string]*undo.KeyHistory{}, Load: p.load, UnknownFields: p.unknownFields,
		Unreadable: map[undo.Area]bool{}, PastIsShort: map[string]bool{}, ClosedKinds: map[schema.GroupKind]bool{},
	}
	p.Objects.SecretsAreClosed = r.From.Access.ClosedSecrets != ""
	p.Objects.Backups.Otherwise = r.From.EtcdAdvice()
	if r.From.Access.IsConfined {
		p.Objects.Backups.Otherwise = "ask an administrator, who may have backups"
	}
	return p
}

// remark adds one of the Remarks, unless it is there.
func (p *Input) remark(text string) {
	if !slices.Contains(p.Remarks, text) {
		p.Remarks = append(p.Remarks, text)
	}
}

// manyKeys is the size from which the input is most of the heap, which should then not double between two collections.
const manyKeys = 30_000

// masks says whether a selection has Secrets that the command neither writes nor prints, so that the member need not
// send their values.
func (p *Input) masks(s versions.Selection) bool {
	isUnused := !p.Scope.Needs("", undo.Secrets) || (p.Scope.Manifests && !p.Scope.Reveal)
	return isUnused && s.Has("", undo.Secrets)
}

// add adds a version to the key histories of the plan. from is nil if it is the source's.
func (p *Input) add(v versions.Version, from *undo.Backup) (*undo.KeyHistory, error) {
	return p.addTo(p.Objects.Histories, v, from)
}

func (p *Input) addTo(histories map[string]*undo.KeyHistory, v versions.Version, from *undo.Backup) (*undo.KeyHistory, error) {
	h := histories[v.Key]
	if h == nil {
		h = undo.NewKeyHistory(v.Key, v.Object)
		histories[v.Key] = h
		if len(histories) == manyKeys && os.Getenv("GOGC") == "" {
			debug.SetGCPercent(30)
		}
	}
	if known := h.Version(v.Revision); known != nil && !known.Withheld {
		return h, nil
	}
	if earlier := p.contents.secrets[written{h.Key, v.Revision}]; earlier != nil {
		h.Add(earlier)
		return h, nil
	}
	added, err := p.versionOf(v)
	if err != nil {
		return nil, err
	}
	added.Backup = from
	if h.Is(undo.Secrets) && from == nil && v.Value != nil && !v.IsPartial() {
		p.contents.secrets[written{h.Key, v.Revision}] = added
	}
	h.Add(added)
	return h, nil
}

// versionOf keeps the value of a version, and returns what a plan needs of it.
func (p *Input) versionOf(v versions.Version) (*undo.Version, error) {
	made := &undo.Version{Revision: v.Revision, Seconds: v.Time.Unix(), Created: v.CreateRevision, Deleted: v.Deleted, Withheld: v.Withheld}
	if v.Deleted || v.Withheld {
		return made, nil
	}
	made.Partial = v.IsPartial()
	value, err := p.contents.Put(v.Value)
	if err != nil {
		return nil, err
	}
	made.Content = len(p.contents.values)
	p.contents.values = append(p.contents.values, value)
	if o, err := manifest.Metadata(v.Value); err == nil { // load reports the error
		made.Describe(v.Object, o)
	} else if e, isEncrypted := object.EncryptionOf(v.Value); isEncrypted {
		made.NeedsKey = history.Decryptable(e)
		p.MetEncrypted = p.MetEncrypted || made.NeedsKey
	}
	return made, nil
}

// load is that of undo.Objects.
func (p *Input) load(h *undo.KeyHistory, v *undo.Version) (*unstructured.Unstructured, error) {
	if v.Withheld || v.Deleted {
		return nil, fmt.Errorf("the content of %s at revision %d is not available. "+
			"If you have backups from that time, pass their location with --fallback. "+
			"Otherwise, leave the object out with --exclude", h.Key, v.Revision)
	}
	value, err := p.contents.Get(p.contents.values[v.Content])
	if err != nil {
		return nil, err
	}
	return p.Decode(versions.Version{Key: h.Key, Object: h.Object, Revision: v.Revision, Value: value})
}

// unknownFields is that of undo.Objects.
func (p *Input) unknownFields(v *undo.Version) string {
	value, _ := p.contents.Get(p.contents.values[v.Content]) // load reports the error
	return manifest.UnknownFields(value)
}

// selects says whether a selection has an object.
func selects(s versions.Selection, k registry.Key) bool {
	isOfResource := s.Resource.Group == k.Group && s.Resource.Plural == k.Resource
	isInNamespace := s.Namespace == "" || s.Namespace == k.Namespace
	hasName := s.Name == "" || s.Name == k.Name
	return isOfResource && isInNamespace && hasName
}

// selectionOf selects one object.
func (p *Input) selectionOf(k registry.Key) versions.Selection {
	r := &registry.Resource{Group: k.Group, Plural: k.Resource, Namespaced: k.Namespace != ""}
	return versions.Selection{Prefix: p.Prefix, Resource: r, Namespace: k.Namespace, Name: k.Name}
}

// builtin selects all objects of a built-in resource in a namespace, or in all.
func (p *Input) builtin(resource, namespace string) versions.Selection {
	t, _ := manifest.Find(resource)
	return versions.Selection{Prefix: p.Prefix, Resource: &t.Resource, Namespace: namespace}
}

// objectsOfCRD selects all objects of a CRD.
func (p *Input) objectsOfCRD(crd string) versions.Selection {
	plural, group, _ := strings.Cut(crd, ".")
	return versions.Selection{Prefix: p.Prefix, Resource: &registry.Resource{Group: group, Plural: plural}, Namespace: p.ConfinedTo()}
}
