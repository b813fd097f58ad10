// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package restore

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/backup/walarchive"
)

// budget bounds what the notes read of the WAL archive after the restored point. The cluster is down meanwhile.
type budget struct {
	files int
	bytes int64
	time  time.Duration
}

// notesBudget has the files of three weeks if they were merged, and of 80 minutes in a locked bucket.
var notesBudget = budget{files: 1000, bytes: 256 << 20, time: 30 * time.Second}

// lastEntry returns the entry with which the budget is used up, if the files have more after an index.
func (b budget) lastEntry(files walarchive.Files, index uint64) uint64 {
	for _, f := range files {
		if f.Last() <= index {
			continue
		}
		if b.files <= 0 || b.bytes <= 0 {
			return index
		}
		index = f.Last()
		b.files--
		b.bytes -= f.Size
	}
	return math.MaxUint64
}

// readLater adds what became of the objects after a position.
func (n *Notes) readLater(ctx context.Context, p *catalog.Plan, at Position, limit budget) {
	if n.later == nil {
		return
	}
	if err := n.later.read(ctx, p, at, limit); err != nil {
		n.Incomplete = err.Error()
	}
	n.Changed = append(n.Changed, n.later.changes()...)
}

// read adds the entries after a position. The error says why some may be missing.
func (w *laterWrites) read(ctx context.Context, p *catalog.Plan, at Position, limit budget) error {
	own := p.Catalog.Timeline(p.Timeline)
	if own == nil || len(own.Files) == 0 {
		return errors.New("no WAL archive of this store was read")
	}
	reading, cancel := context.WithTimeout(ctx, limit.time)
	defer cancel()
	last := limit.lastEntry(own.Files, at.Index)
	reader := walarchive.Reader{Log: p.Catalog.Log, At: at.Position}
	reader.Entry = func(e *raftpb.Entry, _ *walarchive.File) error {
		if e.GetIndex() > last {
			return errEnough
		}
		w.add(e)
		return nil
	}
	err := reader.Read(reading)
	cutShort := fmt.Sprintf("the WAL archive was read only up to entry:%d of %d", reader.At.Index, own.End().Index)
	switch {
	case err == nil && p.GoesOnBeyond(reader.At.Index):
		return errors.New("the backup location has later backups, but they are in another timeline or after a gap in the WAL archive")
	case err == nil:
		return nil
	case errors.Is(err, errEnough):
		return fmt.Errorf("%s, to keep the restore short", cutShort)
	case ctx.Err() != nil:
		return fmt.Errorf("%s, because the command was interrupted", cutShort)
	case reading.Err() != nil:
		return fmt.Errorf("%s, because the time limit of %s was reached", cutShort, limit.time)
	}
	return err
}
