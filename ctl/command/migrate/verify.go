// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/jonboulle/clockwork"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/lease"
	etcdbackend "go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.uber.org/zap"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/internal/fsutil"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/kine"
	"keelson.io/keelson/sqlstore/sqldb"
)

// history is the content of a store at one revision.
type history struct {
	Store string `json:"store"`
	// Revision is the store's newest. Hash, in etcd's HashKV form, and Keys are those of the compared revision.
	Revision        int64  `json:"revision"`
	CompactRevision int64  `json:"compactRevision"`
	Hash            uint32 `json:"hash"`
	Keys            int64  `json:"keys"`
}

// comparison is the result of verify.
type comparison struct {
	Equal    bool      `json:"equal"`
	Revision int64     `json:"comparedRevision"`
	Stores   []history `json:"stores"`
}

// verify compares two stores at the newest revision that both have. Without --to, they are etcd's and keelson's in one
// directory. With --to, --from may be kine's file, and the copy must not lack any write, except for the ends of
// leases.
func (m *migration) verify(ctx context.Context) error {
	return cli.ComparisonError(m.compare(ctx))
}

func (m *migration) compare(ctx context.Context) (err error) {
	var from, to side
	defer func() { err = errors.Join(err, from.close(), to.close()) }()
	if err := m.openSides(ctx, &from, &to); err != nil {
		return source.SpaceError(err)
	}
	c := comparison{Revision: min(from.revision, to.revision)}
	rows := [][]string{}
	for _, s := range []*side{&from, &to} {
		h, err := s.history(ctx, c.Revision)
		if err != nil {
			return fmt.Errorf("cannot read the store %s at revision %d: %w", s.name, c.Revision, source.SpaceError(err))
		}
		if m.to != "" { // two stores in one directory share their WAL
			if err := s.replay(ctx, m.Err); err != nil {
				return source.SpaceError(err)
			}
		}
		h.Store = s.name
		h.Revision = s.revision
		c.Stores = append(c.Stores, h)
		rows = append(rows, []string{h.Store, fmt.Sprint(h.Revision), fmt.Sprint(c.Revision), fmt.Sprintf("%08x", h.Hash), fmt.Sprint(h.Keys)})
	}
	incomplete := m.to != "" && from.revision > to.revision
	if incomplete {
		ended, err := onlyLeasesEnded(ctx, from.path, to.revision)
		if err != nil {
			return err
		}
		incomplete = from.member == nil || !ended // kine does not run after its copy
	}
	a, b := c.Stores[0], c.Stores[1]
	c.Equal = !incomplete && a.Hash == b.Hash && a.Keys == b.Keys
	if err := m.Print(c, cli.Table{Header: []string{"STORE", "REVISION", "COMPARED AT", "HASH", "KEYS"}, Rows: rows}); err != nil || c.Equal {
		return err
	}
	if incomplete {
		_, _ = fmt.Fprintf(m.Err, "the copy ends at revision %d, but its source is at revision %d, so copy it again\n",
			to.revision, from.revision)
	}
	if a.Hash != b.Hash && a.CompactRevision != b.CompactRevision {
		_, _ = fmt.Fprintf(m.Err, "the stores were compacted at revisions %d and %d, which can make the hashes differ even if the data "+
			"is the same\n", a.CompactRevision, b.CompactRevision)
	}
	return cli.ErrDifferent
}

// side is one of the two stores of a comparison.
type side struct {
	name     string
	kind     datadir.Kind
	path     string // of the store, which must only be read
	revision int64
	member   *datadir.Stopped // nil for kine's file
	temp     *fsutil.Scratch  // the directory with the import of kine's file
}

// openSides opens what --from and --to name.
func (m *migration) openSides(ctx context.Context, from, to *side) error {
	if file, isKine := strings.CutPrefix(m.from, kinePrefix); isKine {
		if m.to == "" {
			return errors.New("--to is missing. Pass the data directory that was created from the kine datastore")
		}
		if err := to.open(ctx, m.target(), m.tempDir, false); err != nil {
			return err
		}
		return from.importKine(ctx, file, m.tempDir)
	}
	origin := parseTarget(m.from, m.walDir)
	if m.to == "" {
		origin.kind = datadir.Etcd
	}
	if err := from.open(ctx, origin, m.tempDir, origin.kind == datadir.Keelson); err != nil {
		return err
	}
	return to.open(ctx, m.target(), m.tempDir, false)
}

