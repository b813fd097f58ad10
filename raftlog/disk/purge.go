// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.uber.org/zap"
)

// unneeded returns the paths of the segments that come before the newest snapshot and exceed keep, oldest first. A keep
// of 0 keeps all. The caller holds mu.
//
// The numbers in the names decide. The locks on the files can't, because Reopen releases them. The segments stay
// unneeded when mu is released: the log is never opened at an older snapshot, nor cut before its saved end.
func (w *WAL) unneeded(keep int) ([]string, error) {
	if keep == 0 {
		return nil, nil
	}
	all, err := segments(w.opts.WALDir)
	if err != nil {
		return nil, err
	}
	var paths []string
	for i := 0; i+keep < len(all); i++ {
		if all[i].seq >= w.saved.end.seq || all[i+1].index >= w.saved.start.GetIndex() {
			break
		}
		paths = append(paths, all[i].path)
	}
	return paths, nil
}

// BeforePurge has fn called before segments are removed, with the first entry that stays. The removal waits for fn,
// which may call ReadCommitted. Saves do not wait.
func (w *WAL) BeforePurge(fn func(first uint64)) { w.beforePurge.Store(&fn) }

// removeSegments removes the oldest segments. The caller holds removing.
func (w *WAL) removeSegments(paths []string) error {
	announce := w.beforePurge.Load()
	if len(paths) > 0 && announce != nil {
		all, err := segments(w.opts.WALDir)
		if err != nil {
			return err
		}
		if len(all) > len(paths) {
			(*announce)(all[len(paths)].index)
		}
	}
	return w.purgeSegments(paths)
}

// purge removes the oldest files with a suffix, by name, until keep files are left. A keep of 0 keeps all. The file
// with the name needed, and all later ones, stay in any case.
func purge(log *zap.Logger, dir, suffix string, keep int, needed string) error {
	if keep == 0 {
		return nil
	}
	all, err := os.ReadDir(dir) // sorted by name
	if err != nil {
		return fmt.Errorf("purge %s: %w", dir, err)
	}
	all = slices.DeleteFunc(all, func(e os.DirEntry) bool { return !strings.HasSuffix(e.Name(), suffix) })
	var paths []string
	for i := 0; i+keep < len(all) && all[i].Name() != needed; i++ {
		paths = append(paths, filepath.Join(dir, all[i].Name()))
	}
	return remove(log, paths)
}

// remove removes files in order. It ends at the first error, so that the remaining segments have no gap.
func remove(log *zap.Logger, paths []string) error {
	for _, path := range paths {
		if err := os.Remove(path); err != nil {
			return fmt.Errorf("purge: %w", err)
		}
		log.Info("purged", zap.String("path", path))
	}
	return nil
}
