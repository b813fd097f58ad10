// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/maphash"
	"math"
	"slices"
	"strings"

	"keelson.io/keelson/registry"
	metadata "keelson.io/keelson/registry/object"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/backend"
	"keelson.io/keelson/sqlstore/sqldb"
)

// Content is what a snapshot's data contains, as Survey finds it.
type Content struct {
	// Revision and CompactRevision of the store; CompactRevision is 0 if nothing was ever compacted.
	Revision        int64 `json:"revision"`
	CompactRevision int64 `json:"compact_revision,omitempty"`
	// RaftIndex and RaftTerm of the last applied entry.
	RaftIndex uint64 `json:"raft_index"`
	RaftTerm  uint64 `json:"raft_term"`
	// HashKV is the hash that etcd's HashKV gives for Revision, for as long as nothing more is compacted.
	HashKV uint32 `json:"hash_kv"`
	// ClusterVersion is the version that the members had agreed on.
	ClusterVersion string   `json:"cluster_version,omitempty"`
	Members        []Member `json:"members,omitempty"`
	// Resources in the order of Group and Resource.
	Resources []Resource `json:"resources,omitempty"`
	// Encryption has the keys by which kube-apiserver has encrypted objects, in the order of Provider and Key.
	Encryption []Encryption `json:"encryption,omitempty"`
}

// Objects returns the number of all objects.
func (c *Content) Objects() (n int64) {
	for _, r := range c.Resources {
		n += r.Objects
	}
	return n
}

// Member is a member of the cluster.
type Member struct {
	ID         ID       `json:"id"`
	Name       string   `json:"name,omitempty"`
	PeerURLs   []string `json:"peer_urls,omitempty"`
	ClientURLs []string `json:"client_urls,omitempty"`
	Learner    bool     `json:"learner,omitempty"`
}

// Resource counts the objects of a Kubernetes resource. Keys that are not Kubernetes' count as the resource "other".
type Resource struct {
	Group    string `json:"group,omitempty"`
	Resource string `json:"resource"`
	Objects  int64  `json:"objects"`
	// Bytes of the objects' keys and values.
	Bytes int64 `json:"bytes"`
}

// Encryption counts the objects that kube-apiserver has encrypted by one key: those whose values begin with
// "k8s:enc:PROVIDER:VERSION:KEY:". Key is the name that its EncryptionConfiguration gives to the key or the KMS
// plugin.
type Encryption struct {
	Provider string `json:"provider"`
	Version  string `json:"version"`
	Key      string `json:"key"`
	Objects  int64  `json:"objects"`
}

// CutMark ends an Encryption's Key of which only the beginning is known.
const CutMark = ":..."

// cutAtColon returns the counts as 0.1.0 makes them, which ends each name at its first colon.
func cutAtColon(whole []Encryption) (cut []Encryption) {
	for _, e := range whole {
		e.Key, _, _ = strings.Cut(e.Key, ":")
		cut = append(cut, e)
	}
	return mergeCounts(cut)
}

// mergeCounts sorts counts, and adds up those of one name. A name that may go on does not if another object has it
// whole.
func mergeCounts(all []Encryption) (merged []Encryption) {
	order := func(a, b Encryption) int {
		return cmp.Or(cmp.Compare(a.Provider, b.Provider), cmp.Compare(a.Version, b.Version), cmp.Compare(a.Key, b.Key))
	}
	for i, e := range all {
		e.Key = strings.TrimSuffix(e.Key, CutMark)
		if slices.ContainsFunc(all, func(other Encryption) bool { return order(other, e) == 0 }) {
			all[i] = e
		}
	}
	slices.SortFunc(all, order)
	for _, e := range all {
		if n := len(merged) - 1; n >= 0 && order(merged[n], e) == 0 {
			merged[n].Objects += e.Objects
		} else {
			merged = append(merged, e)
		}
	}
	return merged
}

// Bounds of the lists in a manifest: what is beyond them is counted as "other".
const (
	maxNames     = registry.DefaultMaxResources
	maxNameBytes = 253
	other        = "other"
)

// Scan passes the rows of a database file to fn, in the order of revisions. The file is a keelson database or an etcd
// backend file, with or without a SHA-256 at its end, as Fetch writes it. fn must not keep the rows. Scan changes
// nothing. Errors: ErrDamaged, those of ctx and fn, and those of the file system.
func Scan(ctx context.Context, path string, fn func(r sqldb.Row) error) error {
	etcd, err := backend.IsBackend(path)
	switch {
	case err != nil:
		return fileError(err)
	case etcd:
		return damaged(backend.Scan(ctx, path, fn))
	}
	return damaged(sqldb.ScanFile(ctx, path, fn))
}

// Inspect returns what a database file contains besides its rows. Errors are Scan's.
func Inspect(ctx context.Context, path string) (sqldb.State, error) {
	etcd, err := backend.IsBackend(path)
	switch {
	case err != nil:
		return sqldb.State{}, fileError(err)
	case etcd:
		content, err := backend.Inspect(path)
		return content.State, damaged(err)
	}
	state, err := sqldb.Inspect(ctx, path)
	return state, damaged(err)
}

