// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshots

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const rootPassword = "a password of the test"

// rootClient returns a client of members that may have authentication enabled.
func rootClient(t *testing.T, endpoints ...string) *clientv3.Client {
	t.Helper()
	c, err := clientv3.New(clientv3.Config{
		Endpoints: endpoints, Username: "root", Password: rootPassword, DialTimeout: time.Minute, Logger: zap.NewNop(),
	})
	must(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// enableAuth adds the user of rootClient, and enables authentication.
func enableAuth(t *testing.T, c *clientv3.Client) {
	t.Helper()
	_, err := c.UserAdd(t.Context(), "root", rootPassword)
	must(t, err)
	_, err = c.UserGrantRole(t.Context(), "root", "root")
	must(t, err)
	_, err = c.AuthEnable(t.Context())
	must(t, err)
}

// acknowledged is a write whose answer has arrived.
type acknowledged struct {
	at       time.Time
	revision int64
	user     string           // that it has added
	lease    clientv3.LeaseID // that it has granted, and that does not expire during the test
}

// liveHash is the answer of the live cluster to HashKV.
type liveHash struct {
	at                  time.Time
	revision, compacted int64
	hash                uint32
}

// workload writes to a cluster whose members may be killed. A request that fails is not repeated.
type workload struct {
	client *clientv3.Client
	// stop returns when the requests have ended. The fields below may be read then.
	stop func()

	mu     sync.Mutex
	writes []acknowledged
	hashes []liveHash
}

// startWorkload begins about rate requests a second.
func startWorkload(t *testing.T, client *clientv3.Client, rate int) *workload {
	const writers = 4
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	w := &workload{client: client, stop: func() { cancel(); running.Wait() }}
	t.Cleanup(w.stop)
	repeat := func(period time.Duration, step func(ctx context.Context, n int)) {
		tick := time.NewTicker(period)
		defer tick.Stop()
		for n := 0; ctx.Err() == nil; n++ {
			request, done := context.WithTimeout(ctx, 2*time.Second)
			step(request, n)
			done()
			select {
			case <-tick.C:
			case <-ctx.Done():
			}
		}
	}
	for i := range writers {
		random := rand.New(rand.NewPCG(uint64(i), 1))
		running.Go(func() {
			repeat(writers*time.Second/time.Duration(rate), func(ctx context.Context, _ int) { w.write(ctx, random) })
		})
	}
	running.Go(func() { repeat(200*time.Millisecond, w.hashAndCompact) })
	return w
}

// write makes one request of a random kind.
func (w *workload) write(ctx context.Context, random *rand.Rand) {
	key := fmt.Sprintf("/registry/configmaps/default/c%03d", random.IntN(500))
	value := strings.Repeat(fmt.Sprintf("%x", random.Uint64()), 1+random.IntN(50))
	var done acknowledged
	var op clientv3.Op
	switch kind := random.IntN(100); {
	case kind < 1:
		done.user = fmt.Sprintf("user-%x", random.Uint64())
		if _, err := w.client.UserAdd(ctx, done.user, value[:1]); err != nil {
			return
		}
		op = clientv3.OpPut(key, value)
	case kind < 6:
		ttl := int64(2) // it expires, and takes its key along
		if kind < 2 {
			ttl = 1_000_000
		}
		lease, err := w.client.Grant(ctx, ttl)
		if err != nil {
			return
		}
		if ttl > 2 {
			done.lease = lease.ID
		}
		op = clientv3.OpPut(key, value, clientv3.WithLease(lease.ID))
	case kind < 15:
		op = clientv3.OpDelete(key)
	case kind < 16:
		op = clientv3.OpDelete(key[:len(key)-1], clientv3.WithPrefix())
	case kind < 50:
		op = clientv3.OpTxn([]clientv3.Cmp{clientv3.Compare(clientv3.Version(key), "<", 3)},
			[]clientv3.Op{clientv3.OpPut(key, value), clientv3.OpPut(key+"-twin", value)},
			[]clientv3.Op{clientv3.OpDelete(key), clientv3.OpGet(key + "-twin")})
	default:
		op = clientv3.OpPut(key, value)
	}
	answer, err := w.client.Do(ctx, op)
	switch {
	case err != nil:
		return
	case op.IsPut():
		done.revision = answer.Put().Header.Revision
	case op.IsDelete():
		done.revision = answer.Del().Header.Revision
	default:
		done.revision = answer.Txn().Header.Revision
	}
	done.at = time.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.writes = append(w.writes, done)
}

// hashAndCompact notes the hash of a new revision, and sometimes compacts first. A revision is thus hashed with all
// compactions that precede the next revision.
func (w *workload) hashAndCompact(ctx context.Context, n int) {
	put, err := w.client.Put(ctx, "/tick", "")
	if err != nil {
		return
	}
	if n%10 == 9 {
		if _, err := w.client.Compact(ctx, put.Header.Revision-20); err != nil {
			return
		}
		if put, err = w.client.Put(ctx, "/tick", ""); err != nil {
			return
		}
	}
	endpoints := w.client.Endpoints()
	hash, err := w.client.HashKV(ctx, endpoints[n%len(endpoints)], put.Header.Revision)
	if err == nil {
		w.hashes = append(w.hashes, liveHash{time.Now(), put.Header.Revision, hash.CompactRevision, hash.Hash})
	}
}

// newest returns the revision of the write that was acknowledged last.
func (w *workload) newest() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.writes) == 0 {
		return 0
	}
	return w.writes[len(w.writes)-1].revision
}

// checkHolds checks that a member, which was made from the state at a revision, has all that was acknowledged before a
// time, and that it continues above every revision that a client has seen.
func (w *workload) checkHolds(t *testing.T, c *clientv3.Client, revision int64, before time.Time) {
	t.Helper()
	users, err := c.UserList(t.Context())
	must(t, err)
	leases, err := c.Leases(t.Context())
	must(t, err)
	has := map[any]bool{"": true, clientv3.NoLease: true}
	for _, name := range users.Users {
		has[name] = true
	}
	for _, lease := range leases.Leases {
		has[lease.ID] = true
	}
	put, err := c.Put(t.Context(), "/after", "")
	must(t, err)
	lost := time.Duration(0)
	for _, write := range w.writes {
		if write.revision >= put.Header.Revision {
			t.Fatalf("the member continues at revision %d, and a client has seen %d", put.Header.Revision, write.revision)
		}
		if write.revision > revision {
			lost = max(lost, w.writes[len(w.writes)-1].at.Sub(write.at))
		}
		restored := write.revision <= revision && has[write.user] && has[write.lease]
		if write.at.Before(before) && !restored {
			t.Fatalf("the state of revision %d lacks %+v, which was acknowledged %s before the limit", revision, write, before.Sub(write.at))
		}
	}
	t.Logf("%d writes were acknowledged; those of the last %s are lost", len(w.writes), lost.Round(time.Millisecond))
}
