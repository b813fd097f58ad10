// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"keelson.io/keelson/test/harness"
)

var (
	clusterRounds = flag.Int("cluster-rounds", 6, "how often TestMembers and TestPartitions strike")
	only          = flag.String("blow", "", "regular expression of the blows to strike in TestMembers and TestPartitions, by name")
	nodes         = flag.Int("nodes", 3, "members in TestMembers and TestPartitions")
)

const (
	clientsPerMember = 3
	loadBefore       = 400 * time.Millisecond // before a fault, so that the cluster is busy
	loadAfter        = 600 * time.Millisecond // after the fault
	healTimeout      = 3 * time.Minute
	keptLeaseSeconds = 30
)

// clusterTest is the state of a test over all rounds.
type clusterTest struct {
	t       *testing.T
	random  *rand.Rand
	network *harness.Network
	members harness.Members
	conns   map[*harness.Server]*grpc.ClientConn
	rest    time.Duration // of each client between two operations

	followers []*follower
	newest    atomic.Int64
	start     int64 // revision at the end of the last round
	doubts    []write
	serial    int // number of clients so far
	replaced  int // number of replaced members
	total     int // number of operations that porcupine has checked
}

// newClusterTest starts a cluster. The members have their data in directories below dataDir, or below a temporary
// directory if it is empty.
func newClusterTest(t *testing.T, random *rand.Rand, dataDir string, network *harness.Network, args ...string) *clusterTest {
	c := &clusterTest{
		t: t, random: random, network: network, start: emptyRevision,
		conns: make(map[*harness.Server]*grpc.ClientConn),
	}
	// The members keep so few entries that a stopped member needs a snapshot.
	c.members = harness.StartMembers(t, serverKind(t), *nodes, harness.Options{
		DataDir: dataDir,
		Args:    append([]string{"--snapshot-count=500", "--snapshot-catchup-entries=50"}, args...),
	}, network)
	for _, m := range c.members {
		c.follow(m, emptyRevision)
	}
	return c
}

// follow connects to a member and watches after a revision.
func (c *clusterTest) follow(m *harness.Server, after int64) {
	c.conns[m] = m.Conn(c.t)
	c.followers = append(c.followers, newFollower(c.t, "follower at "+m.Name(), c.conns[m], after))
}

// round causes a fault under load, and compares the members afterwards.
func (c *clusterTest) round(number int, b blow) {
	c.t.Helper()
	record, history := newRecord(&c.newest), &registerHistory{began: time.Now()}
	record.doubts = c.doubts
	c.reset(record, history)
	renewLease := c.grantLease(record)
	working, stop := context.WithCancel(c.t.Context())
	var clients sync.WaitGroup
	for _, m := range c.members {
		for range clientsPerMember {
			client := c.client(m, record, history)
			clients.Go(func() { client.run(working) })
		}
	}
	clients.Go(func() { renewLease(working) })
	pause(loadBefore)
	struck := time.Now()
	b.strike(c)
	took := time.Since(struck)
	c.heal()
	pause(loadAfter)
	stop()
	clients.Wait()
	c.compare(record, history)
	c.total += len(history.ops)
	c.t.Logf("round %d: %s, %v; %d operations, %d without an answer, the longest answered took %v; revision %d",
		number, b.name, took.Round(time.Millisecond), len(history.ops), history.failed, history.longest.Round(time.Millisecond), c.start)
}

func (c *clusterTest) client(m *harness.Server, record *record, history *registerHistory) *registerClient {
	c.serial++
	return &registerClient{
		id: c.serial, kv: pb.NewKVClient(c.conns[m]), record: record, history: history, seen: make(map[string]string),
		random: rand.New(rand.NewPCG(c.random.Uint64(), uint64(c.serial))), rest: c.rest,
	}
}

// reset sets the registers to a known state before a round.
func (c *clusterTest) reset(record *record, history *registerHistory) {
	c.t.Helper()
	client := c.client(c.members[0], record, history)
	for i := range registers {
		client.do(registerOp{key: harness.PodKey(i), kind: putRegister, value: fmt.Sprintf("%d.start-%d", client.id, i)})
	}
	if history.failed > 0 {
		c.t.Fatal("a cluster that nothing ails does not take writes")
	}
}

// grantLease grants a lease, and returns a function that renews it at any member that responds until a context ends.
// The lease must not expire, because the cluster never lacks a quorum for that long.
func (c *clusterTest) grantLease(record *record) (renewLease func(ctx context.Context)) {
	c.t.Helper()
	clients := make(map[string]pb.LeaseClient) // by the member's name; a blow may change c.members
	for _, m := range c.members {
		clients[m.Name()] = pb.NewLeaseClient(c.conns[m])
	}
	granted, err := clients[c.members[0].Name()].LeaseGrant(c.t.Context(), &pb.LeaseGrantRequest{TTL: keptLeaseSeconds})
	if err != nil {
		c.t.Fatalf("grant a lease: %v", err)
	}
	return func(ctx context.Context) {
		for ctx.Err() == nil {
			for name, client := range clients {
				attempt, cancel := context.WithTimeout(ctx, 2*time.Second)
				ttl, err := renew(attempt, client, granted.ID)
				cancel()
				if err == nil && ttl <= 0 {
					record.fault("%s says that a lease ran out that was renewed all the time", name)
				}
				if err == nil {
					break
				}
			}
			pause(200 * time.Millisecond)
		}
	}
}

