// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"keelson.io/keelson/test/harness"
)

var (
	rounds = flag.Int("rounds", 10, "how often TestKill kills the server")
	seed   = flag.Uint64("seed", 0, "what random tests draw their numbers from; 0: from the clock")
)

// newRandom returns a source of random numbers. It prints the command that repeats the test with the same numbers and
// these flags.
func newRandom(t *testing.T, format string, values ...any) *rand.Rand {
	draw := *seed
	if draw == 0 {
		draw = uint64(time.Now().UnixNano())
	}
	t.Logf("repeat by: go test ./test/cluster -run '^%s$' %s -seed %d", t.Name(), fmt.Sprintf(format, values...), draw)
	return rand.New(rand.NewPCG(draw, draw))
}

// Bounds of TestKill. The timeouts only end a test that hangs.
const (
	writers        = 6
	roundTimeout   = 2 * time.Minute
	fewestWrites   = 100 // number of acknowledged writes before a kill
	mostWrites     = 1200
	emptyRevision  = 1 // the revision of an empty store
	killsInStartUp = 4 // one in this many restarts is killed, too
)

// killTest is the state of TestKill over all rounds.
type killTest struct {
	t      *testing.T
	random *rand.Rand
	server *harness.Server
	conn   *grpc.ClientConn
	// end stops the server under load. meanwhile runs before the restart, and may change the server's files.
	end, meanwhile func()

	writers   []*writer
	followers []*follower
	newest    atomic.Int64
	killed    atomic.Bool

	start    int64 // revision at the end of the last round
	compact  int64 // last compacted revision
	state    state // at start
	rounds   int   // number of finished rounds
	compared int   // number of rounds whose hashes before and after the kill could be compared
}

// TestKill repeatedly kills a server with SIGKILL under load. After each restart, all acknowledged writes exist at
// their revisions, watches have continued without a gap or a repeated event, the SQLite file is valid, and HashKV is
// unchanged.
func TestKill(t *testing.T) {
	t.Parallel()
	k := newKillTest(t, newRandom(t, "-rounds %d", *rounds), harness.Options{})
	k.end, k.meanwhile = k.server.Kill, func() {
		checkFile(t, k.server)
		if k.random.IntN(killsInStartUp) == 0 {
			killInStartUp(t, k.server, time.Duration(k.random.IntN(100))*time.Millisecond)
			checkFile(t, k.server)
		}
	}
	// A compaction may prevent the comparison of the hashes, so a short run may need further rounds.
	const spare = 10
	few := func() bool { return k.compared*2 < *rounds }
	k.run(func() bool { return k.rounds < *rounds || few() && k.rounds < *rounds+spare })
	if few() {
		t.Errorf("hashes could be compared in %d of %d rounds only", k.compared, k.rounds)
	}
}

// newKillTest starts a server, its writers and its watchers.
func newKillTest(t *testing.T, random *rand.Rand, opts harness.Options) *killTest {
	// Frequent snapshots truncate the log, so that it is also replayed from the middle.
	opts.Args = append(opts.Args, "--snapshot-count=1000")
	server := harness.Start(t, serverKind(t), opts)
	k := &killTest{t: t, server: server, conn: server.Conn(t), random: random, start: emptyRevision, state: state{}}
	for id := range writers {
		own := rand.New(rand.NewPCG(random.Uint64(), uint64(id)))
		k.writers = append(k.writers, newWriter(id, server.Conn(t), own, &k.killed))
	}
	k.followers = []*follower{
		newFollowerWithPrevious(t, "follower with prev_kv", server.Conn(t), emptyRevision),
		newFollower(t, "follower", server.Conn(t), emptyRevision),
		newFollower(t, "follower on the writers' connection", k.conn, emptyRevision),
	}
	return k
}

// run runs all rounds.
func (k *killTest) run(more func() bool) {
	k.t.Helper()
	writes := int64(0)
	for ; more(); k.rounds++ {
		writes += k.round()
		if k.t.Failed() {
			k.t.Fatalf("round %d was not as promised", k.rounds)
		}
	}
	k.server.AwaitSharing(k.t)
	k.t.Logf("%d rounds, %d writes acknowledged, revision %d, hashes compared in %d rounds", k.rounds, writes, k.start, k.compared)
}

