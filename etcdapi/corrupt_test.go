// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/pkg/v3/types"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/etcdapi/peerapi"
	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/replica"
	"keelson.io/keelson/sqlstore"
)

// accused returns the names of the members whose CORRUPT alarm is raised, "" for member 0.
func (c *trio) accused() []string {
	names := []string{}
	for _, a := range c.leader().store.Alarms(pb.AlarmType_CORRUPT) {
		if m := c.byID(a.MemberID); m != nil {
			names = append(names, m.name)
		} else {
			names = append(names, "")
		}
	}
	slices.Sort(names)
	return names
}

// disarm disarms all alarms, like etcdctl alarm disarm.
func (c *trio) disarm() {
	c.t.Helper()
	if _, err := c.client(c.leader()).AlarmDisarm(testContext(c.t), &clientv3.AlarmMember{}); err != nil {
		c.t.Fatal(err)
	}
	if left := c.accused(); len(left) > 0 {
		c.t.Fatalf("alarms of %q after disarm", left)
	}
}

// TestDifferenceIsDetected lets one member apply another value than the others.
func TestDifferenceIsDetected(t *testing.T) {
	c := startTrio(t, trioOptions{})
	ctx := testContext(t)
	leader, followers := c.leader(), c.followers()
	client := c.client(leader)
	for _, value := range []string{"1", "2", "3"} {
		if _, err := client.Put(ctx, "key", value); err != nil {
			t.Fatal(err)
		}
	}
	c.caughtUp()
	for _, m := range c.members {
		if err := m.CheckInitialCorruption(ctx); err != nil {
			t.Fatalf("%v: %v", m, err)
		}
	}
	wrong, right := followers[0], followers[1]
	c.stray(wrong)

	err := wrong.CheckInitialCorruption(ctx)
	if err == nil || !strings.Contains(err.Error(), types.ID(wrong.id).String()) ||
		!strings.Contains(err.Error(), leader.name) || !strings.Contains(err.Error(), right.name) {
		t.Fatalf("the member that differs says %v", err)
	}
	if err := right.CheckInitialCorruption(ctx); err != nil {
		t.Fatalf("a member that the leader agrees with: %v", err)
	}
	if err := leader.integrity.CompareHistories(ctx); err != nil {
		t.Fatal(err)
	}
	if got := c.accused(); !slices.Equal(got, []string{wrong.name}) {
		t.Fatalf("accused %q, want %s", got, wrong.name)
	}
	refused(t, c, rpctypes.ErrCorrupt)
	c.disarm()
	refused(t, c, nil)
}

// TestDifferenceIsDetectedByCompactions does the same without hashes of whole histories.
func TestDifferenceIsDetectedByCompactions(t *testing.T) {
	c := startTrio(t, trioOptions{})
	ctx := testContext(t)
	leader := c.leader()
	client := c.client(leader)
	var last int64
	for _, value := range []string{"1", "2", "3", "4"} {
		resp, err := client.Put(ctx, "key", value)
		if err != nil {
			t.Fatal(err)
		}
		last = resp.Header.Revision
	}
	c.compact(last - 3)
	leader.integrity.CompareCompactions(ctx)
	if equal := leader.logs.FilterMessageSnippet("successfully checked hash on whole cluster"); equal.Len() != 1 {
		t.Fatalf("%d comparisons found all members equal, want 1", equal.Len())
	}
	wrong := c.followers()[1]
	c.compact(c.stray(wrong))
	leader.integrity.CompareCompactions(ctx)
	if got := c.accused(); !slices.Equal(got, []string{wrong.name}) {
		t.Fatalf("accused %q, want %s", got, wrong.name)
	}
}

// compact compacts and waits until every member has a hash of that compaction.
func (c *trio) compact(revision int64) {
	c.t.Helper()
	if _, err := c.client(c.leader()).Compact(testContext(c.t), revision); err != nil {
		c.t.Fatal(err)
	}
	eventually(c.t, "hashes of the compaction", func() bool {
		return !slices.ContainsFunc(c.members, func(m *third) bool {
			newest := m.store.CompactHashes()
			return len(newest) == 0 || newest[0].HashRevision != revision
		})
	})
}

// refused checks that every member refuses writes with want.
func refused(t *testing.T, c *trio, want error) {
	t.Helper()
	ctx := testContext(t)
	for _, m := range c.members {
		client := c.client(m)
		_, put := client.Put(ctx, "refused?", "")
		_, del := client.Delete(ctx, "refused?")
		_, txn := client.Txn(ctx).Then(clientv3.OpPut("refused?", "")).Commit()
		_, grant := client.Grant(ctx, 100)
		for what, err := range map[string]error{"put": put, "delete": del, "txn": txn, "grant": grant} {
			if !errors.Is(err, want) {
				t.Errorf("%v: %s: %v, want %v", m, what, err, want)
			}
		}
		if _, err := client.Get(ctx, "key"); err != nil {
			t.Errorf("%v: get: %v", m, err)
		}
	}
}

// strayMachine is a state machine with a fault: while strays is set, it applies "wrong" where entries say "right".
type strayMachine struct {
	*replica.StateMachine
	strays *atomic.Bool
}

