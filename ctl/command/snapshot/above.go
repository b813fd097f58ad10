// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/restore"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/datadir"
)

// checkAbove returns the faults of --above and --bump-revision that show before the work begins.
func (r *restoration) checkAbove() error {
	_, isNumber, err := source.AboveNumber(r.above)
	switch {
	case r.above != "" && r.bumpRevision > 0:
		return errors.New("--above can't be combined with --bump-revision. Pass only one of them")
	case r.bumpRevision > restore.MaxFloor:
		return fmt.Errorf("--bump-revision %d is too high. A restore can raise the revision to at most %d",
			r.bumpRevision, int64(restore.MaxFloor))
	case isNumber, r.above == "":
		return err
	case !isDirectory(r.above) && !strings.Contains(r.above, ":"):
		return fmt.Errorf("--above %q is not a revision, an endpoint or an existing directory", r.above)
	}
	return nil
}

func isDirectory(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// seen returns what the flags tell of the revisions that clients have seen, or nil. m is the restored store.
func (a *app) seen(ctx context.Context, r *restoration, m *archive.Manifest) (*restore.Seen, error) {
	above, isNumber, err := source.AboveNumber(r.above)
	switch {
	case r.bumpRevision > 0:
		return &restore.Seen{Revision: m.Revision + int64(r.bumpRevision), Name: "--bump-revision"}, nil
	case r.above == "" && r.restart:
		return seenInKept(ctx, r.node, m), nil
	case r.above == "":
		return nil, nil
	case isNumber:
		return &restore.Seen{Revision: above, Name: "--above"}, err
	case isDirectory(r.above):
		return seenInDirectory(ctx, r.above, r.TempDir, m)
	}
	return a.seenAtEndpoint(ctx, r.above, m)
}

// seenInDirectory returns the last revision of a member that does not run.
func seenInDirectory(ctx context.Context, dir, tempDir string, m *archive.Manifest) (s *restore.Seen, err error) {
	member, err := datadir.New(dir, "").OpenStopped(ctx, tempDir)
	if err != nil {
		return s, fmt.Errorf("can't read the last revision from the data directory %s (--above): %w", dir, source.SpaceError(err))
	}
	defer func() { err = errors.Join(err, member.Close()) }()
	if member.LogErr != nil {
		return s, fmt.Errorf("can't read the last revision from the data directory %s (--above): %w", dir, member.LogErr)
	}
	// Each entry in the WAL after the store's adds at most one revision.
	s = &restore.Seen{Revision: member.State.Revision + int64(len(member.Entries)), Name: dir, InStore: true}
	s.Continues, _ = m.ContinuedIn(ctx, member.Path) // an error is no proof
	return s, ctx.Err()
}

// seenAtEndpoint returns the revision of a running member.
func (a *app) seenAtEndpoint(ctx context.Context, endpoint string, m *archive.Manifest) (s *restore.Seen, err error) {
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
	return &restore.Seen{Revision: status.Header.Revision, Name: endpoint, InStore: true, Continues: continues}, ctx.Err()
}
