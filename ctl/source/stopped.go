// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/etcdapi/authority"
	"keelson.io/keelson/raftlog/disk"
)

// Replay adds the writes that only the WAL has to the store of a member, and warns of those that may still be missing.
func Replay(ctx context.Context, member *datadir.Stopped, warnings io.Writer) error {
	if member.LogErr != nil {
		_, err := fmt.Fprintf(warnings, "warning: the WAL can't be used, so the newest writes may be missing from the result: %v\n",
			member.LogErr)
		return err
	}
	users, err := authority.New(authority.Options{Token: authority.SimpleToken})
	if err != nil {
		return err
	}
	defer users.Close()
	left, err := member.Replay(ctx, users)
	if left > 0 {
		_, err = fmt.Fprintf(warnings, "warning: the newest WAL entries (%d) are skipped, because only the other members know whether "+
			"they were committed\n", left)
	}
	return err
}

// wholeStore returns a file that alone has all writes of the keelson database at path. For the store of a member, that
// may be a copy below tempDir. The file must only be read, and release must be called afterwards.
func wholeStore(ctx context.Context, path, tempDir string, warnings io.Writer) (file string, release func() error, err error) {
	if dir, ok := datadir.OfStore(path); ok {
		member, err := dir.OpenStoppedStore(ctx, tempDir)
		if errors.Is(err, disk.ErrHeld) {
			return "", nil, fmt.Errorf("%w. Stop the member, or take a snapshot of it with 'keelsonctl snapshot save'", err)
		}
		if err != nil {
			return "", nil, SpaceError(err)
		}
		if err := Replay(ctx, member, warnings); err != nil {
			return "", nil, errors.Join(SpaceError(err), member.Close())
		}
		return member.Path, member.Close, nil
	}
	if path, err = filepath.EvalSymlinks(path); err != nil { // the -wal file is beside the target
		return "", nil, err
	}
	if wal, err := os.Stat(path + "-wal"); err == nil && wal.Size() > 0 {
		return "", nil, fmt.Errorf("the database %[1]s is missing the writes that are still in %[1]s-wal. "+
			"Merge both files with sqlite3 -readonly %[1]s \"VACUUM INTO 'copy.db'\", and pass copy.db instead", path)
	} else if err == nil { // a program has not closed the database
		if _, err := fmt.Fprintf(warnings, "warning: if %s is the store of a member, it may be missing the newest writes. "+
			"To include them, pass the store's path inside the data directory\n", path); err != nil {
			return "", nil, err
		}
	}
	return path, func() error { return nil }, nil
}
