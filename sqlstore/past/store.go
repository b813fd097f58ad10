// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
	_ "modernc.org/sqlite" // the driver

	"keelson.io/keelson/sqlstore/sqldb"
)

// Two ids stand for the store that is opened next.
const (
	unnamed  = ""         // the same store, which may not have its id on the disk yet
	replaced = "replaced" // a snapshot from another member
)

// Options of a Store. The fields up to Failures are required.
type Options struct {
	// Path of the catalogue, with Dir beside it. Both are deleted if Retention keeps nothing.
	Path      string
	Retention Retention
	Clock     clockwork.Clock
	Logger    *zap.Logger
	// Bytes, Failures, CompleteSince, Crowded and CrowdedSince are as in metrics.Store.
	Bytes         prometheus.Gauge
	Failures      prometheus.Counter
	CompleteSince prometheus.Gauge
	Crowded       *prometheus.GaugeVec
	CrowdedSince  *prometheus.GaugeVec
	// BeingCopied is as in sqldb.Options. A copy fails if a file vanishes, so expired files then stay for a later run.
	BeingCopied func() bool
	// OnError is as in sqlstore.Options.
	OnError func(error)
}

// Store keeps versions. Compactions use it one at a time, and readers at any time.
type Store struct {
	opts Options
	// ofMember is Options.Retention, or for a tool the retention that the member has recorded.
	ofMember Retention

	mu        sync.RWMutex // held for writing while the state changes
	state     state
	db        *sql.DB // for reading, while the state keeps versions
	writer    *sql.DB // keeps its only connection: a compaction may begin when too many files are open
	compacted int64   // revision of the newest compaction that is known
	owner     string  // id of the store; changes while there is no Run
	gap       gap
	renewals  int // how often the history has been deleted since Open

	// lastRun is when the last run began that has its row, or else when the Store was opened.
	lastRun time.Time
}

// Owner is the store that the versions are from.
type Owner struct {
	// ID is in the store's own database, and nowhere else.
	ID string
	// New says that the store has just got its ID. Its history may be of a release that knew no IDs.
	New bool
}

// Compactions are the revisions of the store's last compactions: the one that was requested last, and the last one that
// began to delete versions from the store. They are -1 before the first compaction.
type Compactions struct{ Scheduled, Deleting int64 }

// Open opens the file, or creates it. It never fails: the store does not depend on the versions here. A damaged file is
// replaced by a new one. The file of an older release is continued. That of a newer release is left alone, and nothing
// is kept. The same happens if the file can't be opened now. GiveWay deletes such a file, too.
//
// The caller must call Continue before anything else.
func Open(ctx context.Context, o Options) *Store {
	if o.CompleteSince == nil {
		o.CompleteSince = prometheus.NewGauge(prometheus.GaugeOpts{})
	}
	if o.Crowded == nil {
		o.Crowded = prometheus.NewGaugeVec(prometheus.GaugeOpts{}, []string{"resource"})
	}
	if o.CrowdedSince == nil {
		o.CrowdedSince = prometheus.NewGaugeVec(prometheus.GaugeOpts{}, []string{"resource"})
	}
	s := &Store{opts: o, ofMember: o.Retention, compacted: -1, lastRun: o.Clock.Now()}
	if !o.Retention.On() {
		if err := Remove(o.Path); err != nil {
			o.Logger.Warn("the object history is turned off, but its file cannot be deleted", zap.String("path", o.Path), zap.Error(err))
		}
		return s
	}
	ctx = context.WithoutCancel(ctx) // the history is opened even if the member stops
	deleted, err := false, s.open(ctx)
	if condemns(err) {
		deleted, err = s.renew(ctx, absent, "open", err)
	}
	if err != nil {
		s.off(err, deleted)
	}
	s.ofMember = s.memberRetention(ctx)
	return s
}

// open opens the file, or creates it. Holds mu, unless the Store is not in use yet.
func (s *Store) open(ctx context.Context) error {
	writer, err := openFile(ctx, s.opts.Path)
	if err != nil {
		return err
	}
	db, err := newPool(s.opts.Path)
	if err != nil {
		return errors.Join(err, writer.Close())
	}
	db.SetMaxOpenConns(3)
	db.SetConnMaxIdleTime(time.Minute) // each has a cache
	s.state, s.db, s.writer = keeping, db, writer
	return nil
}

