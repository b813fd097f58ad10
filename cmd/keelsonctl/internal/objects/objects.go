// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/cmd/keelsonctl/internal/cli"
	"keelson.io/keelson/cmd/keelsonctl/internal/source"
	"keelson.io/keelson/cmd/keelsonctl/versions"
	metadata "keelson.io/keelson/registry/object"
	"keelson.io/keelson/registry/object/manifest"
)

// objects is what the commands about Kubernetes' objects share: where they read, and which objects.
type objects struct {
	*cli.Env
	from source.Flags

	prefix, namespace string
	allNamespaces     bool
	reveal            bool

	source  versions.Source // once it is open
	periods map[string]part // that were read since the last checkHistory, by resource
}

// part is a part of the history that was read.
type part struct {
	versions.Selection
	versions.Period
}

// sourcesHelp explains the flags that say where objects are read.
const sourcesHelp = `

The objects are those of a running member. With --data-dir, they are those of a member
that does not run, and with --snapshot those of a snapshot, which is named as in
"keelsonctl snapshot". The data and annotations of Secrets are masked, unless
--reveal is given.`

// addFlags gives a command the shared flags, and opens the source before the command runs.
func (o *objects) addFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVarP(&o.namespace, "namespace", "n", "default", "Namespace of the objects.")
	f.BoolVarP(&o.allNamespaces, "all-namespaces", "A", false, "Objects of all namespaces.")
	cmd.ValidArgsFunction = completeTypes
	o.addFlagsForAll(cmd)
}

// addFlagsForAll is addFlags for a command that reads all objects.
func (o *objects) addFlagsForAll(cmd *cobra.Command) {
	cmd.Flags().StringVar(&o.prefix, "prefix", "/registry", "kube-apiserver's --etcd-prefix.")
	cmd.Flags().BoolVar(&o.reveal, "reveal", false, "Show the content of Secrets.")
	o.from.AddFlags(o.Env, cmd)
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if err := o.open(cmd.Context()); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, o.source.Close()) }()
		return o.repeat(func() error { return run(cmd, args) })
	}
}

// repeat runs a command again if a member has deleted versions that it was reading. Members delete the oldest versions
// every five minutes, and all of them if they have a full disk.
func (o *objects) repeat(run func() error) (err error) {
	for range 3 {
		o.periods = nil
		if err = run(); !errors.Is(err, versions.ErrDeleted) {
			break
		}
	}
	return err
}

// open opens the source that the flags name.
func (o *objects) open(ctx context.Context) (err error) {
	o.prefix = strings.TrimSuffix(path.Join("/", o.prefix), "/") // as kube-apiserver does
	if o.allNamespaces {
		o.namespace = ""
	}
	o.source, err = o.from.Open(ctx)
	return err
}

// read is Read of the source. Once everything is read, the caller must call checkHistory.
func (o *objects) read(ctx context.Context, q versions.Query, fn func(versions.Version) error) (versions.Period, error) {
	p, err := o.source.Read(ctx, q, fn)
	if o.periods == nil {
		o.periods = map[string]part{}
	}
	resource := "all"
	if q.Resource != nil {
		resource = cli.ResourceName(q.Resource.Group, q.Resource.Plural)
	}
	o.periods[resource] = part{q.Selection, p}
	return p, err
}

// checkHistory returns an error if the history of something that was read begins after since, which may be zero. Beside
// other resources, those whose versions are kept for a shorter time are no error: it returns them, for warnOfShort. If
// the whole history was deleted between two reads, the error is versions.ErrDeleted.
func (o *objects) checkHistory(ctx context.Context, since versions.Moment) (short []string, err error) {
	periods := o.periods
	o.periods = nil
	first := slices.MinFunc(slices.Collect(maps.Values(periods)), func(a, b part) int { return cmp.Compare(a.Oldest, b.Oldest) })
	if len(periods) > 1 && !first.OldestTime.IsZero() { // an etcd has no history
		nothing := versions.Query{Selection: first.Selection, Since: versions.Newest, Changed: true}
		now, err := o.source.Read(ctx, nothing, func(versions.Version) error { return nil })
		if err != nil {
			return nil, err
		}
		if now.Oldest > max(first.Since, first.Oldest) {
			return nil, versions.ErrDeleted
		}
	}
	var last part // whose history begins last
	for _, resource := range slices.Sorted(maps.Keys(periods)) {
		switch p := periods[resource]; {
		case p.Since >= p.Oldest:
		case p.Shorter && p.Oldest > first.Oldest:
			short = append(short, resource)
		case p.Oldest > last.Oldest:
			last = p
		}
	}
	if since != (versions.Moment{}) && last.Oldest != 0 {
		at := ""
		if !last.OldestTime.IsZero() {
			at = last.OldestTime.Local().Format(", " + time.DateTime)
		}
		return nil, fmt.Errorf("the history does not go back that far: it begins at revision %d%s: "+
			"name a later time with --at, --from or --since, or try a snapshot of that time with --snapshot",
			last.Oldest, at)
	}
	return short, nil
}

// warnOfShort warns of resources of which older versions may be missing.
func (o *objects) warnOfShort(resources []string) {
	if len(resources) > 0 {
		fmt.Fprintf(o.Err, "warning: the members do not keep older versions of %s (--history-retention): a snapshot may have them\n", strings.Join(resources, ", "))
	}
}

// decode returns the object of a version as kube-apiserver would, or why that is not possible.
func (o *objects) decode(v versions.Version) (*unstructured.Unstructured, error) {
	object, err := manifest.Decode(v.Value)
	if err != nil {
		return nil, unreadable(v, err)
	}
	object.SetResourceVersion(fmt.Sprint(v.Revision))
	return object, nil
}

// unreadable adds to an error of decoding which object it is about, and what to do.
func unreadable(v versions.Version, err error) error {
	err = fmt.Errorf("%s at revision %d: %w", v.Key, v.Revision, err)
	if !errors.Is(err, metadata.ErrEncrypted) {
		return err
	}
	if e, _ := metadata.EncryptionOf(v.Value); e.ByKMS() {
		return fmt.Errorf("%w: only kube-apiserver can decrypt it", err)
	}
	return fmt.Errorf("%w: --encryption-config must name a file with this key and its secret", err)
}

// joinFew joins errors of single objects. Of many, it keeps the first ones.
func joinFew(errs []error) error {
	const few = 5
	if more := len(errs) - few; more > 1 {
		errs = append(errs[:few:few], fmt.Errorf("and %d more such errors", more))
	}
	return errors.Join(errs...)
}
