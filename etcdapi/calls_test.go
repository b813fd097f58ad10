// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"keelson.io/keelson/raftlog"
)

// stuckLog ignores the end of a proposer's context.
type stuckLog struct {
	*raftlog.Log
	sticks           atomic.Bool
	arrived, release chan struct{}
}

func (l *stuckLog) Propose(_ context.Context, id uint64, data []byte) (any, error) {
	if l.sticks.Load() {
		l.arrived <- struct{}{}
		<-l.release
	}
	return l.Log.Propose(context.Background(), id, data)
}

// Cancelled calls count until they end. They count for their own connection only.
func TestRunningCallsAreBounded(t *testing.T) {
	const limit = 3
	stuck := &stuckLog{arrived: make(chan struct{}), release: make(chan struct{})}
	n := startNodeOver(t, t.TempDir(), Options{maxRunningCalls: limit}, func(l *raftlog.Log) Log {
		stuck.Log = l
		return stuck
	})
	c, ctx := n.client(), testContext(t)
	stuck.sticks.Store(true)
	cancelled, cancel := context.WithCancel(ctx)
	var puts sync.WaitGroup
	for range limit {
		puts.Go(func() {
			if _, err := c.Put(cancelled, "key", "value"); !errors.Is(err, context.Canceled) {
				t.Errorf("a cancelled put: %v", err)
			}
		})
		<-stuck.arrived
	}
	cancel()
	puts.Wait()
	if _, err := c.Put(ctx, "key", "value"); !errors.Is(err, rpctypes.ErrTooManyRequests) {
		t.Errorf("a call beyond the limit: %v, want %v", err, rpctypes.ErrTooManyRequests)
	}
	if refused := testutil.ToFloat64(n.metrics.RefusedCalls); refused != 1 {
		t.Errorf("%v refused calls are counted, want 1", refused)
	}
	if _, err := n.client().Get(ctx, "key"); err != nil {
		t.Errorf("another connection: %v", err)
	}
	stuck.sticks.Store(false)
	close(stuck.release)
	eventually(t, "the connection is served again", func() bool {
		_, err := c.Get(ctx, "key")
		return err == nil
	})
}
