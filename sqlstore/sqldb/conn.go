// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"net/url"
	"path/filepath"

	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

// accessMode is SQLite's mode parameter, which limits what opening may do to the file.
type accessMode string

const (
	modeCreate accessMode = "rwc"
	modeUse    accessMode = "rw"
	modeRead   accessMode = "ro"
	// modeImmutable opens a file that does not change: SQLite then creates no files beside it, takes no locks, and
	// ignores a -wal file.
	modeImmutable accessMode = "ro&immutable=1"
)

// openConn opens a connection and runs the pragmas on it. No connection makes temporary files: a container has no
// directory for them, and they would hold pages of the store outside of the data directory.
func openConn(path string, mode accessMode, pragmas ...string) (*sqlite.Conn, error) {
	abs, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	name := url.URL{Scheme: "file", Path: abs, RawQuery: "mode=" + string(mode)}
	c, err := sqlite.Open(name.String())
	if err != nil {
		return nil, err
	}
	for _, p := range append([]string{"temp_store=MEMORY"}, pragmas...) {
		if err := c.Exec("PRAGMA " + p); err != nil {
			c.Close()
			return nil, err
		}
	}
	return c, nil
}