// shut closes the file, if it is open. Holds mu.
func (s *Store) shut() error {
	if !s.state.keeps() {
		return nil
	}
	err := errors.Join(s.db.Close(), s.writer.Close())
	s.state, s.db = absent, nil
	return err
}

// off notes that nothing is kept because of an error, and whether the file was deleted. Holds mu, unless the Store is
// not in use yet.
func (s *Store) off(err error, deleted bool) {
	if s.state = suspended; deleted {
		s.state = absent
	}
	s.opts.Failures.Inc()
	s.logError("the object history has failed, and is turned off until this member restarts", err, zap.String("path", s.opts.Path))
}

// logError logs an error after which the store goes on, and passes it to Options.OnError.
func (s *Store) logError(message string, err error, fields ...zap.Field) {
	s.opts.Logger.WithOptions(zap.AddCallerSkip(1)).Error(message, append(fields, zap.Error(err))...)
	if s.opts.OnError != nil {
		s.opts.OnError(fmt.Errorf("%s: %w", message, err))
	}
}

// Errors of openFile.
var (
	errNewer = errors.New("the object history file was written by a newer release of keelson")
	errLink  = errors.New("a file or the directory of the object history is a symbolic link, which is not allowed")
)

// newPool returns a pool of connections to a file. They are opened when they are needed. Other pragmas than the usual
// ones are only for a new file: they write to it.
func newPool(path string, pragmas ...string) (*sql.DB, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	pragmas = append(pragmas, "journal_mode(WAL)", "synchronous(FULL)", "busy_timeout(10000)", "cache_size(-1024)", "secure_delete(ON)",
		"temp_store(MEMORY)") // a container has no directory for temporary files
	name := url.URL{Scheme: "file", Path: path, RawQuery: url.Values{"_pragma": pragmas}.Encode()}
	return sql.Open("sqlite", name.String())
}

// openFile opens a file, or creates it, with a single connection.
func openFile(ctx context.Context, path string) (*sql.DB, error) {
	// If root opens the store of another user, a link may lead to any file of root's.
	for _, ending := range files {
		if info, err := os.Lstat(path + ending); err == nil && info.Mode().Type() == fs.ModeSymlink {
			return nil, errLink
		}
	}
	// SQLite gives its other files the mode of this one. The versions may be confidential.
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR|syscall.O_NOFOLLOW, 0o600)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err := errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	var pragmas []string
	if info.Size() == 0 {
		pragmas = []string{"auto_vacuum(FULL)"}
		// Whoever has deleted the catalogue wants no Secret to stay behind.
		if err := os.RemoveAll(Dir(path)); err != nil {
			return nil, err
		}
	}
	db, err := newPool(path, pragmas...)
	if err != nil {
		return nil, err
	}
	db.SetMaxOpenConns(1)
	if err := prepare(ctx, db); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

// Reasons to delete the versions when a store is opened.
var (
	errForeign = errors.New("the object history belongs to another store")
	errAhead   = errors.New("the store was replaced by an older one, so its future revisions will not match those in the object history")
)

// Continue compares the file with the store, at the start and after the store was replaced by a snapshot. It deletes
// the file if the versions are not the store's. If compactions have removed versions that did not come here, no answer
// is complete before them.
func (s *Store) Continue(ctx context.Context, o Owner, c Compactions) {
	s.mu.Lock()
	released := s.owner == replaced
	s.compacted, s.owner = c.Scheduled, o.ID
	s.mu.Unlock()
	// After a stop in between, the next start would find another store.
	ctx = context.WithoutCancel(ctx)
	compare := func(tx *sql.Tx) error {
		var owner sql.NullString
		var finished sql.NullInt64
		var newest int64
		err := tx.QueryRowContext(ctx, "SELECT (SELECT id FROM owner), (SELECT revision FROM through), (SELECT coalesce(max(revision), -1) FROM run)").
			Scan(&owner, &finished, &newest)
		if err != nil {
			return err
		}
		if released {
			owner = sql.NullString{String: replaced, Valid: true} // Release may have failed to write it
		}
		through := int64(-1) // no compaction yet
		if finished.Valid {
			through = finished.Int64
		}
		// No version is missing if this file was in use, and has all versions that the store began to delete.
		inUse := (owner.Valid || finished.Valid) && owner.String != replaced && through >= c.Deleting
		switch {
		case owner.String != unnamed && owner.String != replaced && owner.String != o.ID, !owner.Valid && finished.Valid && !o.New:
			return errForeign
		case max(through, newest) > c.Scheduled:
			return errAhead
		}
		err = dropUnfinished(ctx, tx, through)
		if through != c.Scheduled && !inUse {
			err = errors.Join(err, begin(ctx, tx, c.Scheduled))
		}
		id := o.ID
		if o.New {
			id = unnamed // a crash could still take the id away from the store
		}
		if !owner.Valid || owner.String != id {
			err = errors.Join(err, setOwner(ctx, tx, id))
		}
		return err
	}
	_, err := s.use(ctx, "continue", func(*sql.DB) error { return transact(ctx, s.writer, compare) })
	if err != nil && !errors.Is(err, errLost) {
		s.turnOff(err) // the versions may be those of another store
	}
	s.measure(ctx)
}

