// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/etcdapi/quota"
	"keelson.io/keelson/raftlog"
)

// turnedLog is a log that calls functions of the test before and after a proposal.
type turnedLog struct {
	*raftlog.Log
	before   atomic.Pointer[func()] // is called once
	forget   atomic.Bool            // proposals are made, and their proposer gives up
	together atomic.Pointer[func(all []raftlog.Proposal) ([]raftlog.Outcome, error)]
}

func (l *turnedLog) Propose(ctx context.Context, id uint64, data []byte) (any, error) {
	if before := l.before.Swap(nil); before != nil {
		(*before)()
	}
	outcome, err := l.Log.Propose(ctx, id, data)
	if l.forget.Load() {
		return nil, context.DeadlineExceeded
	}
	return outcome, err
}

func (l *turnedLog) ProposeTogether(ctx context.Context, all ...raftlog.Proposal) ([]raftlog.Outcome, error) {
	if turn := l.together.Load(); turn != nil {
		return (*turn)(all)
	}
	return l.Log.ProposeTogether(ctx, all...)
}

func startTurned(t *testing.T) (*node, *turnedLog) {
	t.Helper()
	turned := &turnedLog{}
	n := startNodeOver(t, t.TempDir(), Options{QuotaBackendBytes: 256 << 10}, func(l *raftlog.Log) Log {
		turned.Log = l
		return turned
	})
	return n, turned
}

// An alarm is disarmed later even if its proposer gave up before it was applied.
func TestAlarmOfWhoGaveUp(t *testing.T) {
	n, turned := startTurned(t)
	c, ctx := n.client(), testContext(t)
	nearlyAll := strings.Repeat("x", 250<<10)
	if _, err := c.Put(ctx, "fill/0", nearlyAll); err != nil {
		t.Fatal(err)
	}
	if _, err := n.store.Persist(ctx); err != nil {
		t.Fatal(err)
	}
	n.quota.Refresh() // the figure of a moment ago counts otherwise
	turned.forget.Store(true)
	if _, err := c.Put(ctx, "fill/1", nearlyAll); !errors.Is(err, rpctypes.ErrNoSpace) {
		t.Errorf("a full store says %v", err)
	}
	turned.forget.Store(false)
	if !raised(ctx, t, c) {
		t.Fatal("no alarm")
	}
	empty(ctx, t, c)
	eventually(t, "the alarm is disarmed", func() bool { return !raised(ctx, t, c) })
}

// A vital write disarms this member's alarm and raises it again. If the member checks the alarms in between, it must
// still disarm that alarm later.
func TestWithdrawalDuringVitalWrite(t *testing.T) {
	n, turned := startTurned(t)
	c, ctx := n.client(), testContext(t)
	if _, err := c.Put(ctx, nodeLease, "before"); err != nil {
		t.Fatal(err)
	}
	fill(ctx, t, c)
	between := func(all []raftlog.Proposal) ([]raftlog.Outcome, error) {
		first, err := turned.Log.ProposeTogether(ctx, all[:1]...)
		if err != nil {
			return nil, err
		}
		<-time.After(5 * quota.HealInterval / 2)
		rest, err := turned.Log.ProposeTogether(ctx, all[1:]...)
		return append(first, rest...), err
	}
	turned.together.Store(&between)
	if resp, err := update(ctx, c, nodeLease, "full"); err != nil || !resp.Succeeded {
		t.Fatalf("a vital write: %v, %v", resp, err)
	}
	turned.together.Store(nil)
	if !raised(ctx, t, c) {
		t.Fatal("a vital write has disarmed the alarm")
	}
	empty(ctx, t, c)
	eventually(t, "the alarm is disarmed", func() bool { return !raised(ctx, t, c) })
}

// An alarm that a client disarms during a vital write stays disarmed.
func TestDisarmDuringVitalWrite(t *testing.T) {
	n, turned := startTurned(t)
	c, ctx := n.client(), testContext(t)
	if _, err := c.Put(ctx, nodeLease, "before"); err != nil {
		t.Fatal(err)
	}
	const stranger = 123 // a member that is gone
	alarm := &pb.AlarmRequest{MemberID: stranger, Action: pb.AlarmRequest_ACTIVATE, Alarm: pb.AlarmType_NOSPACE}
	if _, err := pb.NewMaintenanceClient(c.ActiveConnection()).Alarm(ctx, alarm); err != nil {
		t.Fatal(err)
	}
	disarmed := func(all []raftlog.Proposal) ([]raftlog.Outcome, error) {
		if _, err := c.AlarmDisarm(ctx, &clientv3.AlarmMember{MemberID: stranger, Alarm: pb.AlarmType_NOSPACE}); err != nil {
			t.Error(err)
		}
		return turned.Log.ProposeTogether(ctx, all...)
	}
	turned.together.Store(&disarmed)
	if resp, err := update(ctx, c, nodeLease, "full"); err != nil || !resp.Succeeded {
		t.Fatalf("a vital write: %v, %v", resp, err)
	}
	if raised(ctx, t, c) {
		t.Error("a vital write has raised an alarm again that was disarmed")
	}
}

// An alarm that this member raised before its restart counts as its own even if only the log has it.
func TestAlarmInTheLog(t *testing.T) {
	dir := t.TempDir()
	n := startNode(t, dir, Options{QuotaBackendBytes: 256 << 10})
	fill(testContext(t), t, n.client())
	n.close()
	files, err := filepath.Glob(filepath.Join(dir, "keelson.db*"))
	if err != nil || len(files) == 0 {
		t.Fatalf("%v, %v", files, err)
	}
	for _, file := range files {
		if err := os.RemoveAll(file); err != nil {
			t.Fatal(err)
		}
	}
	n = startNode(t, dir, Options{QuotaBackendBytes: 256 << 10})
	c, ctx := n.client(), testContext(t)
	if !raised(ctx, t, c) {
		t.Error("no alarm after a restart")
	}
	empty(ctx, t, c)
	eventually(t, "the alarm is disarmed", func() bool { return !raised(ctx, t, c) })
}
