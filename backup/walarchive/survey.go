// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package walarchive

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"syscall"

	"golang.org/x/sync/errgroup"

	"keelson.io/keelson/backup/archive"
)

// Survey lists a location, and reads its manifests.
func Survey(ctx context.Context, place archive.Place) (Contents, error) {
	return new(Surveyor).Survey(ctx, place)
}

// Surveyor surveys one location again and again. It remembers what it has read, so that the cost of a further call does
// not depend on the past of the location. Its zero value is ready. One goroutine uses it at a time.
type Surveyor struct {
	manifests map[string]*archive.Manifest // by name
	files     Files
	newest    map[archive.ID]string // the snapshot of each timeline at its last listing; nil before the first
}

// manifestReaders is how many manifests are read at once. A location without retention may have many thousands.
const manifestReaders = 16

// Snapshots returns the contents of a location without its WAL archive.
func (s *Surveyor) Snapshots(ctx context.Context, place archive.Place) (c Contents, err error) {
	listed, err := archive.List(ctx, place)
	if err != nil {
		return c, err
	}
	manifests := make([]*archive.Manifest, len(listed))
	faults := make([]error, len(listed))
	group, reading := errgroup.WithContext(ctx)
	group.SetLimit(manifestReaders)
	for i, snapshot := range listed {
		if manifests[i] = s.manifests[snapshot.Name]; manifests[i] != nil {
			continue
		}
		group.Go(func() error {
			manifests[i], faults[i] = archive.ReadManifest(reading, place, snapshot.Name)
			if errors.Is(faults[i], fs.ErrNotExist) || unusable(faults[i]) {
				return nil
			}
			return faults[i]
		})
	}
	if err := group.Wait(); err != nil {
		return c, err
	}
	s.manifests = map[string]*archive.Manifest{}
	for i, m := range manifests {
		if m != nil {
			c.Snapshots = append(c.Snapshots, m)
			s.manifests[m.Name] = m
		} else if unusable(faults[i]) { // else it was pruned since
			c.Unusable = append(c.Unusable, faults[i])
			c.Unread = append(c.Unread, listed[i])
		}
	}
	return c, nil
}

// unusable says whether an error of a manifest is about this one, and will not pass by itself.
func unusable(err error) bool {
	return errors.Is(err, archive.ErrDamaged) || errors.Is(err, archive.ErrNewer) || archive.IsUnreadable(err) || archive.IsDenied(err)
}

// Survey returns the contents of a location. Only the first call lists the whole WAL archive. Later ones list each
// timeline from its last file on, and from its first one if it has a new snapshot.
func (s *Surveyor) Survey(ctx context.Context, place archive.Place) (Contents, error) {
	c, err := s.Snapshots(ctx, place)
	if err != nil {
		return c, err
	}
	c.Files, err = s.listLog(ctx, place, c.Snapshots)
	hasLog := slices.ContainsFunc(c.Snapshots, func(m *archive.Manifest) bool { return m.Timeline != 0 })
	inaccessible := archive.IsDenied(err) || errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.ENOTDIR)
	if !hasLog && inaccessible {
		return c, nil // the user of a location without a WAL archive may have no right to its directory
	}
	return c, err
}

// listLog returns all files.
func (s *Surveyor) listLog(ctx context.Context, place archive.Place, snapshots []*archive.Manifest) (files Files, err error) {
	log := In(place)
	newest := map[archive.ID]string{}
	for _, m := range snapshots {
		newest[m.Timeline] = m.Name
	}
	delete(newest, 0)
	if s.newest == nil {
		files, err = log.List(ctx)
	} else {
		files, err = s.files.update(ctx, log, s.newest, newest)
	}
	if err != nil {
		return nil, err
	}
	s.files = slices.Clone(files)
	s.newest = newest
	return files, nil
}

// update returns the files of the present, given those of an earlier listing and the newest snapshots then and now.
func (all Files) update(ctx context.Context, log *Log, before, newest map[archive.ID]string) (files Files, err error) {
	ids := slices.AppendSeq(all.Timelines(), maps.Keys(newest))
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		known := all.Of(id)
		first := uint64(1)
		switch {
		case len(known) == 0 && before[id] == newest[id]:
			continue // its WAL archive has expired
		case len(known) == 0:
		case before[id] == newest[id]:
			first = known.End().First()
		default:
			first = known[0].First()
		}
		listed, err := log.From(ctx, id, first)
		if err == nil && first > 1 && !listed.leadFrom(known.End().Last()-1) {
			// Somebody else has merged or removed files.
			first = known[0].First()
			listed, err = log.From(ctx, id, first)
		}
		if err != nil {
			return nil, err
		}
		known = slices.DeleteFunc(known, func(f File) bool { return f.First() >= first })
		files = slices.Concat(files, known, listed)
	}
	return files, nil
}

// note remembers files that the caller has added and removed.
func (s *Surveyor) note(added, removed Files) {
	gone := slices.Concat(added, removed).set()
	s.files = append(slices.DeleteFunc(s.files, func(f File) bool { return gone[f] }), added...)
	s.files.sort()
}
