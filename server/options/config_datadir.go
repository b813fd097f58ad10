// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/internal/cmdline"
)

// The default of --data-dir is the member's name with a suffix.
const ownSuffix, etcdSuffix = ".keelson", ".etcd"

// CheckDefaultDir returns an error if the member would start empty beside the data that etcd uses with the same
// settings. dataDir is where this process finds the member's data directory.
func (c *Config) CheckDefaultDir(dataDir string) error {
	if !c.hasDefaultDir {
		return nil
	}
	etcdDir := strings.TrimSuffix(dataDir, ownSuffix) + etcdSuffix
	if !mayHaveData(etcdDir) || mayHaveData(dataDir) {
		return nil
	}
	return fmt.Errorf("--data-dir is not set, and keelson's default directory %s has no data, but etcd's default directory %s does. "+
		"To use that data, %s. To start without it, %s",
		cmdline.Absolute(dataDir), cmdline.Absolute(etcdDir), c.howToSetDataDir(c.Name+etcdSuffix), c.howToSetDataDir(c.DataDir))
}

// mayHaveData says whether a directory has a member's data, or is closed to this user. It ignores --wal-dir, because
// that WAL may belong to either directory.
func mayHaveData(path string) bool {
	if _, err := os.Stat(path); err != nil {
		return false
	}
	dir := datadir.New(path, "")
	_, err := os.Stat(dir.Store())
	return errors.Is(err, fs.ErrPermission) || dir.HasData()
}

// howToSetDataDir names the setting that counts, because flags are ignored beside a configuration file.
func (c *Config) howToSetDataDir(path string) string {
	if c.ConfigFile != "" {
		return fmt.Sprintf("add the line 'data-dir: %q' to %s", path, c.ConfigFile)
	}
	return "start keelson with --data-dir=" + cmdline.Quote(path)
}