// Release must be called before the store is replaced by a snapshot from another member, which has another id.
func (s *Store) Release(ctx context.Context) {
	ctx = context.WithoutCancel(ctx) // the store is replaced, even if the member stops
	s.mu.Lock()
	s.owner = replaced
	s.mu.Unlock()
	s.write(ctx, "release", func(tx *sql.Tx) error { return setOwner(ctx, tx, replaced) })
}

// Release is Store.Release for a file that is not open. Errors: those of the file, if there is one.
func Release(ctx context.Context, path string) error {
	return setOwnerOfFile(context.WithoutCancel(ctx), path, replaced) // as in Store.Release
}

func setOwner(ctx context.Context, tx *sql.Tx, id string) error {
	if _, err := tx.ExecContext(ctx, "DELETE FROM owner"); err != nil {
		return err
	}
	_, err := tx.ExecContext(ctx, "INSERT INTO owner VALUES (?)", id)
	return err
}

// setCompacted notes a compaction. It returns the one before, and whether versions are kept.
func (s *Store) setCompacted(revision int64) (previous int64, keeps bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	previous, s.compacted = s.compacted, revision
	return previous, s.state.keeps()
}

// begin records that the versions before a compaction are missing.
func begin(ctx context.Context, tx *sql.Tx, compacted int64) error {
	return errors.Join(complete(ctx, tx, "", compacted), setThrough(ctx, tx, compacted))
}

// complete records that versions of a resource are missing before a revision.
func complete(ctx context.Context, tx *sql.Tx, resource string, revision int64) error {
	_, err := tx.ExecContext(ctx, "INSERT INTO complete VALUES (?, ?) ON CONFLICT DO UPDATE SET revision = max(revision, excluded.revision)",
		resource, revision)
	return err
}

func setThrough(ctx context.Context, tx *sql.Tx, revision int64) error {
	_, err := tx.ExecContext(ctx, "DELETE FROM through; INSERT INTO through VALUES (?)", revision)
	return err
}

// write runs fn in a transaction and returns whether it was committed.
func (s *Store) write(ctx context.Context, what string, fn func(tx *sql.Tx) error) bool {
	missing := s.gap.unrecorded()
	db, err := s.use(ctx, what, func(*sql.DB) error {
		return transact(ctx, s.writer, func(tx *sql.Tx) error {
			if missing == 0 {
				return fn(tx)
			}
			return errors.Join(complete(ctx, tx, "", missing), fn(tx))
		})
	})
	if db == nil || err != nil {
		s.reportFailure(ctx, what, err)
		return false
	}
	s.gap.recorded(missing)
	return true
}

// reportFailure counts and logs the error of a write, if there is one that nobody has reported.
func (s *Store) reportFailure(ctx context.Context, what string, err error) {
	if err != nil && ctx.Err() == nil && !errors.Is(err, errLost) {
		s.opts.Failures.Inc()
		s.logError("cannot write to the object history. The store is not affected", err,
			zap.String("path", s.opts.Path), zap.String("while", what))
	}
}

// errLost says that an error has led to the deletion of all versions.
var errLost = errors.New("the object history was deleted and starts over")

// use runs fn with the open file, and returns the file. If nothing is kept, it returns nil. Errors: fn's, and errLost.
//
// The file is not replaced while fn runs. A connection that stays open would delete the new file's WAL when it closes.
func (s *Store) use(ctx context.Context, what string, fn func(db *sql.DB) error) (*sql.DB, error) {
	s.mu.RLock()
	db := s.db
	if !s.state.keeps() {
		s.mu.RUnlock()
		return nil, nil
	}
	err := fn(db)
	s.mu.RUnlock()
	if condemns(err) && s.restart(ctx, db, what, err) {
		err = fmt.Errorf("%w: %w", errLost, err)
	}
	return db, err
}

