// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package history

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry/object/manifest"
)

// Reader is what the commands about Kubernetes' objects share: where they read, and which objects.
type Reader struct {
	// Warn gets each warning.
	Warn func(text string)
	// SourceFlags name the source, and SourceOptions are what the command opens it with.
	SourceFlags   source.Flags
	SourceOptions source.Options

	// Namespace is empty for all, once the source is open.
	Prefix, Namespace string
	AllNamespaces     bool
	Reveal            bool

	// ForOlder tells how to reach a point in time before the history, if the command does not take --snapshot for that.
	ForOlder string

	// From says what was opened. Source has its versions, unless the command has put something in front of them.
	From   source.Opened
	Source versions.Source

	definitions []crd // once they are read

	periods map[string]part // that were read since the last CheckHistory, by resource
	// nonEmpty has the namespaces in which a read has found something.
	nonEmpty map[string]bool
	warned   []string
	warnLock sync.Mutex // for warned, because each resource is followed by its own goroutine
	// prefixUnchecked says that the prefix is only the default, because the user may not read enough to check it.
	prefixUnchecked bool
}

// part is a part of the history that was read.
type part struct {
	versions.Selection
	versions.Period
	futureOnly bool // only writes that are still to come are of interest
}

// SourcesHelp explains the flags that say where objects are read.
const SourcesHelp = `

By default, objects are read from a running member. Pass --data-dir to read the data directory of a
stopped member, or --snapshot to read a snapshot. If you pass a backup location to --snapshot, you
can read any point in time that its WAL archive covers.

On etcd, old versions are read from a temporary snapshot of the running member. To read versions
that etcd has compacted, pass an older snapshot with --snapshot, and etcd's WAL with --etcd-wal.

The data and annotations of Secrets are masked unless you pass --reveal.`

// AddFlags gives a command the shared flags, and opens the source before the command runs.
func (o *Reader) AddFlags(env *cli.Env, cmd *cobra.Command) {
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVarP(&o.Namespace, "namespace", "n", "default", "Namespace of the objects.")
	f.BoolVarP(&o.AllNamespaces, "all-namespaces", "A", false, "Select the objects of all namespaces.")
	env.Needs(cmd).Namespace = f.Lookup("namespace")
	env.Needs(cmd).OnlyHistory = true
	cmd.ValidArgsFunction = completeTypes
	o.AddFlagsForAll(env, cmd)
}

// AddFlagsForAll is AddFlags for a command that reads all objects.
func (o *Reader) AddFlagsForAll(env *cli.Env, cmd *cobra.Command) {
	cmd.Flags().StringVar(&o.Prefix, "prefix", "/registry", "Value of kube-apiserver's --etcd-prefix. "+
		"It is detected automatically if the store has only one prefix.")
	cmd.Flags().BoolVar(&o.Reveal, "reveal", false, "Show the content of Secrets.")
	o.SourceFlags.AddFlags(env, cmd)
	o.SourceFlags.AddTimeline(cmd)
	run := cmd.RunE
	runOpened := func(cmd *cobra.Command, args []string) (err error) {
		if err := o.open(cmd.Context(), cmd.Flags().Changed("prefix")); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, o.Source.Close()) }()
		return o.repeat(func() error { return run(cmd, args) })
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if cmd.Flags().Changed("namespace") && o.Namespace == "" && !o.AllNamespaces {
			return errors.New("--namespace is empty. Pass a namespace, or -A for all namespaces")
		}
		err := runOpened(cmd, args)
		if errors.Is(err, source.ErrNeedsService) {
			err = runOpened(cmd, args)
		}
		if o.prefixUnchecked && denied(err) {
			return fmt.Errorf("%w. If kube-apiserver's --etcd-prefix is not %s, pass its value with --prefix", err, o.Prefix)
		}
		return err
	}
}

// repeat runs a command again if a member has deleted versions that it was reading. Members delete the oldest versions
// every five minutes, and all of them if they have a full disk.
func (o *Reader) repeat(run func() error) (err error) {
	for range 3 {
		o.periods = nil
		o.definitions = nil
		if err = run(); !errors.Is(err, versions.ErrDeleted) {
			break
		}
	}
	return err
}

// open opens the source that the flags name. A command that runs a second time gets the same source again.
func (o *Reader) open(ctx context.Context, prefixGiven bool) (err error) {
	o.Prefix = strings.TrimSuffix(path.Join("/", o.Prefix), "/") // as kube-apiserver does
	if o.AllNamespaces {
		o.Namespace = ""
	}
	o.SourceOptions.MasksSecrets = !o.Reveal && o.SourceOptions.Undo == nil
	o.SourceOptions.Namespace = o.Namespace
	if o.Source == nil {
		o.From, err = o.SourceFlags.Open(ctx, o.SourceOptions)
	} else {
		o.From, err = o.From.Reopen(ctx)
	}
	if err != nil {
		return err
	}
	o.Source = o.From.Source
	if err := o.findPrefix(ctx, o.From.Source, prefixGiven); err != nil {
		return errors.Join(err, o.Source.Close())
	}
	return nil
}

// Read is Read of the source. Once everything is read, the caller must call CheckHistory.
func (o *Reader) Read(ctx context.Context, q versions.Query, fn func(versions.Version) error) (versions.Period, error) {
	found := false
	p, err := o.Source.Read(ctx, q, func(v versions.Version) error {
		found = true
		o.WarnOfPlugin(ctx, v)
		return fn(v)
	})
	if err == nil {
		err = CheckGroup(q.Selection, p)
	}
	if err == nil {
		err = o.checkCreation(q, p)
	}
	if err != nil {
		return p, err
	}
	o.warnOfEnd(p)
	o.WarnOfGap(p)
	if o.periods == nil {
		o.periods = map[string]part{}
	}
	if o.nonEmpty == nil {
		o.nonEmpty = map[string]bool{}
	}
	if found {
		o.nonEmpty[q.Namespace] = true
	}
	resource := "all"
	if q.Resource != nil {
		resource = cli.ResourceName(q.Resource.Group, q.Resource.Plural)
	}
	read := part{q.Selection, p, q.Changed && q.Since == versions.Newest}
	if q.Withheld {
		read.Period = ByName(p)
	}
	// A later read must not hide a gap.
	earlier, readBefore := o.periods[resource]
	complete := earlier.Covered() && earlier.Exact()
	if !readBefore || complete {
		o.periods[resource] = read
	}
	return p, nil
}

// ByName returns a period for a reader that needs only the names of the written objects.
func ByName(p versions.Period) versions.Period {
	if p.Named != p.Oldest {
		p.Oldest = p.Named
		p.OldestTime = time.Time{}
		p.Crowded = "" // the names of Secrets are kept as long as the other resources
	}
	return p
}

// Decode returns the object of a version as kube-apiserver would, or why that is not possible.
func (o *Reader) Decode(v versions.Version) (*unstructured.Unstructured, error) {
	object, err := manifest.Decode(v.Value)
	if err != nil {
		return nil, o.Unreadable(v, err)
	}
	object.SetResourceVersion(fmt.Sprint(v.Revision))
	return object, nil
}

// JoinFew joins errors of single objects. Of many, it keeps the first ones.
func JoinFew(errs []error) error {
	const few = 5
	if more := len(errs) - few; more > 1 {
		errs = append(errs[:few:few], fmt.Errorf("and %d more such errors", more))
	}
	return errors.Join(errs...)
}