// round runs the load, kills and restarts the server, and compares its content. It returns the number of acknowledged
// writes.
func (k *killTest) round() int64 {
	ctx, cancel := context.WithTimeout(k.t.Context(), roundTimeout)
	defer cancel()
	record := newRecord(&k.newest)
	before := k.loadUntilKilled(ctx, record)
	k.meanwhile()
	k.server.Restart()

	log := k.checkRevisions(ctx, record)
	k.checkContents(ctx, log)
	k.checkHistory(ctx, log)
	k.checkLeases(ctx)
	k.checkHash(ctx, before)
	k.t.Logf("round %d: %d acknowledged, %d in doubt, revision %d", k.rounds, record.count.Load(), len(record.doubts), k.start)
	return record.count.Load()
}

// loadUntilKilled runs the writers until enough writes are acknowledged, and kills the server. It returns the last
// result of HashKV before the kill.
func (k *killTest) loadUntilKilled(ctx context.Context, record *record) *pb.HashKVResponse {
	k.killed.Store(false)
	enough := int64(fewestWrites + k.random.IntN(mostWrites-fewestWrites))
	var clients sync.WaitGroup
	for _, w := range k.writers {
		w.record = record
		clients.Go(func() { w.run(ctx) })
	}
	if k.random.IntN(2) == 0 {
		// The kill may interrupt the compaction.
		k.compact = k.compact + 1 + k.random.Int64N(max(1, k.start-k.compact))
		k.compact = min(k.compact, k.start)
		clients.Go(func() { k.compactAt(ctx, record, k.compact) })
	}
	var hash *pb.HashKVResponse
	maintenance := pb.NewMaintenanceClient(k.conn)
	for record.count.Load() < enough && ctx.Err() == nil && k.server.Running() {
		resp, err := maintenance.HashKV(ctx, &pb.HashKVRequest{})
		if err != nil {
			record.fault("HashKV: %w", err)
			break
		}
		hash = resp
	}
	if k.server.Running() {
		k.killed.Store(true)
	}
	k.end()
	clients.Wait()
	return hash
}

func (k *killTest) compactAt(ctx context.Context, record *record, revision int64) {
	_, err := pb.NewKVClient(k.conn).Compact(ctx, &pb.CompactionRequest{Revision: revision})
	if err != nil && !k.killed.Load() && !isCompacted(err) {
		record.fault("compact at %d: %w", revision, err)
	}
}

// checkRevisions compares the acknowledged writes with the events of the followers, and returns these events.
func (k *killTest) checkRevisions(ctx context.Context, record *record) []revisionEvents {
	k.t.Helper()
	// After a long outage, the clients connect again less often.
	resp, err := pb.NewKVClient(k.conn).Range(ctx, &pb.RangeRequest{Key: []byte(counterKey)}, grpc.WaitForReady(true))
	if err != nil {
		k.t.Fatalf("get after the restart: %v", err)
	}
	record.seen("the first request after the restart", k.newest.Load(), resp.Header.Revision)
	for _, w := range k.writers {
		if _, err := w.kv.Range(ctx, &pb.RangeRequest{Key: []byte(counterKey)}, grpc.WaitForReady(true)); err != nil {
			k.t.Fatalf("get by writer %d after the restart: %v", w.id, err)
		}
	}
	var log []revisionEvents
	for i, f := range k.followers {
		seen, err := f.until(ctx, resp.Header.Revision)
		if err != nil {
			k.t.Fatal(err)
		}
		if i == 0 {
			log = seen
		} else if !reflect.DeepEqual(seen, log) {
			k.t.Errorf("%s and %s have seen different events after revision %d", f.name, k.followers[0].name, k.start)
		}
	}
	faults := record.explain(log)
	for i, fault := range faults {
		if i == 20 {
			k.t.Errorf("and %d faults more", len(faults)-i)
			break
		}
		k.t.Error(fault)
	}
	return log
}

// checkContents compares the content at the newest revision, and at one of the round, with the state after the events.
func (k *killTest) checkContents(ctx context.Context, log []revisionEvents) {
	k.t.Helper()
	if len(log) == 0 {
		return
	}
	past := k.start + 1 + k.random.Int64N(int64(len(log)))
	for _, events := range log {
		k.checkCounter(events)
		k.state.apply(events.revision, events.changes)
		if events.revision == past {
			k.compareRange(ctx, past)
		}
	}
	k.start = log[len(log)-1].revision
	k.compareRange(ctx, 0)
	for _, w := range k.writers {
		w.state = state{}
		for key, kv := range k.state {
			if len(key) > len(w.prefix()) && key[:len(w.prefix())] == w.prefix() {
				w.state[key] = kv
			}
		}
	}
}