// condemns says whether the file may be useless because of an error. Other errors may pass: the end of a context, too
// many open files, a full or failing disk, another process that uses the file. The file stays then, even if versions
// are missing in it.
func condemns(err error) bool {
	return errors.Is(err, errForeign) || errors.Is(err, errAhead) || errors.Is(err, errLink) || errors.Is(err, errSchema) ||
		sqldb.IsDamage(err)
}

// isDamaged says whether SQLite is right about a damaged file. It also reports damage when the disk fails to read a
// page. No connection of this process may have the file open: SQLite's locks would be released here.
func isDamaged(ctx context.Context, path string) bool {
	for _, ending := range files {
		if err := sqldb.ReadThrough(path + ending); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return false
		}
	}
	db, err := newPool(path)
	if err != nil {
		return false
	}
	defer func() { _ = db.Close() }() // it was only read
	var says string
	err = db.QueryRowContext(ctx, "PRAGMA integrity_check(1)").Scan(&says)
	return sqldb.IsDamage(err) || err == nil && says != "ok"
}

// errShort is the reason to delete versions that are not damaged.
var errShort = errors.New("the disk is almost full")

// GiveWay deletes all versions, because the store needs the space on the disk. It returns false if there are none.
func (s *Store) GiveWay(ctx context.Context) bool {
	var some bool
	db, err := s.use(ctx, "make room", func(db *sql.DB) error {
		return db.QueryRowContext(ctx, `SELECT EXISTS (SELECT 1 FROM block) OR EXISTS (SELECT 1 FROM inline_block)
			OR EXISTS (SELECT 1 FROM stub)`).Scan(&some)
	})
	if db == nil {
		s.mu.RLock()
		some = s.state == suspended
		s.mu.RUnlock()
	}
	if some || err != nil {
		s.restart(ctx, db, "make room", errShort)
	}
	return some || err != nil
}

// transact runs fn in a transaction.
func transact(ctx context.Context, db *sql.DB, fn func(tx *sql.Tx) error) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	if err := fn(tx); err != nil {
		return errors.Join(err, tx.Rollback())
	}
	return tx.Commit()
}

// restart replaces a file by an empty one because of an error, and returns whether it did. If that fails, nothing is
// kept until the next start.
func (s *Store) restart(ctx context.Context, db *sql.DB, while string, cause error) bool {
	ctx = context.WithoutCancel(ctx) // it may be that of a client
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.db != db {
		return false // closed, or replaced already
	}
	was := s.state
	defer s.measureEmpty()
	closed := s.shut()
	deleted, err := s.renew(ctx, was, while, cause)
	if deleted && err == nil {
		err = transact(ctx, s.writer, func(tx *sql.Tx) error { return errors.Join(setOwner(ctx, tx, unnamed), begin(ctx, tx, s.compacted)) })
	}
	if err = errors.Join(closed, err); err != nil {
		s.off(errors.Join(err, s.shut()), deleted)
	}
	return deleted
}

// renew deletes the file, which is closed, and opens a new one. If only the disk has failed to read the file, it opens
// the same one again, unless its state was reopened already.
func (s *Store) renew(ctx context.Context, was state, while string, cause error) (deleted bool, err error) {
	if was != reopened && sqldb.IsDamage(cause) && !isDamaged(ctx, s.opts.Path) {
		if err = s.open(ctx); err == nil {
			s.state = reopened
		}
		return false, err
	}
	s.opts.Failures.Inc()
	s.logError("deleting the object history and starting a new one. The store is not affected", cause,
		zap.String("path", s.opts.Path), zap.String("while", while))
	s.gap.recorded(s.gap.unrecorded()) // the new file begins after it
	s.renewals++
	if err := Remove(s.opts.Path); err != nil {
		return true, err
	}
	return true, s.open(ctx)
}

// turnOff closes the file because of an error. Nothing is kept until the next start.
func (s *Store) turnOff(cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state.keeps() {
		s.off(errors.Join(cause, s.shut()), false)
	}
}

// Close closes the file.
func (s *Store) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.shut()
}
