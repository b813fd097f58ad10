// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"maps"
	"slices"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/sqlstore/sqldb"
)

// Lease is a granted lease. TTL and Remaining are in seconds; Remaining is the last checkpoint, 0 without a checkpoint.
// The store does not expire leases: a lease ends when the log revokes it.
type Lease struct{ ID, TTL, Remaining int64 }

// LeaseEventKind says what happened to a lease.
type LeaseEventKind uint8

// The kinds of LeaseEvent.
const (
	LeaseGranted LeaseEventKind = iota
	LeaseRevoked
	LeaseCheckpointed
	LeaseReset // all earlier events are void; a LeaseGranted follows for each existing lease
)

// LeaseEvent reports a change of a lease to the component that expires leases.
type LeaseEvent struct {
	Kind  LeaseEventKind
	Lease Lease
}

// leaseSet holds the leases and their keys. Apply changes it, any goroutine may read it.
type leaseSet struct {
	mu     sync.RWMutex
	leases map[int64]Lease
	// keys has the live keys by the id of their lease. An etcd's store may have keys of leases that are gone. A new
	// lease with such an id has these keys, as after a restart. Otherwise its end would delete other keys on members
	// that have restarted.
	keys map[int64]map[string]struct{}
}

func newLeaseSet() *leaseSet {
	return &leaseSet{leases: make(map[int64]Lease), keys: make(map[int64]map[string]struct{})}
}

// replace replaces all leases and keys by those of another set, which must not be used any more.
func (l *leaseSet) replace(other *leaseSet) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.leases, l.keys = other.leases, other.keys
}

func (l *leaseSet) put(lease Lease) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.leases[lease.ID] = lease
}

// remove removes a lease, all of whose keys will be deleted.
func (l *leaseSet) remove(id int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.leases, id)
	delete(l.keys, id)
}

func (l *leaseSet) has(id int64) bool {
	_, ok := l.get(id)
	return ok
}

func (l *leaseSet) get(id int64) (Lease, bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	lease, ok := l.leases[id]
	return lease, ok
}

func (l *leaseSet) attach(id int64, key string) {
	if id == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.keys[id] == nil {
		l.keys[id] = make(map[string]struct{})
	}
	l.keys[id][key] = struct{}{}
}

func (l *leaseSet) detach(id int64, key string) {
	if id == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.keys[id], key)
	if len(l.keys[id]) == 0 {
		delete(l.keys, id)
	}
}

// sortedKeys returns the keys of a lease in the order in which every member deletes them.
func (l *leaseSet) sortedKeys(id int64) []string {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return slices.Sorted(maps.Keys(l.keys[id]))
}

// eachKey calls f for the keys of a lease that exists.
func (l *leaseSet) eachKey(id int64, f func(key string) error) error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if _, ok := l.leases[id]; !ok {
		return nil
	}
	for key := range l.keys[id] {
		if err := f(key); err != nil {
			return err
		}
	}
	return nil
}

// Leases returns all leases in the order of their ids.
func (s *Store) Leases() []Lease {
	s.leases.mu.RLock()
	defer s.leases.mu.RUnlock()
	out := make([]Lease, 0, len(s.leases.leases))
	for _, id := range slices.Sorted(maps.Keys(s.leases.leases)) {
		out = append(out, s.leases.leases[id])
	}
	return out
}

// Lease returns one lease.
func (s *Store) Lease(id int64) (Lease, bool) { return s.leases.get(id) }

// EachLeaseKey calls f for the keys attached to a lease, in no order. It stops at the first error and returns it. f
// must not wait for apply.
func (s *Store) EachLeaseKey(id int64, f func(key string) error) error {
	return s.leases.eachKey(id, f)
}

// LeaseKeys returns the keys attached to a lease, in order.
func (s *Store) LeaseKeys(id int64) []string { return s.leases.sortedKeys(id) }

func (s *Store) applyLeaseGrant(r *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	switch {
	case r.ID == 0:
		return nil, ErrLeaseNotFound
	case r.TTL > MaxLeaseTTL:
		return nil, ErrLeaseTTLTooLarge
	case s.leases.has(r.ID):
		return nil, ErrLeaseExists
	}
	l := Lease{ID: r.ID, TTL: max(r.TTL, s.opts.MinLeaseTTL)}
	s.putLease(l, LeaseGranted)
	return &pb.LeaseGrantResponse{ID: l.ID, TTL: l.TTL}, nil
}

func (s *Store) putLease(l Lease, kind LeaseEventKind) {
	s.leases.put(l)
	s.batch.Leases = append(s.batch.Leases, sqldb.LeaseChange{Op: sqldb.Put, Lease: sqldb.Lease(l)})
	s.leaseNews = append(s.leaseNews, LeaseEvent{Kind: kind, Lease: l})
}

// applyLeaseRevoke deletes a lease and, in one revision, its keys.
func (s *Store) applyLeaseRevoke(id int64) (*pb.LeaseRevokeResponse, error) {
	l, ok := s.leases.get(id)
	if !ok {
		return nil, ErrLeaseNotFound
	}
	keys := s.leases.sortedKeys(id)
	s.leases.remove(id)
	t := s.begin()
	t.reserve(len(keys))
	for _, key := range keys {
		t.delete(key)
	}
	t.end()
	s.opts.Metrics.Deletes.Add(float64(len(keys))) // as in etcd, where each key is an operation
	s.batch.Leases = append(s.batch.Leases, sqldb.LeaseChange{Op: sqldb.Delete, Lease: sqldb.Lease{ID: id}})
	s.leaseNews = append(s.leaseNews, LeaseEvent{Kind: LeaseRevoked, Lease: l})
	return &pb.LeaseRevokeResponse{}, nil
}

// applyLeaseCheckpoint records remaining times, so that a new leader does not restart long leases. Leases that no
// longer exist are skipped.
func (s *Store) applyLeaseCheckpoint(r *pb.LeaseCheckpointRequest) *pb.LeaseCheckpointResponse {
	for _, c := range r.Checkpoints {
		if l, ok := s.leases.get(c.ID); ok {
			l.Remaining = c.Remaining_TTL
			s.putLease(l, LeaseCheckpointed)
		}
	}
	return &pb.LeaseCheckpointResponse{}
}
