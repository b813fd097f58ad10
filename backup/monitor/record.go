// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package monitor

import (
	"errors"
	"os"
	"path/filepath"
	"slices"

	"keelson.io/keelson/datadir"
)

// maxRecorded is how many snapshots a record names. With several, a person can delete a corrupt one.
const maxRecorded = 5

// record is the content of datadir.Dir.Backups. An empty file says that a person has confirmed a change.
type record struct {
	// Scheduled and ArchivedWAL say which backups the cluster has had.
	Scheduled   bool `json:"scheduled"`
	ArchivedWAL bool `json:"archived_wal"`
	// Snapshots were in Location. The newest is last.
	Location  string   `json:"location,omitempty"`
	Snapshots []string `json:"snapshots,omitempty"`
	Lost      bool     `json:"lost,omitempty"`
}

// isLostIn says whether a listing shows that the recorded snapshots are lost. A name begins with its time.
func (r *record) isLostIn(listed []string) bool {
	isListed := func(name string) bool { return slices.Contains(listed, name) }
	if len(r.Snapshots) == 0 || slices.ContainsFunc(r.Snapshots, isListed) {
		return false
	}
	hasNewer := len(listed) > 0 && slices.Max(listed) > slices.Max(r.Snapshots)
	return r.Lost || !hasNewer
}

// ConfirmLoss tells the member of a directory that the present state of its backups is intended. It returns
// fs.ErrNotExist if the member has no record.
func ConfirmLoss(dir datadir.Dir) error {
	// The file keeps its owner. That user may have made it a link, which root must not follow out of the directory.
	root, err := os.OpenRoot(dir.Snap())
	if err != nil {
		return err
	}
	f, err := root.OpenFile(filepath.Base(dir.Backups()), os.O_WRONLY|os.O_TRUNC, 0)
	if err == nil {
		err = errors.Join(f.Sync(), f.Close())
	}
	return errors.Join(err, root.Close())
}
