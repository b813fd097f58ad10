// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package gather

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
	"keelson.io/keelson/undo"
)

// backup is a snapshot in the backup location of --fallback, or a part of the WAL archive there.
type backup source.Backup

// precedes says whether a backup, which may be nil, begins no later than a point in time.
func (b *backup) precedes(m versions.Moment) bool {
	if b == nil {
		return false
	}
	first := b.Manifest
	if b.Log != nil {
		first = b.Log.Base
	}
	if m.Time.IsZero() {
		return first.Revision <= m.Revision
	}
	return !first.Time.After(m.Time)
}

// origin returns what a plan says about a version from the backup.
func (b *backup) origin() *undo.Backup {
	return &undo.Backup{Time: b.Time, First: (*source.Backup)(b).Begins(), Last: b.Revision, IsWAL: b.Log != nil}
}

// fallback takes what the history lacks from backups. Their revisions are those of the store, so their versions simply
// join the input of the plan.
type fallback struct {
	*Input
	location *string          // --fallback
	backups  []source.Backup  // from the newest
	system   versions.Version // as in systemAt
	foreign  map[archive.ID]bool
	broken   map[*backup]bool
	tried    map[undo.MissingContent]int // how many backups were asked for it
	ofMember func() (string, error)      // Request.Backups
	partial  bool                        // --partial
	unasked  bool                        // the member's settings may still name a backup location
}

// openFallback lists the backups in the location of --fallback. There are none without the flag.
func openFallback(ctx context.Context, p *Input, r *Request) (*fallback, error) {
	f := &fallback{
		Input: p, location: r.Fallback, partial: r.Partial, ofMember: r.Backups,
		foreign: map[archive.ID]bool{}, broken: map[*backup]bool{}, tried: map[undo.MissingContent]int{},
	}
	if *r.Fallback == "" {
		f.unasked = r.Cluster != nil && r.Backups != nil
		return f, nil
	}
	if err := f.list(ctx, *r.Fallback); err != nil {
		f.Objects.Backups.Err = err
		return nil, fmt.Errorf("can't use the backups of --fallback: %w", err)
	}
	return f, nil
}

func (f *fallback) list(ctx context.Context, location string) (err error) {
	if f.system, err = systemAt(ctx, f.Source, f.Prefix, versions.Newest); err != nil {
		return err
	}
	if f.backups, err = f.SourceFlags.Backups(ctx, location); err != nil {
		return err
	}
	*f.location = location
	f.Objects.Backups.Asked = true
	return nil
}

// askSettings lists the backups of this machine's member. After an error, the plan decides whether it can do without.
func (f *fallback) askSettings(ctx context.Context) {
	f.unasked = false
	f.WantedBackups = true
	location, err := f.ofMember()
	if err == nil && location != "" {
		err = f.list(ctx, location)
	}
	if err != nil {
		f.Warn(fmt.Sprintf("can't use the member's backups: %v", err))
	}
	if location != "" {
		f.Objects.Backups.Err = err
	}
}

// firstWrite returns the revision after which the WAL archive has each write, or 0 if there is no such archive.
func (f *fallback) firstWrite(ctx context.Context) (revision int64) {
	if f.unasked {
		f.askSettings(ctx)
	}
	for _, b := range f.backups {
		if b.Log != nil {
			revision = max(b.Begins(), 1)
		}
	}
	return revision
}

// systemAt returns the namespace kube-system, whose UID tells clusters of Kubernetes apart. Its Key is empty if there
// is none.
func systemAt(ctx context.Context, from versions.Source, prefix string, at versions.Moment) (versions.Version, error) {
	return namespaceAt(ctx, from, prefix, "kube-system", at)
}

func namespaceAt(ctx context.Context, from versions.Source, prefix, name string, at versions.Moment) (found versions.Version, err error) {
	s := versions.Selection{Prefix: prefix, Resource: &manifest.Namespaces.Resource, Name: name, Facts: true}
	_, err = from.Read(ctx, versions.Query{Selection: s, Since: at, Until: at}, func(v versions.Version) error {
		found = v
		return nil
	})
	return found, err
}