// Apply implements raftlog.StateMachine.
func (m strayMachine) Apply(entries []raftlog.Entry, awaited func(id uint64) bool) ([]raftlog.Result, error) {
	if m.strays.Load() {
		entries = slices.Clone(entries) // the log has them, too
		for i := range entries {
			entries[i].Data = bytes.ReplaceAll(entries[i].Data, []byte("right"), []byte("wrong"))
		}
	}
	return m.StateMachine.Apply(entries, awaited)
}

// stray lets one member apply another value than the others, and returns the revision.
func (c *trio) stray(m *third) int64 {
	c.t.Helper()
	m.strays.Store(true)
	defer m.strays.Store(false)
	resp, err := c.client(c.leader()).Put(testContext(c.t), "key", "right")
	if err != nil {
		c.t.Fatal(err)
	}
	c.caughtUp()
	return resp.Header.Revision
}

// rafthttp's listener ends a request's context after five seconds, but a hash may take longer.
func TestHashIsMadeThoughTheContextEnds(t *testing.T) {
	c := startTrio(t, trioOptions{})
	m := c.leader()
	ended, cancel := context.WithCancel(testContext(t))
	cancel()
	w := httptest.NewRecorder()
	r := httptest.NewRequestWithContext(ended, http.MethodGet, peerapi.HashKVPath, strings.NewReader(`{"revision":1}`))
	m.PeerHandler(http.NotFoundHandler()).ServeHTTP(w, r)
	if w.Code != http.StatusOK || !strings.Contains(w.Body.String(), `"hash"`) {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}

// A member hashes a large store for as long as the asker waits, and no longer.
func TestHashGetsTheAskersTime(t *testing.T) {
	e := &peerEndpoints{opts: new(Options)}
	timeouts := make(chan time.Duration, 1)
	member := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		timeouts <- e.hashTimeout(r)
	}))
	defer member.Close()
	anHour, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	for want, ctx := range map[time.Duration]context.Context{time.Hour: anHour, e.opts.requestTimeout(): t.Context()} {
		if _, err := peerapi.NewClient(member.Client().Transport).AskHash(ctx, member.URL, 1, 1); err != nil {
			t.Fatal(err)
		}
		if got := <-timeouts; (got - want).Abs() > time.Minute {
			t.Errorf("the hash may take %v, want %v", got, want)
		}
	}
}

// TestHashEndpoint checks /members/hashkv with the requests and answers of an etcd member.
func TestHashEndpoint(t *testing.T) {
	c := startTrio(t, trioOptions{})
	m := c.leader()
	client := c.client(m)
	for range 4 {
		if _, err := client.Put(testContext(t), "key", "value"); err != nil {
			t.Fatal(err)
		}
	}
	c.compact(3)
	old, err := m.store.HashKV(testContext(t), 4)
	if err != nil {
		t.Fatal(err)
	}
	newest, err := m.store.HashKV(testContext(t), 0)
	if err != nil {
		t.Fatal(err)
	}
	answer := func(h sqlstore.HashResult) string {
		return fmt.Sprintf(`{"header":{"revision":5},"hash":%d,"compact_revision":3,"hash_revision":%d}`, h.Hash, h.HashRevision)
	}
	const nothing = `{"header":{"revision":5},"hash":1084519789,"compact_revision":-1}` // the hash of no writes
	ask := func(method, body, cluster string) (int, string, http.Header) {
		t.Helper()
		r, err := http.NewRequestWithContext(testContext(t), method, m.url()+peerapi.HashKVPath, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		if cluster != "" {
			r.Header.Set("X-Etcd-Cluster-ID", cluster)
		}
		answer, err := m.peers.Do(r, 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		return answer.Status, strings.TrimSpace(string(answer.Body)), answer.Header
	}
	cluster := types.ID(m.self.clusterID).String()
	for _, test := range []struct {
		method, body, cluster string
		status                int
		answer                string
	}{
		{"GET", `{"revision":4}`, cluster, 200, answer(old)},
		{"GET", `{"revision":5}`, "", 200, answer(newest)},
		{"GET", `{}`, cluster, 200, nothing},
		{"GET", `{"revision":2}`, cluster, 400, "mvcc: required revision has been compacted"},
		{"GET", `{"revision":6}`, cluster, 400, "mvcc: required revision is a future revision"},
		{"GET", `{"revision":4}`, "abc", 412, "cluster ID mismatch"},
		{"GET", `revision`, cluster, 400, "error unmarshalling request"},
		{"GET", strings.Repeat(" ", peerapi.MaxHashBytes+1), cluster, 413, "request body too large"},
		{"POST", `{"revision":4}`, cluster, 405, "Method Not Allowed"},
	} {
		status, answer, header := ask(test.method, test.body, test.cluster)
		if status != test.status || answer != test.answer {
			t.Errorf("%s %.20s: %d %q, want %d %q", test.method, test.body, status, answer, test.status, test.answer)
		}
		if status == 200 && (header.Get("X-Etcd-Cluster-ID") != cluster || header.Get("Content-Type") != "application/json") {
			t.Errorf("header %v", header)
		}
	}
}