// open opens the store of the target's kind, or else the current one, whatever its kind.
func (s *side) open(ctx context.Context, t target, tempDir string, current bool) (err error) {
	if s.member, err = t.open(ctx, tempDir); err != nil {
		return err
	}
	if current {
		t.kind = s.member.Kind
	}
	s.name = t.String()
	s.kind = t.kind
	s.path = s.member.Path
	s.revision = s.member.State.Revision
	switch t.kind {
	case s.member.Kind:
		return nil
	case datadir.Keelson:
		return fmt.Errorf("the data directory %s contains no keelson store, or its keelson store is older than its etcd store. "+
			"Run 'keelsonctl migrate run' first", t.Data)
	}
	s.path = t.FindBackend()
	if _, err := os.Stat(s.path); err != nil {
		return fmt.Errorf("cannot find etcd's store: %w. Pass a data directory that etcd has used, "+
			"and on which 'keelsonctl migrate finish' has not run", err)
	}
	content, err := boltfile.Inspect(s.path)
	s.revision = content.Revision
	return err
}

// importKine converts kine's file once more.
func (s *side) importKine(ctx context.Context, file, tempDir string) (err error) {
	if s.temp, err = fsutil.NewScratch(tempDir); err != nil {
		return err
	}
	s.name = kinePrefix + file
	s.kind = datadir.Keelson
	s.path = filepath.Join(s.temp.Dir(), "keelson.db")
	if err := kine.Import(ctx, file, sqldb.Options{Path: s.path, Clock: clockwork.NewRealClock()}); err != nil {
		return err
	}
	return s.readRevision(ctx)
}

// replay adds the writes that only the WAL has, if the store is the current one of its directory.
func (s *side) replay(ctx context.Context, warnings io.Writer) error {
	if s.member == nil || s.member.Kind != s.kind {
		return nil
	}
	if err := source.Replay(ctx, s.member, warnings); err != nil {
		return err
	}
	s.path = s.member.Path
	return s.readRevision(ctx)
}

func (s *side) readRevision(ctx context.Context) error {
	state, err := archive.Inspect(ctx, s.path)
	s.revision = state.Revision
	return err
}

func (s *side) close() error {
	if s.member != nil {
		return s.member.Close()
	}
	return s.temp.Remove()
}

// onlyLeasesEnded says whether all writes after a revision delete keys that had a lease. Until a cluster is stopped, it
// ends leases and deletes their keys, also after a copy is complete. The copy has these leases, and ends them itself.
func onlyLeasesEnded(ctx context.Context, path string, revision int64) (bool, error) {
	leased := map[string]bool{}
	only := true
	err := archive.Scan(ctx, path, func(r sqldb.Row) error {
		deletesLeasedKey := r.Tombstone && leased[string(r.Key)]
		if r.Revision > revision && !deletesLeasedKey {
			only = false
		}
		if r.Lease != 0 {
			leased[string(r.Key)] = true
		} else {
			delete(leased, string(r.Key))
		}
		return nil
	})
	return only, err
}

// history reads a copy of the store, because both servers write to a store that they open.
func (s *side) history(ctx context.Context, revision int64) (history, error) {
	switch {
	case s.member == nil:
		return keelsonHistory(ctx, s.path, revision)
	case s.kind == datadir.Etcd:
		copied, err := s.member.CopyBackend(ctx, s.path)
		if err != nil {
			return history{}, err
		}
		h, err := etcdHistory(ctx, copied, revision)
		return h, errors.Join(err, os.Remove(copied)) // the other side needs the space
	}
	if err := s.member.Copy(ctx); err != nil {
		return history{}, err
	}
	return keelsonHistory(ctx, s.member.Path, revision)
}

// etcdHistory has etcd's own code read its file.
func etcdHistory(ctx context.Context, path string, revision int64) (history, error) {
	file := etcdbackend.NewDefaultBackend(zap.NewNop(), path)
	store := mvcc.NewStore(zap.NewNop(), file, &lease.FakeLessor{}, mvcc.StoreConfig{})
	hash, _, err := store.HashStorage().HashByRev(revision)
	var keys *mvcc.RangeResult
	if err == nil {
		keys, err = store.Range(ctx, []byte{0}, []byte{}, mvcc.RangeOptions{Rev: revision, CountOnly: true})
	}
	if err := errors.Join(err, store.Close(), file.Close()); err != nil {
		return history{}, err
	}
	return history{CompactRevision: hash.CompactRevision, Hash: hash.Hash, Keys: int64(keys.Count)}, nil
}

func keelsonHistory(ctx context.Context, path string, revision int64) (h history, err error) {
	options := sqlstore.Options{DB: sqldb.Options{Path: path, Clock: clockwork.NewRealClock()}, NoCompaction: true}
	store, err := sqlstore.Open(ctx, options)
	if err != nil {
		return h, err
	}
	defer func() { err = errors.Join(err, store.Close(ctx)) }()
	hash, err := store.HashKV(ctx, revision)
	if err != nil {
		return h, err
	}
	keys, err := store.Range(ctx, &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Revision: revision, CountOnly: true}, nil)
	if err != nil {
		return h, err
	}
	return history{CompactRevision: hash.CompactRevision, Hash: hash.Hash, Keys: keys.Count}, nil
}