// uidOf returns the UID of what systemAt has returned, or "" if that is nothing.
func uidOf(r *history.Reader, system versions.Version) (string, error) {
	if system.Key == "" {
		return "", nil
	}
	o, err := manifest.Metadata(system.Value)
	if err != nil {
		return "", r.Unreadable(system, err)
	}
	return string(o.UID), nil
}

// ClusterOf returns the UID of a namespace that identifies the cluster, or "" if the source has none.
func ClusterOf(ctx context.Context, r *history.Reader, namespace string) (string, error) {
	system, err := namespaceAt(ctx, r.Source, r.Prefix, namespace, versions.Newest)
	if err != nil {
		return "", err
	}
	return uidOf(r, system)
}

// recognize notes whether a backup is of another cluster of Kubernetes.
func (f *fallback) recognize(ctx context.Context, from versions.Source, b *backup) error {
	system, err := systemAt(ctx, from, f.Prefix, versions.Newest)
	if err != nil {
		return err
	}
	if system.Key == "" {
		// Another backup with this cluster ID has decided already.
		if _, recognized := f.foreign[b.ClusterID]; recognized {
			return nil
		}
		// A member takes its first snapshot before kube-apiserver has written the namespace.
		if b.Log == nil && b.Objects() == 0 {
			return nil
		}
	}
	f.foreign[b.ClusterID], err = f.isForeign(system)
	return err
}

// isForeign says whether the namespace kube-system of a backup is another one than that of the source.
func (f *fallback) isForeign(system versions.Version) (bool, error) {
	if bytes.Equal(system.Value, f.system.Value) { // that needs no key
		return false, nil
	}
	ours, err := uidOf(f.Reader, f.system)
	if err != nil {
		return false, err
	}
	theirs, err := uidOf(f.Reader, system)
	if err != nil {
		return false, fmt.Errorf("can't check which Kubernetes cluster the backups are from: %w", err)
	}
	return ours != theirs, nil
}

// extendedSource is the source of revert. It reads from the backups if the history begins after the point in time.
type extendedSource struct {
	source.Joined
	fallback *fallback
	at       versions.Moment
	// writes says that each write since the point in time is needed. Otherwise the state at that point is enough.
	writes   bool
	location versions.Source // once it is needed
	refusal  error           // says why the location is of no use
}

// extendSource joins the backups to the source, so that it goes back to a point in time.
func (f *fallback) extendSource(at versions.Moment, writes bool) {
	f.ForOlder = f.Objects.Backups.Advice()
	_, isExtended := f.Source.(*extendedSource)
	mayHaveBackups := f.unasked || f.backups != nil
	if isExtended || !mayHaveBackups {
		return
	}
	r := &extendedSource{fallback: f, at: at, writes: writes}
	r.Joined = source.Joined{Source: f.Source, Earlier: r.earlier}
	f.Source = r
}

// Read implements versions.Source. A search for names asks for the whole history, which must not replay all backups.
func (r *extendedSource) Read(ctx context.Context, q versions.Query, fn func(versions.Version) error) (versions.Period, error) {
	if q.Since == (versions.Moment{}) {
		covered, _, err := r.Covers(ctx, q, r.at)
		if covered || err != nil {
			return r.Source.Read(ctx, q, fn)
		}
		q.Since = r.at
	}
	return r.Joined.Read(ctx, q, fn)
}

// earlier is that of source.Joined.
func (r *extendedSource) earlier(ctx context.Context, q versions.Query, has versions.Period) (_ versions.Source, end versions.Moment, _ error) {
	f := r.fallback
	if has.Crowded != "" && q.Resource != nil && !f.Scope.Needs(q.Resource.Group, q.Resource.Plural) {
		return nil, end, nil
	}
	if f.unasked {
		f.askSettings(ctx)
	}
	if f.backups == nil {
		return nil, end, nil
	}
	if r.location == nil {
		if r.refusal = r.open(ctx); r.refusal != nil && has.Crowded != "" {
			f.Warn(fmt.Sprintf("can't read %s from the backups in %s: %v", has.Crowded, *f.location, r.refusal))
		}
	}
	isShort := has.Shorter || has.Crowded != ""
	if r.refusal != nil && isShort && q.Name == "" {
		return nil, end, ctx.Err() // as without backups, a warning or an error names the resource
	}
	if r.refusal != nil {
		return nil, end, fmt.Errorf("%w\nThe command tried the backups in %s because the history only begins at %s",
			r.refusal, *f.location, history.Beginning(has))
	}
	// The deletions of a crowded resource must be in the right order with those that the history has of the others.
	hasWAL := slices.ContainsFunc(f.backups, func(b source.Backup) bool { return b.Log != nil })
	wantsWrites := r.writes || (has.Crowded != "" && hasWAL)
	if !wantsWrites {
		end = q.Since
	}
	return r.location, end, nil
}