// checkCounter checks that each increment adds one to the previous value.
func (k *killTest) checkCounter(events revisionEvents) {
	k.t.Helper()
	for _, c := range events.changes {
		if c.key != counterKey {
			continue
		}
		var before int64
		if previous, ok := k.state[counterKey]; ok {
			var err error
			if before, err = counterValue(string(previous.Value)); err != nil {
				k.t.Error(err)
			}
		}
		if after, err := counterValue(c.value); err != nil || after != before+1 {
			k.t.Errorf("revision %d: the counter goes from %d to %d (%v)", events.revision, before, after, err)
		}
	}
}

// compareRange reads all keys at a revision (0: the newest) and compares them with the state.
func (k *killTest) compareRange(ctx context.Context, revision int64) {
	k.t.Helper()
	resp, err := pb.NewKVClient(k.conn).Range(ctx, &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Revision: revision})
	if err != nil {
		k.t.Fatalf("all keys at revision %d: %v", revision, err)
	}
	keys := k.state.keys()
	if len(resp.Kvs) != len(keys) {
		k.t.Errorf("revision %d has %d keys, want %d", revision, len(resp.Kvs), len(keys))
		return
	}
	for i, key := range keys {
		if !sameKeyValue(resp.Kvs[i], k.state[key]) {
			k.t.Errorf("revision %d: %v, want %v", revision, resp.Kvs[i], k.state[key])
		}
	}
}

// checkHistory watches the round's events again, from a revision in the middle.
func (k *killTest) checkHistory(ctx context.Context, log []revisionEvents) {
	k.t.Helper()
	if len(log) == 0 {
		return
	}
	from := k.random.IntN(len(log))
	again := newFollower(k.t, "follower of the past", k.conn, log[from].revision-1)
	defer again.stop()
	seen, err := again.until(ctx, k.start)
	if err != nil {
		k.t.Fatal(err)
	}
	if !reflect.DeepEqual(seen, log[from:]) {
		k.t.Errorf("the events from revision %d are not those that were seen before the kill", log[from].revision)
	}
}

// checkLeases checks that every granted lease exists unless it was revoked, and no others except for those with an
// unknown result.
func (k *killTest) checkLeases(ctx context.Context) {
	k.t.Helper()
	resp, err := pb.NewLeaseClient(k.conn).LeaseLeases(ctx, &pb.LeaseLeasesRequest{})
	if err != nil {
		k.t.Fatalf("list leases: %v", err)
	}
	there := map[int64]bool{}
	for _, lease := range resp.Leases {
		there[lease.ID] = true
	}
	for _, w := range k.writers {
		must, may := w.leasesKnown()
		for _, id := range must {
			if !there[id] {
				k.t.Errorf("lease %x was granted, and is lost", id)
			}
			delete(there, id)
		}
		for _, id := range may {
			if there[id] {
				w.leases[id] = true
			}
			delete(there, id)
		}
		clear(w.unsure)
	}
	for id := range there {
		k.t.Errorf("lease %x is there, and was revoked or never granted", id)
	}
}

// checkHash compares the hash at the last revision that was hashed before the kill. After a compaction in between, the
// hashes can't be compared.
func (k *killTest) checkHash(ctx context.Context, before *pb.HashKVResponse) {
	k.t.Helper()
	if before == nil {
		return
	}
	after, err := pb.NewMaintenanceClient(k.conn).HashKV(ctx, &pb.HashKVRequest{Revision: before.HashRevision})
	if err != nil && !isCompacted(err) {
		k.t.Fatalf("HashKV at revision %d: %v", before.HashRevision, err)
	}
	if err != nil || after.CompactRevision != before.CompactRevision {
		return
	}
	k.compared++
	if after.Hash != before.Hash {
		k.t.Errorf("HashKV at revision %d, compacted at %d, was %d before the kill, and is %d", before.HashRevision, before.CompactRevision, before.Hash, after.Hash)
	}
}
