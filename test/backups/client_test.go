// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/wire"
)

// work sends requests for a while. The last ones are not stored yet when it returns.
func (c *cluster) work(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		c.pass(c.upTo(4 * time.Second))
		for range 1 + c.random.IntN(3) {
			c.request()
		}
	}
	c.put(0)
}

var prefixes = []string{
	"/registry/pods/default/", "/registry/pods/kube-system/", "/registry/secrets/default/", "/registry/minions/",
	"/registry/events/default/",
}

func (c *cluster) put(lease int64) {
	key := fmt.Sprint(pick(c.scenario, prefixes...), "o", c.random.IntN(4))
	value := fmt.Sprint(c.name, "-", len(c.ledger))
	c.count("put")
	c.propose(wire.KindPut, &pb.PutRequest{Key: []byte(key), Value: []byte(value), Lease: lease}, func(r *record) { r.put(key, value, lease) })
}

// request sends one request of any kind.
func (c *cluster) request() {
	leases := slices.Sorted(maps.Keys(c.last().leases))
	switch n := c.random.IntN(20); {
	case n < 2:
		c.count("delete")
		prefix := pick(c.scenario, prefixes...) + pick(c.scenario, "o", "o0", "o1", "o2", "o3")
		c.propose(wire.KindDeleteRange, &pb.DeleteRangeRequest{Key: []byte(prefix), RangeEnd: []byte(prefix + "~")}, func(r *record) {
			r.remove(func(key string, _ version) bool { return strings.HasPrefix(key, prefix) })
		})
	case n < 5:
		c.count("grant")
		id := 1 + c.random.Int64N(1<<60)
		ttl := pick[int64](c.scenario, 5, 5, 3600)
		c.propose(wire.KindLeaseGrant, &pb.LeaseGrantRequest{ID: id, TTL: ttl}, func(r *record) { r.leases[id] = max(ttl, minTTL) })
	case n < 8 && len(leases) > 0:
		c.count("attach")
		c.put(pick(c.scenario, leases...))
	case n < 10 && len(leases) > 0:
		c.count("revoke")
		id := pick(c.scenario, leases...)
		c.propose(wire.KindLeaseRevoke, &pb.LeaseRevokeRequest{ID: id}, func(r *record) {
			delete(r.leases, id)
			r.remove(func(_ string, v version) bool { return v.lease == id })
		})
	case n == 10 && c.last().revision-3 > max(c.leader().process.store.CompactRevision(), 0):
		c.count("compact")
		c.propose(wire.KindCompaction, &pb.CompactionRequest{Revision: c.last().revision - c.random.Int64N(4)}, func(*record) {})
	default:
		c.put(0)
	}
}

// propose sends a request, and notes in the ledger what it should have done.
func (c *cluster) propose(kind wire.Kind, request proto.Message, effect func(*record)) {
	c.pass(time.Duration(2+c.random.IntN(40)) * time.Millisecond) // no two requests have one time
	raw, err := proto.Marshal(request)
	c.check(err)
	leader := c.leader()
	store := leader.process.store
	clock := leader.clock
	header := wire.EntryHeader{ID: c.random.Uint64() | 1, Time: clock.Now().UnixMilli()}
	applied, _ := store.Applied()
	outcome, err := leader.process.log.Propose(c.ctx, header.ID, wire.AppendInternal(nil, header, kind, raw))
	c.check(err)
	c.check(outcome.(*sqlstore.Outcome).Err)
	before := c.last()
	r := &record{state: before.clone(), index: applied + 1, revision: before.revision, time: time.Now(), wrong: clock.offset.Load() != 0}
	effect(r)
	r.written = before.written
	r.requested = time.UnixMilli(header.Time)
	if r.revision != before.revision {
		r.written = r.requested
	}
	if got := store.Revision(); got != r.revision {
		c.t.Fatalf("%s is at revision %d after %v, and the ledger at %d", c.name, got, request, r.revision)
	}
	c.ledger = append(c.ledger, r)
	if c == c.production() && r.revision != before.revision {
		if r.revision <= c.seen {
			c.t.Fatalf("rule 3: %s gives a write revision %d, and clients have seen %d", c.name, r.revision, c.seen)
		}
		c.seen = r.revision
	}
}

// save stores a snapshot as a person does, who knows no flags.
func (c *cluster) save(format archive.Format) {
	p := c.leader().process
	open := p.store.OpenSnapshot
	if format == archive.FormatEtcd {
		open = p.store.OpenBackend
	}
	s, err := open(c.ctx)
	c.check(err)
	data, err := io.ReadAll(s.Body)
	path := c.path("saved")
	c.check(errors.Join(err, s.Body.Close(), os.WriteFile(path, data, 0o600)))
	_, err = archive.Append(c.ctx, c.place, path, archive.Origin{Time: time.Now(), ClusterID: c.id, MemberID: archive.ID(p.id.MemberID)}, 0)
	if errors.Is(err, archive.ErrOtherStore) {
		return // nothing was stored, and the ledger has no rule for such a refusal
	}
	c.check(err)
}

// read returns the content of a store.
func (sc *scenario) read(store *sqlstore.Store) state {
	s := state{map[string]version{}, map[int64]int64{}}
	all, err := store.Range(sc.ctx, &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}, nil)
	sc.check(err)
	for _, encoded := range all.KVs {
		kv, err := wire.ParseKeyValue(encoded)
		sc.check(err)
		s.keys[string(kv.Key)] = version{string(kv.Value), kv.Lease, kv.CreateRevision, kv.ModRevision}
	}
	for _, lease := range store.Leases() {
		s.leases[lease.ID] = lease.TTL
	}
	return s
}
