// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/pflag"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
	"keelson.io/keelson/undo"
)

// about is what the page says about the writes as a whole.
type about struct {
	Source    string   `json:"source"`
	Live      bool     `json:"live"`      // the source gets new writes
	Namespace string   `json:"namespace"` // the only one that was read
	Revealed  bool     `json:"revealed"`
	Newest    int64    `json:"newest"` // revision
	ReadAt    int64    `json:"readAt"` // in milliseconds, as all times of the page
	Oldest    int64    `json:"oldest"` // revision from which on no version is missing
	OldestAt  int64    `json:"oldestAt"`
	Warnings  []string `json:"warnings"`
}

// reader lets the requests of a browser, which come at the same time, share a source.
type reader struct {
	writes  atomic.Pointer[writes] // views do not wait for a slow source
	builder commandBuilder

	mu      sync.Mutex
	history *history.Reader
	// open and openForPlan open the source once more.
	open, openForPlan func() (source.Opened, error)
	// present is the source of the plans, if one was made from a live source since the last load.
	present *source.Opened
	since   versions.Moment
	about   about // what is the same after each load
	stopped bool
}

// newReader returns a reader without writes. Connections that it opens last until ctx ends.
func newReader(ctx context.Context, env *cli.Env, o *history.Reader, flags *pflag.FlagSet, since versions.Moment) *reader {
	r := &reader{history: o, since: since, builder: newCommandBuilder(env, flags, o.From)}
	r.open = func() (source.Opened, error) { return o.From.Reopen(ctx) }
	r.openForPlan = func() (source.Opened, error) { return o.From.ReopenForPlan(ctx) }
	r.about = about{Source: strings.Join(env.Connection.Endpoints, ", "), Live: true, Namespace: visible(o.Namespace), Revealed: o.Reveal}
	if o.From.Kind != source.Member {
		r.about.Source = visible(o.From.Name)
		r.about.Live = o.From.Kind == source.Service
	}
	return r
}

// stop waits for the current use of the source, and refuses further ones. The command may then close the source.
func (r *reader) stop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stopped = true
	r.closePresent()
}

func (r *reader) closePresent() {
	if r.present != nil {
		_ = r.present.Source.Close() // nothing was written to it
	}
	r.present = nil
}

// use runs fn as the only user of the source, and returns the warnings that a command would print. A history.Reader
// gives each warning once, so fn gets a new one.
func (r *reader) use(fn func(*history.Reader) error) (warnings []string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.stopped {
		return nil, errors.New(`the command "ui" has stopped`)
	}
	o := r.history
	warn := func(text string) {
		if text = withZones(text); !slices.Contains(warnings, text) {
			warnings = append(warnings, text)
		}
	}
	err = fn(&history.Reader{
		Warn: warn, SourceFlags: o.SourceFlags, From: o.From, Source: o.Source,
		Prefix: o.Prefix, Namespace: o.Namespace, AllNamespaces: o.AllNamespaces, Reveal: o.Reveal,
	})
	return warnings, err
}

// load reads all writes. After an error, those of the last load stay.
func (r *reader) load(ctx context.Context) error {
	var w *writes
	warnings, err := r.use(func(o *history.Reader) (err error) {
		if r.writes.Load() != nil && r.about.Live {
			// A source stays at the revision of its first answer.
			from, err := r.open()
			if err != nil {
				return err
			}
			_ = o.Source.Close() // nothing was written to it
			r.closePresent()
			o.From, o.Source = from, from.Source
			r.history.From, r.history.Source = from, from.Source
		}
		w, err = r.read(ctx, o)
		return err
	})
	if err != nil {
		return err
	}
	w.about.Warnings = append(warnings, w.about.Warnings...)
	if earlier := r.writes.Load(); earlier != nil {
		w.colours = earlier.colours
	}
	w.colours = w.colours.with(w.all)
	r.writes.Store(w)
	return nil
}

