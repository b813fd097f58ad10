// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"sync/atomic"
	"testing"

	"keelson.io/keelson/raftlog"
)

// deposableLog is the log of a leader whose own proposals get no answer. It has no leader once deposed is closed.
type deposableLog struct {
	*raftlog.Log
	deposed chan struct{}
	waiting atomic.Int32 // proposals
}

func (l *deposableLog) ProposeInTerm(ctx context.Context, _, _ uint64, _ []byte) (any, error) {
	l.waiting.Add(1)
	defer l.waiting.Add(-1)
	<-ctx.Done()
	return nil, ctx.Err()
}

func (l *deposableLog) Leader() uint64 {
	select {
	case <-l.deposed:
		return 0
	default:
		return l.Log.Leader()
	}
}

func (l *deposableLog) LeaderChanged() <-chan struct{} {
	select {
	case <-l.deposed:
		return nil
	default:
		return l.deposed
	}
}

// TestLessorFollowsLeaderWhileVersionIsProposed holds back the first proposal of a new leader, which is the cluster's
// version. The lessor is promoted and demoted meanwhile.
func TestLessorFollowsLeaderWhileVersionIsProposed(t *testing.T) {
	log := &deposableLog{deposed: make(chan struct{})}
	n := startNodeOver(t, t.TempDir(), Options{}, func(l *raftlog.Log) Log {
		eventually(t, "the member leads", func() bool { return l.Leader() != 0 })
		log.Log = l
		return log
	})
	proposing := func() bool { return log.waiting.Load() == 1 && n.store.ClusterVersion() == "" }
	eventually(t, "the lessor is promoted while the version is proposed", func() bool {
		return proposing() && n.lessor.Primary()
	})
	close(log.deposed)
	eventually(t, "the lessor is demoted while the version is proposed", func() bool {
		return proposing() && !n.lessor.Primary()
	})
}
