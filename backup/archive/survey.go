// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"hash/maphash"
	"math"
	"slices"
	"unique"

	"keelson.io/keelson/registry"
	metadata "keelson.io/keelson/registry/object"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/sqldb"
)

// Survey reads a database file once and says what it contains. It needs about 100 bytes of memory for each row. Errors
// are Scan's.
func Survey(ctx context.Context, path string) (Content, error) {
	var m Manifest
	err := m.survey(ctx, path)
	return m.Content, err
}

// VerifyAndDescribe is Survey for a keelson database, with the checks of sqldb.VerifyAndScan in the same pass. The
// manifest has only the content and the lineage.
func VerifyAndDescribe(ctx context.Context, path string) (*Manifest, error) {
	m := new(Manifest)
	return m, m.verifyAndSurvey(ctx, path)
}

// survey sets the content and the lineage to those of a database file.
func (m *Manifest) survey(ctx context.Context, path string) error {
	state, err := Inspect(ctx, path)
	if err != nil {
		return err
	}
	s := newSurvey()
	if err := Scan(ctx, path, s.note); err != nil {
		return err
	}
	return s.describe(m, state)
}

func (m *Manifest) verifyAndSurvey(ctx context.Context, path string) error {
	s := newSurvey()
	state, err := sqldb.VerifyAndScan(ctx, path, s.note)
	if err != nil {
		return damaged(err)
	}
	slices.Reverse(s.rows)
	return s.describe(m, state)
}

// survey is the state of Survey. Whether a row counts depends on the later rows of its key, so all rows are noted
// first, and counted afterwards.
type survey struct {
	rows []rowNote
	seed maphash.Seed
	buf  []byte // reused

	revision, compacted int64
	hash                uint32
	resources           map[Resource]*Resource     // by group and resource
	encryption          map[Encryption]*Encryption // by all but the count
	lineage             lineage
}

// rowNote is what a survey needs of a row.
type rowNote struct {
	// key is a hash. With ten million keys, two have the same hash in one of 400,000 surveys.
	key                      uint64
	revision, createRevision int64
	counters                 unique.Handle[counters]
	hashedSize, hashedSum    uint32 // of the bytes that HashKV hashes
	keySum, writeSum         uint32 // for the lineage
	bytes                    uint32 // of the key and the value
	tombstone                bool
	isObject                 bool // neither a deletion nor a revision mark
	newest                   bool // see markNewest
}