func renew(ctx context.Context, client pb.LeaseClient, id int64) (ttl int64, err error) {
	stream, err := client.LeaseKeepAlive(ctx)
	if err != nil {
		return 0, err
	}
	if err := stream.Send(&pb.LeaseKeepAliveRequest{ID: id}); err != nil {
		return 0, err
	}
	resp, err := stream.Recv()
	return resp.GetTTL(), err
}

// compare checks the healed cluster against the responses that the clients got.
func (c *clusterTest) compare(record *record, history *registerHistory) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), healTimeout)
	defer cancel()
	revision, err := c.settle(ctx)
	if err != nil {
		c.t.Fatal(err)
	}
	var log []revisionEvents
	for i, f := range c.followers {
		seen, err := f.until(ctx, revision)
		if err != nil {
			c.t.Fatal(err)
		}
		if i == 0 {
			log = seen
		} else if !slices.EqualFunc(log, seen, sameEvents) {
			c.t.Errorf("%s saw other events than %s", f.name, c.followers[0].name)
		}
	}
	for _, fault := range record.explain(log) {
		c.t.Error(fault)
	}
	did := happened{values: make(map[string]bool), deletes: make(map[string]int)}
	for _, events := range log {
		_, answered := record.acked[events.revision]
		for _, ch := range events.changes {
			did.values[ch.value] = true
			if ch.delete && !answered {
				did.deletes[ch.key]++
			}
		}
		record.forget(events.changes)
	}
	history.check(c.t, did)
	c.start, c.doubts = revision, record.doubts
}

func sameEvents(a, b revisionEvents) bool {
	return a.revision == b.revision && slices.Equal(a.changes, b.changes)
}

// settle waits until all members have the same hash, and returns their revision.
func (c *clusterTest) settle(ctx context.Context) (int64, error) {
	for {
		revision, err := c.sameHashes(ctx)
		if err == nil {
			return revision, nil
		}
		select {
		case <-ctx.Done():
			return 0, fmt.Errorf("the members do not come together: %w", err)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func (c *clusterTest) sameHashes(ctx context.Context) (int64, error) {
	var first *pb.HashKVResponse
	for _, m := range c.members {
		attempt, cancel := context.WithTimeout(ctx, 5*time.Second)
		_, err := pb.NewKVClient(c.conns[m]).Range(attempt, &pb.RangeRequest{Key: []byte("x")})
		var hash *pb.HashKVResponse
		if err == nil {
			hash, err = pb.NewMaintenanceClient(c.conns[m]).HashKV(attempt, &pb.HashKVRequest{})
		}
		cancel()
		switch {
		case err != nil:
			return 0, fmt.Errorf("%s: %w", m.Name(), err)
		case first == nil:
			first = hash
		case hash.Header.Revision != first.Header.Revision:
			return 0, fmt.Errorf("%s is at revision %d, %s at %d", m.Name(), hash.Header.Revision, c.members[0].Name(), first.Header.Revision)
		case hash.Hash != first.Hash:
			return 0, fmt.Errorf("at revision %d %s has hash %d, %s %d", first.Header.Revision, m.Name(), hash.Hash, c.members[0].Name(), first.Hash)
		}
	}
	return first.Header.Revision, nil
}

// heal restores the network, starts all members, and waits until they are healthy.
func (c *clusterTest) heal() {
	c.t.Helper()
	if c.network != nil {
		c.network.Heal(c.t)
	}
	for _, m := range c.members {
		if !m.Running() {
			m.Run()
		}
	}
	for _, m := range c.members {
		m.WaitReady()
	}
}

// leader asks the members for the leader.
func (c *clusterTest) leader() (*harness.Server, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), 10*time.Second)
	defer cancel()
	for _, m := range c.members {
		if !m.Running() {
			continue
		}
		status, err := pb.NewMaintenanceClient(c.conns[m]).Status(ctx, &pb.StatusRequest{})
		if err == nil && status.Leader == status.Header.MemberId {
			return m, nil
		}
	}
	return nil, errors.New("no member leads")
}

// TestMembers causes faults of members while clients of all members work: kills, pauses, restarts, changes of
// membership. The clients' results must be linearizable, every watcher must get every event once and in order, and all
// members must have the same state at the end.
func TestMembers(t *testing.T) {
	t.Parallel()
	random := newRandom(t, "-cluster-rounds %d -nodes %d", *clusterRounds, *nodes)
	newClusterTest(t, random, "", nil).run(blows)
}

// TestPartitions does the same with partitions of the network.
func TestPartitions(t *testing.T) {
	t.Parallel()
	if !harness.Isolated(t) {
		return
	}
	random := newRandom(t, "-cluster-rounds %d -nodes %d", *clusterRounds, *nodes)
	newClusterTest(t, random, "", harness.NewNetwork(t)).run(partitions)
}

// run runs all rounds. The first rounds have each fault once, in random order. The others have random faults.
func (c *clusterTest) run(all []blow) {
	c.t.Helper()
	wanted, err := regexp.Compile(*only)
	if err != nil {
		c.t.Fatalf("-blow: %v", err)
	}
	all = slices.DeleteFunc(slices.Clone(all), func(b blow) bool { return !wanted.MatchString(b.name) })
	if len(all) == 0 {
		c.t.Skipf("no blow is called %s", *only)
	}
	c.random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	for round := range *clusterRounds {
		if round < len(all) {
			c.round(round, all[round])
		} else {
			c.round(round, all[c.random.IntN(len(all))])
		}
		if c.t.Failed() {
			c.t.Fatalf("round %d was not as promised", round)
		}
	}
	c.t.Logf("%d rounds with %d members, %d operations in an order", *clusterRounds, *nodes, c.total)
}