// damaged adds ErrDamaged to the errors of files that no database can be read from.
func damaged(err error) error {
	if errors.Is(err, backend.ErrDamaged) || errors.Is(err, sqldb.ErrCorrupt) || errors.Is(err, sqldb.ErrForeignFile) {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return err
}

// Survey reads a database file twice and says what it contains. It needs 20 to 40 bytes of memory for each key.
// Errors are Scan's.
func Survey(ctx context.Context, path string) (Content, error) {
	var m Manifest
	err := m.survey(ctx, path)
	return m.Content, err
}

// Describe is Survey, and returns a manifest that has only the content and the lineage.
func Describe(ctx context.Context, path string) (*Manifest, error) {
	m := new(Manifest)
	return m, m.survey(ctx, path)
}

// survey sets the content and the lineage to those of a database file.
func (m *Manifest) survey(ctx context.Context, path string) error {
	s := &survey{
		seed: maphash.MakeSeed(), hash: sqlstore.NewRowHash(),
		resources: map[Resource]*Resource{}, encryption: map[Encryption]*Encryption{},
	}
	state, err := Inspect(ctx, path)
	if err != nil {
		return err
	}
	if err := s.findNewest(ctx, path, math.MaxInt64); err != nil {
		return err
	}
	s.compacted = state.Settings[sqldb.SettingCompactScheduled].Int
	s.revision = max(state.Revision, s.compacted, 1)
	for _, seq := range s.newest {
		s.anyLive = s.anyLive || seq > 0
	}
	if !s.anyLive {
		// A compaction would keep no row, and HashKV then counts all rows that the last one has left.
		if err := s.findNewest(ctx, path, s.compacted); err != nil {
			return err
		}
	}
	if err := Scan(ctx, path, s.add); err != nil {
		return err
	}
	m.Lineage = &s.lineage
	if described, err := sqlstore.Describe(&state); err != nil || m.Timeline.UnmarshalText([]byte(described.Timeline)) != nil {
		m.Timeline = 0
	}
	// A person may save a snapshot of a restored cluster before its schedule has made one.
	if d := ParseDescent(state.Settings[sqldb.SettingDescent].Text, m.ClusterID); m.Descent == nil && d != nil && d.Timeline == m.Timeline {
		m.Descent = d
	}
	m.Content, err = s.content(state)
	return err
}

// survey is the state of Survey.
type survey struct {
	// newest has the sequence number of the last row of each key, negative for a deletion, by a hash of the key. With
	// ten million keys, two have the same hash in one of 400,000 surveys.
	newest              map[uint64]int64
	seed                maphash.Seed
	anyLive             bool // a key exists
	revision, compacted int64
	hash                *sqlstore.RowHash
	resources           map[Resource]*Resource     // by group and resource
	encryption          map[Encryption]*Encryption // by all but the count
	lineage             lineage
}

// findNewest fills newest from the rows up to a revision.
func (s *survey) findNewest(ctx context.Context, path string, upTo int64) error {
	s.newest = map[uint64]int64{}
	return Scan(ctx, path, func(r sqldb.Row) error {
		switch key := maphash.Bytes(s.seed, r.Key); {
		case r.Revision > upTo:
		case r.Tombstone:
			s.newest[key] = -r.Seq
		default:
			s.newest[key] = r.Seq
		}
		return nil
	})
}

// add counts a row.
func (s *survey) add(r sqldb.Row) error {
	s.revision = max(s.revision, r.Revision)
	newest := !r.Tombstone && s.newest[maphash.Bytes(s.seed, r.Key)] == r.Seq
	if r.Revision > s.compacted || newest {
		s.hash.Add(r)
	}
	if r.Version == 0 { // a deletion, or a revision mark, which is no object
		return nil
	}
	live := newest && s.anyLive
	if live || r.Revision > s.compacted {
		s.lineage.Writes.add(r.Revision, r.Key, r.Value)
	}
	if !live {
		return nil
	}
	s.lineage.Keys.add(r.CreateRevision, r.Key, nil)
	id := Resource{Resource: other}
	if k, ok := registry.Parse(string(r.Key)); ok && len(k.Group) <= maxNameBytes && len(k.Resource) <= maxNameBytes {
		id = Resource{Group: k.Group, Resource: k.Resource}
	}
	counted := entry(s.resources, id, Resource{Resource: other})
	counted.Objects++
	counted.Bytes += int64(len(r.Key) + len(r.Value))
	if e, ok := metadata.EncryptionOf(r.Value); ok {
		id := Encryption{Provider: e.Provider, Version: e.Version, Key: e.Key}
		if e.Cut {
			id.Key += CutMark
		}
		entry(s.encryption, id, Encryption{Provider: other}).Objects++
	}
	return nil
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
		Revision: s.revision, CompactRevision: s.compacted, HashKV: s.hash.Sum(),
		RaftIndex: state.AppliedIndex, RaftTerm: state.AppliedTerm,
		ClusterVersion: state.Settings[sqldb.SettingClusterVersion].Text,
	}
	for _, row := range state.Members {
		if row.Removed {
			continue
		}
		var m sqlstore.Member
		if err := json.Unmarshal(row.JSON, &m); err != nil {
			return Content{}, fmt.Errorf("%w: member %x: %w", ErrDamaged, row.ID, err)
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