func (r *reader) read(ctx context.Context, o *history.Reader) (*writes, error) {
	a := r.about
	a.ReadAt = time.Now().UnixMilli()
	var edits []history.Edit
	summaries := map[string]string{} // many writes share one text
	var facts []*undo.Write
	options := history.WriteOptions{Details: true, Facts: func(w *undo.Write) { facts = append(facts, w) }}
	var err error
	a.Newest, err = o.EachWrite(ctx, nil, r.since, options, func(e history.Edit) {
		e.Summary = cmp.Or(summaries[e.Summary], e.Summary)
		summaries[e.Summary] = e.Summary
		edits = append(edits, e)
	})
	if err != nil {
		return nil, err
	}
	spaces := versions.Selection{Prefix: o.Prefix, Resource: &manifest.Namespaces.Resource, Name: o.Namespace, Facts: true}
	// A backup location reaches back only as far as it is asked to.
	q := versions.Query{Selection: spaces, Since: r.since, Changed: true}
	period, err := o.Source.Read(ctx, q, func(versions.Version) error { return nil })
	if err != nil {
		return nil, err
	}
	a.Oldest = period.Oldest
	a.OldestAt = milliseconds(period.OldestTime)
	w := newWrites(edits, a)
	facts = slices.DeleteFunc(facts, func(fact *undo.Write) bool { return fact.Revision > a.Newest })
	w.group(undo.FindIncidents(facts, max(period.Since, period.Named)))
	history.CheckClocks(o.Warn, edits)
	return w, nil
}

// plan returns the plan that the command undo would show.
func (r *reader) plan(ctx context.Context, request planRequest) (made *plan, _ error) {
	if r.builder.from.IsBackup() {
		return nil, errors.New("a backup lacks the current state of the objects. Start ui on a running member")
	}
	warnings, err := r.use(func(o *history.Reader) (err error) {
		if r.about.Live {
			if err := r.renewPresent(ctx); err != nil {
				return err
			}
			o.From = *r.present
			o.Source = r.present.Source
		}
		made, err = r.builder.makePlan(ctx, o, request)
		return err
	})
	if err != nil {
		return nil, err
	}
	made.Warnings = warnings
	return made, nil
}

// renewPresent brings the source of the plans up to date. That source stays open, because it may be a copy of an etcd.
func (r *reader) renewPresent(ctx context.Context) error {
	if r.present != nil {
		return r.present.Renew(ctx)
	}
	opened, err := r.openForPlan()
	if err != nil {
		return err
	}
	r.present = &opened
	return opened.Stay() // the load has chosen between the relay and the history service
}

// difference returns what a write has changed, as the command diff prints it.
func (r *reader) difference(ctx context.Context, w *write) (text string, warnings []string, err error) {
	warnings, err = r.use(func(o *history.Reader) error {
		plural, group, _ := strings.Cut(w.resource, ".")
		resource := &registry.Resource{Group: group, Plural: plural, Namespaced: w.Namespace != ""}
		q := versions.Query{
			Selection: versions.Selection{Prefix: o.Prefix, Resource: resource, Namespace: w.Namespace, Name: w.name},
			Since:     versions.Moment{Revision: w.Revision - 1}, Until: versions.Moment{Revision: w.Revision}, Withheld: true,
		}
		var before, after versions.Version
		_, err := o.Read(ctx, q, func(v versions.Version) error {
			switch {
			case v.Deleted || v.Object.Namespace != w.Namespace:
			case v.Revision == w.Revision:
				after = v
			case v.Revision < w.Revision && v.Revision > before.Revision:
				before = v
			}
			return nil
		})
		if err != nil {
			return err
		}
		if before.Withheld || after.Withheld {
			return errors.New("the history records that this write happened, but not the content of the object. " +
				"Look for the content in a snapshot")
		}
		// A missing version would look like a creation or a deletion.
		lacksBefore := before.Key == "" && w.Operation != "create"
		lacksAfter := after.Key == "" && w.Operation != "delete"
		if lacksBefore || lacksAfter {
			short, err := o.CheckHistory(ctx, q.Since)
			o.WarnOfShort(short)
			return errors.Join(fmt.Errorf("the old or the new version of %s is missing from the history",
				visible(w.Object)), err)
		}
		text, err = o.Difference(before, after)
		return err
	})
	return text, warnings, err
}

// milliseconds returns 0 for an unknown time.
func milliseconds(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMilli()
}
