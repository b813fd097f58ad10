// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/internal/fsutil"
)

const (
	stateName    = "state.json"
	stateVersion = 1
	storePrefix  = "store-"
)

// state is what a standby knows beside its store.
type state struct {
	Version int `json:"version"`
	// Store is the name of the store's directory, empty before the first store is complete.
	Store string `json:"store"`
	// Snapshot is the one that the store was made from, and Flags are those of its manifest.
	Snapshot string            `json:"snapshot"`
	Flags    map[string]string `json:"flags,omitempty"`
	// At and Revision are those of an entry that the store holds durably.
	At       walarchive.Position `json:"at"`
	Revision int64               `json:"revision"`
	// Written is the time of that entry by the cluster's clock, and Arrived the time at which this machine applied it.
	Written time.Time `json:"written"`
	Arrived time.Time `json:"arrived"`
	// Highest is the highest revision that the backup location has shown, on any timeline.
	Highest int64 `json:"highest"`
	// Fork and Diverged are errors that put the store in doubt. They must outlive the files that show them.
	Fork     string `json:"fork,omitempty"`
	Diverged string `json:"diverged,omitempty"`
	// Promoting says that the store may be that of a new cluster.
	Promoting bool `json:"promoting,omitempty"`
}

// readState returns the state of a standby, which is empty for a new one.
func readState(dir datadir.Dir) (s state, err error) {
	path := filepath.Join(dir.Standby(), stateName)
	switch err := readJSON(path, &s); {
	case errors.Is(err, fs.ErrNotExist):
		return state{Version: stateVersion}, nil
	case err != nil:
		return s, err
	case s.Version != stateVersion:
		return s, fmt.Errorf("the state file %s has version %d, which this keelsonctl does not support. "+
			"Use the keelsonctl release that wrote the file", path, s.Version)
	case s.Store != "" && !isStoreName(s.Store):
		return s, fmt.Errorf("the state file %s is corrupt: %q is not a valid store name", path, s.Store)
	}
	return s, nil
}

// isStoreName says whether a name is that of a store, and does not lead out of the standby's directory.
func isStoreName(name string) bool {
	return strings.HasPrefix(name, storePrefix) && filepath.Base(name) == name
}

func (s *state) save(dir datadir.Dir) error {
	return writeJSON(filepath.Join(dir.Standby(), stateName), s)
}

// store returns the store's directory. It has the layout of a data directory, so that one rename makes it a member.
func (s *state) store(dir datadir.Dir) datadir.Dir {
	return datadir.New(filepath.Join(dir.Standby(), s.Store), "")
}

// removeOthers removes the stores that the state does not name.
func (s *state) removeOthers(dir datadir.Dir) error {
	entries, err := os.ReadDir(dir.Standby())
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), storePrefix) && e.Name() != s.Store {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir.Standby(), e.Name())))
		}
	}
	return err
}

// lag returns the age of the newest write. Each clock alone could hide a stall: the cluster's may be ahead, and an old
// write may have arrived just now.
func (s *state) lag(now time.Time) time.Duration {
	return max(now.Sub(s.Written), now.Sub(s.Arrived), 0)
}

func readJSON(path string, value any) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(data, value); err != nil {
		return fmt.Errorf("the file %s is corrupt: %w", path, err)
	}
	return nil
}

// writeJSON replaces a file durably. The file has no secret, and the follower's user must be able to read one of
// root's.
func writeJSON(path string, value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return fsutil.Replace(path, append(data, '\n'), 0o644)
}
