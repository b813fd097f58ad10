// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package fill

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
)

// The flags with which a command names a member's directories. They have the names of the member's own flags.
const (
	DataDirFlag = "data-dir"
	WALDirFlag  = "wal-dir"
)

// DataDir fills --data-dir.
func (f *Filler) DataDir() error { return f.SetPath(DataDirFlag, f.Member.DataDir) }

// Directories fills --data-dir and --wal-dir. The WAL of another data directory never goes to the member's.
func (f *Filler) Directories() error {
	if err := f.DataDir(); err != nil {
		return err
	}
	if !f.Member.HasDataDir(f.flag(DataDirFlag).Value.String()) {
		return nil
	}
	if err := f.NeedWALDir(); err != nil {
		return err
	}
	return f.SetPath(WALDirFlag, f.Member.WALDir)
}

// NeedWALDir returns an error if neither --wal-dir nor the settings say where the WAL is.
func (f *Filler) NeedWALDir() error { return f.Need(WALDirFlag, "wal-dir") }

// FindWAL finds the settings, and returns their WAL directory or else their data directory.
func (f *Filler) FindWAL() (string, error) {
	if err := f.Find(); f.Member == nil {
		return "", cmp.Or(err, errors.New("the WAL directory is unknown, because --wal-dir was not passed and no settings of a "+
			"member were found in the usual places on this machine"))
	}
	if err := f.NeedWALDir(); err != nil {
		return "", err
	}
	return f.Member.Path(cmp.Or(f.Member.WALDir, f.Member.DataDir))
}

// Location returns the member's backup location as a command's argument. It is empty for a member without backups.
func (f *Filler) Location() (string, error) {
	m := f.Member
	l := &m.Snapshots.Location
	if err := m.Known("snapshot-dir", "snapshot-s3-bucket", "snapshot-s3-folder"); err != nil {
		return "", fmt.Errorf("cannot determine the backup location from the settings in %s: %w", m.File, err)
	}
	if l.S3.Bucket != "" && l.Dir != "" {
		return "", fmt.Errorf("%s sets both --snapshot-dir and --snapshot-s3-bucket, so the backup location is ambiguous", m.File)
	}
	if l.S3.Bucket != "" {
		return "s3://" + l.S3.Bucket + "/" + strings.ReplaceAll(strings.Trim(l.S3.Folder, "/"), "%", "%25"), nil
	}
	dir, err := m.Path(l.Dir)
	if err != nil {
		return "", fmt.Errorf("cannot determine the backup location from the settings in %s: %w", m.File, err)
	}
	return dir, nil
}