// open opens the backup location, and checks that it has this cluster at the point in time.
func (r *extendedSource) open(ctx context.Context) error {
	r.location = r.fallback.From.OpenLocationOf(r.fallback.backups[0])
	system, err := systemAt(ctx, r.location, r.fallback.Prefix, r.at)
	if err != nil {
		return err
	}
	foreign, err := r.fallback.isForeign(system)
	if foreign {
		return errors.New("the backups are not from this Kubernetes cluster. In the backups, " +
			"the kube-system namespace has a different UID or does not exist at the requested time. " +
			"Pass the backups of this cluster with --fallback")
	}
	return err
}

// Close implements versions.Source.
func (r *extendedSource) Close() error {
	if r.location == nil {
		return r.Source.Close()
	}
	return errors.Join(r.location.Close(), r.Source.Close())
}

// next adds the newest backup that may have some missing content, or that is from before the end of a gap, and was not
// asked for it yet. It returns the backup, or nil if there is no further one.
func (f *fallback) next(ctx context.Context, allMissing []undo.MissingContent, allGaps []*queryResult) (*backup, error) {
	if f.unasked && len(allMissing)+len(allGaps) > 0 {
		f.askSettings(ctx)
	}
	for k := 0; k < len(f.backups) && ctx.Err() == nil; k++ {
		b := (*backup)(&f.backups[k])
		// A snapshot also has the versions since its last compaction.
		missing := slices.DeleteFunc(slices.Clone(allMissing), func(m undo.MissingContent) bool {
			mayHaveIt := b.Revision >= m.First && b.CompactRevision < m.Before
			return f.tried[m] > k || !mayHaveIt
		})
		gaps := slices.DeleteFunc(slices.Clone(allGaps), func(res *queryResult) bool { return res.tried > k || f.backups[k].Begins() >= res.Named })
		if len(missing)+len(gaps) == 0 || f.foreign[b.ClusterID] || f.broken[b] {
			continue
		}
		for _, m := range missing {
			f.tried[m] = k + 1
		}
		for _, res := range gaps {
			res.tried = k + 1
		}
		from, err := f.From.OpenBackup(ctx, source.Backup(*b))
		// The backup is whole, and an older one would give older content.
		if errors.Is(err, archive.ErrNoKey) && !f.partial {
			return nil, err
		}
		f.broken[b] = err != nil
		if err != nil {
			f.Objects.Backups.Err = cmp.Or(f.Objects.Backups.Err, err)
			f.Warn(fmt.Sprintf("trying an older backup, because a newer one can't be read: %v", err))
			continue
		}
		err = f.recognize(ctx, from, b)
		if err == nil && !f.foreign[b.ClusterID] {
			err = cmp.Or(f.addMissing(ctx, from, b, missing), f.fill(ctx, from, b, gaps))
		}
		if err = errors.Join(err, from.Close()); err != nil || !f.foreign[b.ClusterID] {
			return b, err
		}
		f.Warn(fmt.Sprintf("ignoring the backup %s and all others with its cluster ID, because they are from another Kubernetes cluster",
			b.Name))
	}
	return nil, ctx.Err()
}