// counters names where an object is counted.
type counters struct {
	resource   Resource
	encryption Encryption
	encrypted  bool
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func newSurvey() *survey {
	return &survey{
		seed: maphash.MakeSeed(), hash: sqlstore.NewRowHash().Sum(),
		resources: map[Resource]*Resource{}, encryption: map[Encryption]*Encryption{},
	}
}

// note takes the next row of a scan.
func (s *survey) note(r sqldb.Row) error {
	s.buf = boltfile.AppendValue(boltfile.AppendKey(s.buf[:0], &r), &r)
	keySum := crc32.ChecksumIEEE(r.Key)
	s.rows = append(s.rows, rowNote{
		key: maphash.Bytes(s.seed, r.Key), revision: r.Revision, createRevision: r.CreateRevision,
		counters:   unique.Make(countersOf(&r)),
		hashedSize: uint32(len(s.buf)), hashedSum: crc32.Checksum(s.buf, castagnoli),
		keySum: keySum, writeSum: crc32.Update(keySum, crc32.IEEETable, r.Value),
		bytes:     uint32(len(r.Key) + len(r.Value)),
		tombstone: r.Tombstone, isObject: r.Version != 0,
	})
	return nil
}

func countersOf(r *sqldb.Row) counters {
	c := counters{resource: Resource{Resource: other}}
	if k, ok := registry.Parse(string(r.Key)); ok && len(k.Group) <= maxNameBytes && len(k.Resource) <= maxNameBytes {
		c.resource = Resource{Group: k.Group, Resource: k.Resource}
	}
	if e, ok := metadata.EncryptionOf(r.Value); ok {
		c.encrypted = true
		c.encryption = Encryption{Provider: e.Provider, Version: e.Version, Key: e.Key}
		if e.Cut {
			c.encryption.Key += CutMark
		}
	}
	return c
}

// describe counts the rows, which are in the order of revisions, and sets the content and the lineage of a manifest.
func (s *survey) describe(m *Manifest, state sqldb.State) (err error) {
	s.compacted = state.Settings[sqldb.SettingCompactScheduled].Int
	s.revision = max(state.Revision, s.compacted, 1)
	anyLive := s.markNewest(math.MaxInt64)
	if !anyLive {
		// A compaction would keep no row, and HashKV then counts all rows that the last one has left.
		s.markNewest(s.compacted)
	}
	for _, r := range s.rows {
		s.revision = max(s.revision, r.revision)
		recent := r.revision > s.compacted
		if recent || r.newest {
			s.hash = sqlstore.ConcatenateCRC(s.hash, r.hashedSum, r.hashedSize)
		}
		live := r.newest && anyLive
		if r.isObject && (live || recent) {
			s.lineage.Writes.add(mark{r.revision, r.writeSum})
		}
		if r.isObject && live {
			s.countObject(&r)
		}
	}
	m.Lineage = new(s.lineage) // a copy, so that the manifest does not keep the rows in memory
	m.Timeline = 0
	if described, err := sqlstore.Describe(&state); err == nil {
		m.Timeline = TimelineID(described.Timeline)
	}
	// A person may save a snapshot of a restored cluster before its schedule has made one.
	if d := ParseDescent(state.Settings[sqldb.SettingDescent].Text, m.ClusterID); m.Descent == nil && d != nil && d.Timeline == m.Timeline {
		m.Descent = d
	}
	m.Content, err = s.content(state)
	return err
}

// markNewest marks the last row of each key up to a revision, unless that is a deletion. It says whether there is one.
func (s *survey) markNewest(upTo int64) (found bool) {
	seen := map[uint64]bool{}
	for i := range slices.Backward(s.rows) {
		if r := &s.rows[i]; r.revision <= upTo && !seen[r.key] {
			seen[r.key] = true
			r.newest = !r.tombstone
			found = found || r.newest
		}
	}
	return found
}

// countObject counts an object that exists.
func (s *survey) countObject(r *rowNote) {
	s.lineage.Keys.add(mark{r.createRevision, r.keySum})
	c := r.counters.Value()
	counted := entry(s.resources, c.resource, Resource{Resource: other})
	counted.Objects++
	counted.Bytes += int64(r.bytes)
	if c.encrypted {
		entry(s.encryption, c.encryption, Encryption{Provider: other}).Objects++
	}
}

// entry returns the counters of id, or those of rest when there are too many.
func entry[T comparable](all map[T]*T, id, rest T) *T {
	if _, ok := all[id]; !ok && len(all) >= maxNames {
		id = rest
	}
	if _, ok := all[id]; !ok {
		all[id] = &id
	}
	return all[id]
}

// content returns the result.
func (s *survey) content(state sqldb.State) (Content, error) {
	c := Content{
		Revision: s.revision, CompactRevision: s.compacted, HashKV: s.hash,
		RaftIndex: state.AppliedIndex, RaftTerm: state.AppliedTerm,
		ClusterVersion: state.Settings[sqldb.SettingClusterVersion].Text,
	}
	for _, row := range state.Members {
		if row.Removed {
			continue
		}
		var m sqlstore.Member
		if err := json.Unmarshal(row.JSON, &m); err != nil {
			return Content{}, fmt.Errorf("%w: the record of the member %x is invalid (%w)", ErrDamaged, row.ID, err)
		}
		c.Members = append(c.Members, Member{ID: ID(m.ID), Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, Learner: m.IsLearner})
	}
	for _, r := range s.resources {
		c.Resources = append(c.Resources, *r)
	}
	slices.SortFunc(c.Resources, func(a, b Resource) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Resource, b.Resource))
	})
	for _, e := range s.encryption {
		c.Encryption = append(c.Encryption, *e)
	}
	c.Encryption = mergeCounts(c.Encryption)
	return c, nil
}
