// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"context"
	"slices"
	"time"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/walarchive"
)

// Catalog is what a backup location had when it was listed. The zero value is a location of which nothing is known.
type Catalog struct {
	Place archive.Place
	Log   *walarchive.Log
	walarchive.Contents
	// Timelines are in the order of the times of their first snapshots.
	Timelines []*Timeline
	// Lag is nil if the location has no such note. Only Read and ReadRecent look for one.
	Lag *Lag

	now time.Time
	// These are snapshots of which one half is lost. They can't be chosen, and still show what was there.
	onlyData     []string
	onlyManifest []*archive.Manifest
}

// Read lists all of a location. now only tells which snapshots have times in the future.
func Read(ctx context.Context, place archive.Place, now time.Time) (*Catalog, error) {
	contents, err := walarchive.Survey(ctx, place)
	if err != nil {
		return nil, err
	}
	c := build(place, contents, now)
	var names []string
	if c.onlyData, names, err = archive.Halves(ctx, place); err != nil {
		return nil, err
	}
	for _, name := range names {
		if m, err := archive.ReadManifest(ctx, place, name); err == nil { // a prune may be removing it
			c.onlyManifest = append(c.onlyManifest, m)
		}
	}
	c.Lag = ReadLag(ctx, place)
	return c, ctx.Err()
}

// ReadRecent is Read for those who must not wait for the past of a bucket. It lists only the end of each timeline, so
// the result knows Latest and Highest, and not all moments.
func ReadRecent(ctx context.Context, place archive.Place, now time.Time) (*Catalog, error) {
	snapshots, err := new(walarchive.Surveyor).Snapshots(ctx, place)
	if err != nil {
		return nil, err
	}
	c, err := Recent(ctx, place, snapshots, now)
	if err != nil {
		return nil, err
	}
	c.Lag = ReadLag(ctx, place)
	return c, nil
}

// Recent is ReadRecent for snapshots that the caller has read.
func Recent(ctx context.Context, place archive.Place, contents walarchive.Contents, now time.Time) (*Catalog, error) {
	log := walarchive.In(place)
	newest := map[archive.ID]uint64{}
	takenOver := map[archive.ID]uint64{}
	var ids []archive.ID
	for _, m := range contents.Snapshots {
		if m.Timeline == 0 {
			continue
		}
		ids = append(ids, m.Timeline)
		newest[m.Timeline] = max(newest[m.Timeline], m.RaftIndex)
		if m.Descent != nil && !m.ClusterID.IsClone() {
			for id, end := range m.Descent.Ends {
				takenOver[id] = max(takenOver[id], end)
			}
		}
	}
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		var files walarchive.Files
		var err error
		if end := takenOver[id]; end != 0 { // its log may have expired, and a search would walk through all markers
			files, err = log.From(ctx, id, end+1)
		} else {
			files, err = log.After(ctx, id, newest[id])
		}
		if err != nil {
			return nil, err
		}
		contents.Files = append(contents.Files, files...)
	}
	return build(place, contents, now), nil
}

func build(place archive.Place, contents walarchive.Contents, now time.Time) *Catalog {
	log := walarchive.In(place)
	log.Expect(contents.Files)
	c := Of(contents, now)
	c.Place = place
	c.Log = log
	return c
}

// Of returns the catalog of what the caller has listed. It can't read a file.
func Of(contents walarchive.Contents, now time.Time) *Catalog {
	c := &Catalog{Contents: contents, now: now}
	c.buildTree()
	return c
}

// Logged returns the catalog without the snapshots that name no timeline.
func (c *Catalog) Logged() *Catalog {
	unlogged := func(m *archive.Manifest) bool { return m.Timeline == 0 }
	if !slices.ContainsFunc(c.Snapshots, unlogged) {
		return c
	}
	logged := &Catalog{Place: c.Place, Log: c.Log, Contents: c.Contents, now: c.now}
	logged.Snapshots = slices.DeleteFunc(slices.Clone(c.Snapshots), unlogged)
	logged.buildTree()
	return logged
}

// Highest returns the highest revision that the location knows, in any snapshot or log of any cluster.
func (c *Catalog) Highest() (revision int64) {
	for _, m := range slices.Concat(c.Snapshots, c.onlyManifest) {
		revision = max(revision, m.Revision)
	}
	for _, f := range c.Files {
		revision = max(revision, f.Revision)
	}
	for _, p := range periodsOf(c.Timelines) {
		revision = max(revision, lastRevision(p))
	}
	if c.Lag != nil {
		revision = max(revision, c.Lag.Revision)
	}
	return revision
}

// AnyBackup names a backup that may have a key, or returns nothing. Only a catalog of Read knows all of them.
func (c *Catalog) AnyBackup() string {
	for _, t := range slices.Backward(c.Timelines) {
		if !t.IsEmpty() {
			return "the snapshot " + t.Newest().Name
		}
	}
	for _, f := range c.Orphans() {
		if f.Revision != 1 { // that of an empty store
			return "the WAL archive of the timeline " + f.After.Timeline.String()
		}
	}
	switch {
	case len(c.Unread) > 0:
		return "the snapshot " + c.Unread[0].Name
	case len(c.onlyData) > 0:
		return "the file " + c.onlyData[0]
	case len(c.onlyManifest) > 0:
		return "the manifest of " + c.onlyManifest[0].Name
	case c.Lag != nil && c.Lag.Revision != 1:
		return "the file " + lagName + ", which says that the backups are on other nodes"
	}
	return ""
}

// Orphans returns the last file of each timeline that has no snapshot, as a new one has for a moment.
func (c *Catalog) Orphans() (ends walarchive.Files) {
	for _, id := range c.Files.Timelines() {
		if c.Timeline(id) == nil {
			ends = append(ends, *c.Files.Of(id).End())
		}
	}
	return ends
}

// OriginOf returns the origin of a snapshot with the name and the flags of its cluster. Only the schedule knows these,
// so a snapshot that a person has saved gets them from the scheduled one before it, or else from the one after it.
// Until a restored cluster has one, its flags are taken to be those of its parent, which the restore has told to use.
func (c *Catalog) OriginOf(m *archive.Manifest) archive.Origin {
	origin := m.Origin
	nearest := m
	for _, other := range c.Snapshots {
		if m.Flags != nil || other.Flags == nil || other.ClusterID != m.ClusterID {
			continue
		}
		if m.Timeline != 0 && other.Timeline != m.Timeline {
			continue
		}
		if nearest == m || other.RaftIndex <= m.RaftIndex {
			nearest = other
		}
	}
	origin.ClusterName = nearest.ClusterName
	origin.Flags = nearest.Flags
	for t := c.Timeline(m.Timeline); origin.Flags == nil && t != nil; t = t.Parent {
		for _, other := range t.Snapshots {
			if other.Flags != nil {
				origin.Flags = other.Flags
			}
		}
	}
	return origin
}