func (f *fallback) addMissing(ctx context.Context, from versions.Source, b *backup, missing []undo.MissingContent) error {
	for _, m := range missing {
		_, err := from.Read(ctx, versions.Query{Selection: f.selectionOf(m.Object)}, func(v versions.Version) (err error) {
			if v.Revision >= m.First && v.Revision < m.Before && !v.Deleted {
				_, err = f.add(v, b.origin())
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// fill adds the objects that a backup has, and that were deleted between it and the beginning of the history.
func (f *fallback) fill(ctx context.Context, from versions.Source, b *backup, gaps []*queryResult) error {
	for _, res := range gaps {
		res.filled = b
		if b.Log != nil {
			if err := f.fillFromWAL(ctx, from, b, res); err != nil {
				return err
			}
			if b.Revision >= res.Named {
				continue
			}
		}
		// The history has these objects, unless they were deleted before it began.
		first := map[string]versions.Version{}
		q := versions.Query{Selection: res.Selection, Since: versions.Moment{Revision: res.Named}, Withheld: true, Detail: versions.NoValue}
		_, err := f.Source.Read(ctx, q, func(v versions.Version) error {
			if old, ok := first[v.Key]; !ok || v.Revision < old.Revision {
				v.Value = nil
				first[v.Key] = v
			}
			return nil
		})
		if err != nil {
			return err
		}
		_, err = from.Read(ctx, versions.Query{Selection: res.Selection, Since: versions.Newest}, func(v versions.Version) error {
			next, later := first[v.Key]
			isRecreated := next.CreateRevision > v.Revision
			gone := !later || isRecreated
			if !gone && res.histories[v.Key] == nil {
				return nil
			}
			h, err := f.add(v, b.origin())
			res.histories[v.Key] = h
			if err == nil && gone && !isDeletedWithin(h, v.Revision, res.Named) {
				assumeDeleted(h, res.Named, next.CreateRevision)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// fillFromWAL adds the objects that were deleted before the history began, from a part of the WAL archive.
func (f *fallback) fillFromWAL(ctx context.Context, from versions.Source, b *backup, res *queryResult) error {
	q := versions.Query{Selection: res.Selection}
	deleted := map[string]bool{}
	_, err := from.Read(ctx, q, func(v versions.Version) error {
		isBeforeHistory := v.Revision <= res.Named
		isInPeriod := v.Revision > res.since.Revision && !v.Time.Before(res.since.Time)
		if v.Deleted && isBeforeHistory && isInPeriod {
			deleted[v.Key] = true
		}
		return nil
	})
	if err != nil || len(deleted) == 0 {
		return err
	}
	_, err = from.Read(ctx, q, func(v versions.Version) (err error) {
		if deleted[v.Key] {
			res.histories[v.Key], err = f.add(v, b.origin())
		}
		return err
	})
	return err
}

// isDeletedWithin says whether a deletion is known after one revision and up to another, as from a later part of the
// WAL archive.
func isDeletedWithin(h *undo.KeyHistory, after, until int64) bool {
	return slices.ContainsFunc(h.Versions, func(v *undo.Version) bool { return v.Deleted && v.Revision > after && v.Revision <= until })
}

// assumeDeleted adds a deletion that was before the history began. again is the revision at which another object took
// the name, or 0.
func assumeDeleted(h *undo.KeyHistory, begins, again int64) {
	if again != 0 {
		begins = min(begins, again-1)
		h.Add(&undo.Version{Revision: again, Created: again, Withheld: true})
	}
	h.Add(&undo.Version{Revision: begins, Deleted: true, Assumed: true})
}

// withDeletedCRDs adds the custom resources whose CRDs were deleted before the history began. Only the backups know
// these.
func (p *Input) withDeletedCRDs(ctx context.Context, all []registry.Resource, since versions.Moment) ([]registry.Resource, error) {
	if p.From.IsBackup() || since == (versions.Moment{}) { // no backup is read then
		return all, nil
	}
	res, err := p.searchCounting(ctx, p.facts(undo.CRDs), since)
	if err != nil || res.filled == nil {
		return all, err
	}
	for _, key := range slices.Sorted(maps.Keys(res.histories)) {
		plural, group, _ := strings.Cut(res.histories[key].Object.Name, ".")
		if r := (registry.Resource{Group: group, Plural: plural, Namespaced: true}); !slices.Contains(all, r) {
			all = append(all, r)
		}
	}
	return all, nil
}
