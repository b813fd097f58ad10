// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package peer

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/snap"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"keelson.io/keelson/raftlog"
)

// SnapshotPath returns the file that receives the content of the snapshot with an index. etcd uses the same name.
func SnapshotPath(dir string, index uint64) string {
	return filepath.Join(dir, fmt.Sprintf("%016x.snap.db", index))
}

// Leftovers of a run that ended while receiving: rafthttp's temporary files, and content that no log refers to, with
// the files beside it. Content that a log refers to has been moved into place before.
var leftovers = []string{"tmp*", "*.snap.db*"}

func removeLeftovers(dir string) error {
	for _, pattern := range leftovers {
		found, err := filepath.Glob(filepath.Join(dir, pattern))
		if err != nil {
			return fmt.Errorf("peer: %w", err)
		}
		for _, path := range found {
			if err := os.Remove(path); err != nil {
				return fmt.Errorf("peer: remove an unused snapshot: %w", err)
			}
		}
	}
	return nil
}

// SendSnapshot implements raftlog.Transport.
func (t *Transport) SendSnapshot(m *raftpb.Message, s *raftlog.StateSnapshot) {
	body := &content{ReadCloser: s.Body, size: s.Size}
	message := snap.NewMessage(m, body, s.Size)
	// The message's own wrapper counts bytes without a lock. If a receiver answers before it has read everything, the
	// body is closed during a read.
	message.ReadCloser = body
	go t.follow(message, body)
	begin := t.ask
	if s.Portable {
		begin = t.send
	}
	if !begin(message) {
		message.CloseWithError(errNotConnected)
	}
}

// ask starts a goroutine that asks the receiver for its kind and then sends the snapshot. It returns false if the
// receiver is not connected.
func (t *Transport) ask(message *snap.Message) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.state.Load() != running || t.links.Load().Get(types.ID(message.GetTo())) == nil {
		return false
	}
	t.sends.Go(func() { t.sendIfTaken(message) })
	return true
}

func (t *Transport) sendIfTaken(message *snap.Message) {
	to := message.GetTo()
	if err := t.mayTakeSnapshot(to); err != nil {
		t.opts.Logger.Error("cannot send a snapshot to another member, because that member may be unable to read its format",
			zap.Stringer("remote-peer-id", types.ID(to)), zap.Error(err))
		message.CloseWithError(err)
		return
	}
	if !t.send(message) {
		message.CloseWithError(errNotConnected)
	}
}

// send sends a snapshot. It returns false if the receiver is not connected.
func (t *Transport) send(message *snap.Message) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.state.Load() != running || t.links.Load().Get(types.ID(message.GetTo())) == nil {
		return false
	}
	t.links.Load().SendSnapshot(message)
	return true
}

var errNotConnected = errors.New("peer: the receiver of a snapshot is not connected")

// answerStalls returns the number of stallTimeouts that a receiver may take to answer a complete snapshot. The receiver
// syncs and reads all of it, and can't report its progress. The number allows for 1 MB/s.
func answerStalls(size int64) int {
	const atLeast, bytesPerStall = 10, 30_000_000
	return atLeast + int(size/bytesPerStall)
}

// follow reports the outcome of a snapshot exactly once: when the message is closed, with success or without, or when
// the receiver stalls. rafthttp can't be made to end a stalled transfer. Its own report comes too late and might be
// taken for the end of the next transfer to the same member: see snapshotless.
func (t *Transport) follow(message *snap.Message, body *content) {
	ticker := t.opts.Clock.NewTicker(t.opts.stallTimeout)
	defer ticker.Stop()
	status := raft.SnapshotFailure
	for before, silent := int64(-1), 0; silent < answerStalls(body.size) && (silent == 0 || body.ended.Load()); {
		select {
		case sent := <-message.CloseNotify():
			if sent {
				status = raft.SnapshotFinish
			}
			t.receiver.ReportSnapshot(message.GetTo(), status)
			return
		case <-ticker.Chan():
		}
		now := body.reads.Load()
		if silent++; now != before {
			before, silent = now, 0
		}
	}
	sent := body.ended.Load()
	err := body.Close()
	t.opts.Logger.Warn("a snapshot transfer was ended, because the receiving member has stalled",
		zap.Stringer("remote-peer-id", types.ID(message.GetTo())),
		zap.Bool("all-sent", sent), zap.Error(err))
	t.receiver.ReportSnapshot(message.GetTo(), status)
}

// snapshotless drops rafthttp's reports of snapshots, which do not identify the transfer.
type snapshotless struct{ *receiver }

// ReportSnapshot implements rafthttp.Raft.
func (snapshotless) ReportSnapshot(uint64, raft.SnapshotStatus) {}

// content is the body of a snapshot. Reading fails if its length differs from the announced size. It may be closed
// during a read.
type content struct {
	io.ReadCloser
	size  int64
	given atomic.Int64 // bytes
	reads atomic.Int64
	once  sync.Once
	ended atomic.Bool // it was closed
}

// Read implements io.Reader.
func (c *content) Read(p []byte) (int, error) {
	c.reads.Add(1)
	n, err := c.ReadCloser.Read(p)
	given := c.given.Add(int64(n))
	if given > c.size || errors.Is(err, io.EOF) && given < c.size {
		return n, fmt.Errorf("peer: a snapshot's content of %d bytes should have %d", given, c.size)
	}
	return n, err
}

// Close implements io.Closer. Only the first call returns an error.
func (c *content) Close() (err error) {
	c.once.Do(func() {
		c.ended.Store(true)
		err = c.ReadCloser.Close()
	})
	return err
}
