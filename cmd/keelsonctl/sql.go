// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"

	"github.com/jonboulle/clockwork"
	"github.com/spf13/cobra"
	"modernc.org/sqlite"
	sqlite3 "modernc.org/sqlite/lib"

	"keelson.io/keelson/cmd/datadir"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore/backend"
	"keelson.io/keelson/sqlstore/sqldb"
)

func (a *app) sqlCommand() *cobra.Command {
	o := &objects{app: a}
	cmd := &cobra.Command{
		Use:   "sql [QUERY]",
		Short: "Query the store in SQL",
		Long: `Run a query on the views and tables of the store, and print its result. Without a query
in the arguments, it is read from the standard input. Of several queries, the result of
the last one is printed. The store can't be changed.

Besides SQLite's own functions, there are these for the column "value":
  object(value)         the object as JSON, for example for json_extract
  label(value, NAME)    a label
  manager(value)        who wrote the object last; several if they did so within a second

Without --data-dir and --snapshot, the store of a running member is copied to a temporary
file first. On the member's own machine, --data-dir reads it in place.`,
		Example: `  keelsonctl sql "SELECT namespace, count(*) AS pods FROM objects WHERE resource = 'pods' GROUP BY namespace"
  keelsonctl sql --data-dir /var/lib/keelson/data "SELECT time, op, key FROM changes ORDER BY revision DESC LIMIT 20"`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			query, err := a.queryOf(args)
			if err != nil {
				return err
			}
			return o.runSQL(cmd.Context(), query)
		},
	}
	o.addSourceFlags(cmd)
	cmd.Flags().Lookup("data-dir").Usage = "Read the data directory of a member on this machine."
	return cmd
}

var errNoQuery = errors.New("there is no query: give it as an argument, in quotes, or in the standard input")

// queryOf returns the query in the arguments or in the standard input.
func (a *app) queryOf(args []string) (string, error) {
	if len(args) == 1 {
		return args[0], nil
	}
	if terminal(a.in) != nil {
		return "", errNoQuery
	}
	text, err := io.ReadAll(a.in)
	return string(text), err
}

// runSQL opens the store and prints the result of a query.
func (o *objects) runSQL(ctx context.Context, query string) (err error) {
	keys, err := o.readKeys()
	if err != nil {
		return err
	}
	if err := (&sqlFunctions{keys: keys, reveal: o.reveal}).register(); err != nil {
		return err
	}
	file, err := o.openStore(ctx, copyUnlessCurrent)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.close()) }()
	uri, err := file.uri()
	if err != nil {
		return err
	}
	db, err := sql.Open("sqlite", uri)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	conn, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, conn.Close()) }()
	// ATTACH and VACUUM INTO would write other files after the query has set query_only to 0.
	if _, err := sqlite.Limit(conn, sqlite3.SQLITE_LIMIT_ATTACHED, 0); err != nil {
		return err
	}
	rows, err := conn.QueryContext(ctx, query)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	if file.inUse {
		return o.printLater(rows)
	}
	return o.printRows(o.out, rows)
}

// printLater prints the result of a query that reads a member's file. The member can't shorten its -wal file during the
// query, and a pager can take hours. So the result goes into a temporary file first.
func (o *objects) printLater(rows *sql.Rows) (err error) {
	f, err := os.CreateTemp(o.tempDir, "keelsonctl-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if err := os.Remove(f.Name()); err != nil { // it is gone whenever this process ends
		return err
	}
	if err := o.printRows(f, rows); err != nil {
		return spaceError(err)
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return err
	}
	_, err = io.Copy(o.out, f)
	return err
}

// storeFile is an SQLite file that a query reads.
type storeFile struct {
	path  string
	inUse bool // a member writes to it
	close func() error
}

// uri names the file so that SQLite changes nothing.
func (f *storeFile) uri() (string, error) {
	path, err := filepath.Abs(f.path)
	parameters := url.Values{"mode": {"ro"}, "_pragma": {"query_only(1)"}}
	if !f.inUse {
		parameters.Set("immutable", "1")
	}
	return (&url.URL{Scheme: "file", Path: path, RawQuery: parameters.Encode()}).String(), err
}

// openStore returns the store that the flags name. prepare makes the copies of a stopped member that the caller needs.
func (o *objects) openStore(ctx context.Context, prepare func(*datadir.Stopped, context.Context) error) (*storeFile, error) {
	if o.dataDir != "" && o.snapshot != "" {
		return nil, errBothSources
	}
	if o.dataDir == "" {
		return o.temporaryStore(ctx, func(dir, path string) error { return o.copyStore(ctx, dir, path) })
	}
	dir := datadir.New(o.dataDir, o.walDir)
	member, err := dir.OpenStopped(ctx, o.tempDir)
	switch {
	case errors.Is(err, disk.ErrHeld):
		return &storeFile{path: dir.Store(), inUse: true, close: func() error { return nil }}, nil
	case errors.Is(err, backend.ErrInUse):
		return nil, fmt.Errorf("%w\nAsk a running member with --endpoints instead of --data-dir", err)
	case err != nil:
		return nil, spaceError(err)
	}
	if err = prepare(member, ctx); err == nil {
		err = replay(ctx, member, o.err)
	}
	if err != nil {
		return nil, errors.Join(spaceError(err), member.Close())
	}
	return &storeFile{path: member.Path, close: member.Close}, nil
}

// copyUnlessCurrent copies a store that lacks this release's tables and views.
func copyUnlessCurrent(member *datadir.Stopped, ctx context.Context) error {
	if member.Kind == datadir.Keelson {
		if older, err := sqldb.IsOlder(member.Path); err != nil || !older {
			return err
		}
	}
	return member.Copy(ctx)
}

// temporaryStore has write make a database in a temporary folder.
func (o *objects) temporaryStore(ctx context.Context, write func(dir, path string) error) (*storeFile, error) {
	dir, err := os.MkdirTemp(o.tempDir, "keelsonctl-")
	if err != nil {
		return nil, err
	}
	file := &storeFile{path: filepath.Join(dir, "keelson.db"), close: func() error { return os.RemoveAll(dir) }}
	err = write(dir, file.path)
	if err == nil {
		err = upgrade(ctx, file.path)
	}
	if err != nil {
		return nil, errors.Join(spaceError(err), file.close())
	}
	return file, nil
}

// upgrade gives the database of an older release the current tables and views.
func upgrade(ctx context.Context, path string) error {
	older, err := sqldb.IsOlder(path)
	if err != nil || !older {
		return err
	}
	o := sqldb.Options{Path: path, Clock: clockwork.NewRealClock()}
	return sqldb.Amend(ctx, o, func(*sqldb.Builder, *sqldb.State) error { return nil })
}

// copyStore writes a snapshot, or the store of a running member, as a keelson database to path.
func (o *objects) copyStore(ctx context.Context, dir, path string) error {
	if o.snapshot != "" {
		return o.withSnapshot(ctx, o.s3, o.snapshot, reading{tempDir: dir}, func(s *snapshot) error { return s.writeStore(ctx, path) })
	}
	client, err := o.connection.connect(ctx)
	if err != nil {
		return err
	}
	client.SetEndpoints(client.Endpoints()[0])
	_, size, err := o.describeMember(ctx, client)
	if err == nil {
		err = o.downloadNative(ctx, client, path, size)
	}
	return errors.Join(err, client.Close())
}
