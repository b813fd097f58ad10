// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"strconv"
	"strings"

	"keelson.io/keelson/cmd/datadir"
	"keelson.io/keelson/cmd/keelsonctl/internal/source"
	"keelson.io/keelson/sqlstore/archive"
)

// maxAbove is the highest revision that a restored store may continue above. It leaves room for as many writes.
const maxAbove = math.MaxInt64 / 2

// height is the revision above which a restored store continues, and why.
type height struct {
	revision int64
	reason   string
	jumped   bool // revision is datadir.Jump above the last one that is known
}

// jump returns the height if clients have seen a revision, and perhaps later ones.
func jump(revision int64, reason string) height {
	return height{min(revision, maxAbove) + datadir.Jump, reason, true}
}

// outrunBy says whether a revision that clients have seen shows the height to be too low. A jump needs room for the
// writes that came after this revision, too.
func (h height) outrunBy(revision int64) bool {
	return revision > h.revision || h.jumped && revision > h.revision-datadir.Jump/2
}

// highWater returns the height for the restore of a snapshot. For one of several members it depends on the snapshot and
// the flags alone: what else a node finds can only make it refuse.
func (a *app) highWater(ctx context.Context, s *source.Snapshot, m *archive.Manifest, r *restoration, several bool) (height, error) {
	h, local, err := a.givenHeight(ctx, m, r)
	if err != nil {
		return h, err
	}
	highest, err := s.Highest(ctx)
	if err != nil {
		return h, s.Failed(err)
	}
	if highest != nil && h.outrunBy(highest.Revision) {
		h, local = jump(highest.Revision, fmt.Sprintf("the snapshot %s of the same place has revision %d", highest.Name, highest.Revision)), true
	}
	return h, h.check(local && several)
}

// check refuses a height that is too large, or that other members of the new cluster may not share.
func (h height) check(unshared bool) error {
	switch {
	case h.revision > maxAbove:
		return fmt.Errorf("the store can't continue above revision %d (%s)", int64(maxAbove), h.reason)
	case unshared:
		return fmt.Errorf("the members of a new cluster need the same number, and other nodes may find another than this one (%s): "+
			"restore each of them with --above %d", h.reason, h.revision)
	}
	return nil
}

// givenHeight returns the height that the flags ask for, and whether another node may find another.
func (a *app) givenHeight(ctx context.Context, m *archive.Manifest, r *restoration) (h height, local bool, err error) {
	above, err := strconv.ParseInt(r.above, 10, 64)
	switch {
	case r.above != "" && r.bumpRevision > 0:
		return h, false, errors.New("--above and --bump-revision exclude each other")
	case r.bumpRevision > uint64(maxAbove-m.Revision):
		return h, false, fmt.Errorf("--bump-revision %d: the store can't continue above revision %d", r.bumpRevision, int64(maxAbove))
	case r.bumpRevision > 0:
		return height{revision: m.Revision + int64(r.bumpRevision), reason: "--bump-revision"}, false, nil
	case r.above == "":
		return jump(m.Revision, "no --above was given"), false, nil
	case err != nil:
		h, err = a.heightOfSource(ctx, m, r)
		return h, true, err
	case above < 0 || above > maxAbove:
		return h, false, fmt.Errorf("--above %d: the revision must be between 0 and %d", above, int64(maxAbove))
	case above < m.Revision:
		return jump(m.Revision, fmt.Sprintf("--above %d is below the snapshot, and proves nothing", above)), false, nil
	}
	return height{revision: above, reason: "--above"}, false, nil
}

// heightOfSource returns the height for a data directory or an endpoint. Its revision is the last that clients have
// seen only if its store has grown out of the snapshot's. One that began anew may have any revision.
func (a *app) heightOfSource(ctx context.Context, m *archive.Manifest, r *restoration) (height, error) {
	var last seen
	var err error
	if info, statErr := os.Stat(r.above); statErr == nil && info.IsDir() {
		last, err = seenInDirectory(ctx, r.above, r.TempDir, m)
	} else if strings.Contains(r.above, ":") {
		last, err = a.seenAtEndpoint(ctx, r.above, m)
	} else {
		err = fmt.Errorf("--above %q is neither a revision, nor an endpoint, nor a directory", r.above)
	}
	switch {
	case err != nil:
		return height{}, err
	case last.revision < m.Revision:
		return height{}, fmt.Errorf("--above %s is at revision %d, below the snapshot's %d, and does not show what clients have seen: "+
			"it may have begun anew without its data: name the store that clients used last, or leave --above out to continue %d above the snapshot",
			r.above, last.revision, m.Revision, datadir.Jump)
	case !last.continues:
		return jump(last.revision, fmt.Sprintf("%s is at revision %d, but nothing shows that it continues the snapshot", r.above, last.revision)), nil
	}
	return height{revision: last.revision, reason: last.name}, nil
}

// seen is the last revision of a store.
type seen struct {
	revision  int64
	name      string
	continues bool // the store has grown out of the snapshot's; an error in finding that out is no proof
}

// seenInDirectory returns the last revision of a member that does not run.
func seenInDirectory(ctx context.Context, dir, tempDir string, m *archive.Manifest) (s seen, err error) {
	member, err := datadir.New(dir, "").OpenStopped(ctx, tempDir)
	if err != nil {
		return s, fmt.Errorf("--above %s: %w", dir, source.SpaceError(err))
	}
	defer func() { err = errors.Join(err, member.Close()) }()
	if member.LogErr != nil {
		return s, fmt.Errorf("--above %s: %w", dir, member.LogErr)
	}
	// Each entry in the log after the store's adds at most one revision.
	s = seen{revision: member.State.Revision + int64(len(member.Entries)), name: "the revision in " + dir}
	s.continues, _ = m.ContinuedIn(ctx, member.Path)
	return s, ctx.Err()
}

// seenAtEndpoint returns the revision of a running member.
func (a *app) seenAtEndpoint(ctx context.Context, endpoint string, m *archive.Manifest) (s seen, err error) {
	client, err := a.Connection.Connect(ctx, endpoint)
	if err != nil {
		return s, err
	}
	defer func() { err = errors.Join(err, client.Close()) }()
	status, err := a.Connection.Status(ctx, client, endpoint)
	if err != nil {
		return s, a.Connection.Explain("--above "+endpoint, err)
	}
	ask, cancel := context.WithTimeout(ctx, a.Connection.CommandTimeout)
	defer cancel()
	hash, err := client.HashKV(ask, endpoint, m.Revision)
	continues := err == nil && hash.Hash == m.HashKV && m.Objects() > 0
	return seen{status.Header.Revision, "the revision of " + endpoint, continues}, ctx.Err()
}
