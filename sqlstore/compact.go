// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"context"
	"crypto/rand"
	"maps"
	"math"
	"math/bits"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.uber.org/zap"

	"keelson.io/keelson/registry"
	"keelson.io/keelson/sqlstore/mvcc"
	"keelson.io/keelson/sqlstore/past"
	"keelson.io/keelson/sqlstore/sqldb"
)

// compactor removes the versions that a compaction has made unreadable, in slices and beside apply. Apply itself sets
// the compacted revision and writes it with the entry. After a crash the finished compaction may be older than that
// revision. The next start then walks the whole index again and removes the rest.
type compactor struct {
	wake   chan struct{} // capacity 1
	cancel context.CancelFunc
	done   chan struct{} // the goroutine has returned

	// hurry: the compaction does not rest, because somebody waits for its end or for its space, or it takes too long.
	hurry  atomic.Bool
	queued atomic.Bool // the next compaction is waiting for the one that runs
	defrag atomic.Bool // a defragmentation is to follow

	written *writtenRows // of the open database

	mu      sync.Mutex
	target  int64        // revision to compact at; -1: no compaction is due
	ordered []compaction // up to target, to be hashed; the newest maxCompactHashes
	waiting []compactionWaiter
}

type compactionWaiter struct {
	revision int64
	done     chan struct{}
}

// applyCompaction makes every revision below rev unreadable. awaited says whether a client waits until the rows are
// deleted.
func (s *Store) applyCompaction(rev int64, awaited bool) (*CompactionResult, error) {
	switch {
	case rev <= s.compactRev:
		return nil, ErrCompacted
	case rev > s.rev:
		return nil, ErrFutureRevision
	}
	s.compactHashes.order(rev)
	one := compaction{after: s.compactRev, at: rev}
	s.compactRev = rev
	s.pins.dropBelow(rev)
	s.batch.Settings = append(s.batch.Settings, sqldb.Setting{Name: sqldb.SettingCompactScheduled, Int: rev})
	done := s.compactor.request(rev, one)
	if awaited || s.alarmed(pb.AlarmType_NOSPACE) {
		s.compactor.hurryUp()
	}
	return &CompactionResult{Done: done}, nil
}

// request requests a compaction at rev, and the hashes of the given compactions. The channel is closed when the
// compaction is done.
func (c *compactor) request(rev int64, hashed ...compaction) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ordered = append(c.ordered, hashed...)
	c.ordered = slices.Delete(c.ordered, 0, max(0, len(c.ordered)-maxCompactHashes))
	c.target = max(c.target, rev)
	c.queued.Store(len(c.waiting) > 0)
	done := make(chan struct{})
	c.waiting = append(c.waiting, compactionWaiter{rev, done})
	select {
	case c.wake <- struct{}{}:
	default: // the goroutine has been woken already
	}
	return done
}

// resumeCompaction continues the compactions of a loaded state.
func (s *Store) resumeCompaction(ctx context.Context, l *loaded) {
	owner := past.Owner{ID: l.state.Settings[sqldb.SettingHistoryOwner].Text}
	if owner.ID == "" {
		owner = past.Owner{ID: rand.Text(), New: true}
	}
	deleting := l.finished
	if d, ok := l.state.Settings[sqldb.SettingCompactDeleting]; ok {
		deleting = max(deleting, d.Int)
	}
	s.past.Continue(ctx, owner, past.Compactions{Scheduled: l.compactRev, Deleting: deleting})
	s.witness(ctx, l)
	if owner.New {
		s.saveOwner(owner.ID)
	}
	s.compactor.resume(l)
}

// saveOwner gives the store an id by which its history knows it. A database that was just created gets the id with its
// first entry: if the start is refused, Close removes the database.
func (s *Store) saveOwner(id string) {
	setting := sqldb.Setting{Name: sqldb.SettingHistoryOwner, Text: id}
	if db := s.db.now(); db.Created() {
		s.batch.Settings = append(s.batch.Settings, setting)
	} else {
		// If this fails, the next write fails, too, and reports the error.
		_ = db.Write(&sqldb.Batch{Settings: []sqldb.Setting{setting}})
	}
}

// resume continues the unfinished compaction of a loaded state, and informs the waiters of finished compactions.
func (c *compactor) resume(l *loaded) {
	c.mu.Lock()
	c.target, c.ordered = -1, nil
	c.mu.Unlock()
	if l.finished < l.compactRev {
		c.request(l.compactRev)
		return
	}
	c.finished(l.compactRev)
}

func newCompactor() compactor { return compactor{wake: make(chan struct{}, 1)} }

// start starts the goroutine that compacts.
func (c *compactor) start(s *Store) {
	ctx, cancel := context.WithCancel(s.ctx)
	c.cancel, c.done = cancel, make(chan struct{})
	if s.opts.NoCompaction {
		s.past.CheckFiles(ctx)
		close(c.done)
		return
	}
	go c.run(ctx, s)
}

// stop ends the goroutine and waits for it. The rest of a compaction can be resumed.
func (c *compactor) stop() {
	c.cancel()
	<-c.done
}

func (c *compactor) run(ctx context.Context, s *Store) {
	defer close(c.done)
	defer s.compactHashes.settle(math.MaxInt64)
	s.past.CheckFiles(ctx)                   // no start should wait for this
	known := &hashedRows{written: c.written} // a restore numbers the rows anew, and starts another goroutine
	for {
		// The upgrade of an old history gives way to compactions, but gets a step after each.
		for more := true; more; {
			more = s.past.Upgrade(ctx) && len(c.wake) == 0
		}
		select {
		case <-ctx.Done():
			return
		case <-c.wake:
		}
		c.mu.Lock()
		rev, ordered := c.target, c.ordered
		c.target, c.ordered = -1, nil
		c.queued.Store(false)
		c.mu.Unlock()
		p := newPace(s.opts.DB.Clock, s.competing)
		s.hashCompactions(ctx, ordered, known, p)
		if rev < 0 || ctx.Err() != nil {
			continue
		}
		if err := s.compact(ctx, rev, p); err != nil {
			if ctx.Err() == nil {
				s.logError("a compaction failed. It will be resumed when this member next starts", err, zap.Int64("compact-revision", rev))
			}
			continue
		}
		c.finished(rev)
		if c.defrag.Swap(false) {
			s.Defragment()
		}
	}
}

// hurryUp hurries the compaction that is requested or runs, if there is one.
func (c *compactor) hurryUp() {
	if c.unfinished() {
		c.hurry.Store(true)
	}
}

// hurries says whether the compaction that runs must neither rest nor wait for new rows.
func (c *compactor) hurries() bool { return c.hurry.Load() || c.queued.Load() }

// competing returns the revision of the newest write for which a compaction rests.
func (s *Store) competing() int64 {
	if s.compactor.hurries() {
		return 0
	}
	return s.Revision()
}

func (c *compactor) finished(rev int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	left := c.waiting[:0]
	for _, w := range c.waiting {
		if w.revision <= rev {
			close(w.done)
		} else {
			left = append(left, w)
		}
	}
	if c.waiting = left; len(left) == 0 {
		c.hurry.Store(false)
	}
}

// unfinished says whether a compaction is requested or runs, or has failed.
func (c *compactor) unfinished() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.waiting) > 0
}

const (
	// removedTogether is the number of versions after which a step of a compaction ends. All versions of a key that are
	// to be removed belong to the same step.
	removedTogether = 1 << 14
	// maxDelete is the time after which the deletion of rows no longer waits for new rows. Beside these, a slow disk
	// might never get to the end.
	maxDelete = 3 * time.Minute
	// deletedRows is the number of rows that the database is told to delete at once, or a few more.
	deletedRows = 1 << 14
)

// rowSet is a set of sequence numbers: bit i of word w stands for the number 64*w + i. A compaction removes most of the
// old rows, and then each takes about half a byte. A row without neighbours in the set takes up to 40 bytes, less than
// its version took in the index.
type rowSet map[int64]uint64

func (s rowSet) add(seq int64) { s[seq>>6] |= 1 << (seq & 63) }

func (s rowSet) has(seq int64) bool { return s[seq>>6]&(1<<(seq&63)) != 0 }

func (s rowSet) len() (n int) {
	for _, word := range s {
		n += bits.OnesCount64(word)
	}
	return n
}

// appendWord appends the numbers of a word to seqs, in their order.
func (s rowSet) appendWord(seqs []int64, word int64) []int64 {
	for left := s[word]; left != 0; left &= left - 1 {
		seqs = append(seqs, word<<6+int64(bits.TrailingZeros64(left)))
	}
	return seqs
}

// obsolete are the oldest versions of a key, which a compaction removes.
type obsolete struct {
	entry    *mvcc.Entry
	versions int
}

// compact walks the whole index once and removes the versions that a compaction at rev removes. Then it deletes their
// rows. The versions of a key are on pages all over the database, and each page is written once for all rows that are
// deleted from it together.
func (s *Store) compact(ctx context.Context, rev int64, p *pace) error {
	start := s.opts.DB.Clock.Now()
	run, err := s.beginHistory(ctx, rev)
	if err != nil {
		return err
	}
	if run != nil {
		run.Date(func(rev int64) int64 {
			time, _ := s.timeOf(ctx, rev) // without it, times are only less exact
			return time
		})
	}
	total, rows, values := 0, rowSet{}, new(sqldb.Arena)
	if err := s.skipOversized(ctx, run, rev, values, p); err != nil {
		return err
	}
	for cursor, more := "", true; more; {
		var step []obsolete
		step, cursor, more = s.findObsolete(cursor, rev)
		// At any time, a reader finds each version in the view or in the history.
		if err := s.keepHistory(ctx, run, step, values, p); err != nil {
			return err
		}
		if err := s.removeObsolete(ctx, step); err != nil {
			return err
		}
		for _, o := range step {
			total += o.versions
			for i := range o.versions {
				rows.add(o.entry.Meta(i).Seq)
			}
		}
		if err := p.rest(ctx); err != nil {
			return err
		}
	}
	if run != nil {
		run.Finish(ctx)
	}
	if err := ctx.Err(); err != nil {
		return err // the history may not know yet that it has the versions
	}
	if err := s.setCompacted(sqldb.SettingCompactDeleting, rev); err != nil {
		return err
	}
	if err := s.deleteRows(ctx, rows); err != nil {
		return err
	}
	if err := s.db.now().TrimBases(ctx, p.rest); err != nil {
		return err
	}
	if err := s.setCompacted(sqldb.SettingCompactFinished, rev); err != nil {
		return err
	}
	s.stats.compacted.Add(int64(total))
	s.opts.Metrics.CompactionTotal.Observe(s.millisSince(start))
	s.opts.Metrics.LastCompaction.Set(float64(s.opts.DB.Clock.Now().Unix()))
	s.log.Info("finished scheduled compaction", zap.Int64("compact-revision", rev),
		zap.Duration("took", s.opts.DB.Clock.Now().Sub(start)), zap.Int("number-of-keys-compacted", total))
	return nil
}

// setCompacted writes how far a compaction has come.
func (s *Store) setCompacted(setting string, rev int64) error {
	return s.db.now().Write(&sqldb.Batch{Settings: []sqldb.Setting{{Name: setting, Int: rev}}})
}

// deleteRows deletes rows from SQLite, in the order of the file. Unless it is in a hurry, the database deletes them at
// the pace at which it adds new ones.
func (s *Store) deleteRows(ctx context.Context, rows rowSet) error {
	// The writes that replaced these rows must be in SQLite. After a crash they would be applied again, and need the
	// rows. SettingCompactDeleting must be there, too.
	if err := s.db.now().Flush(ctx); err != nil {
		return err
	}
	if err := s.db.now().EndSweep(ctx); err != nil {
		return err
	}
	start := s.opts.DB.Clock.Now()
	words := slices.Sorted(maps.Keys(rows))
	var seqs []int64
	for i, word := range words {
		if seqs = rows.appendWord(seqs, word); len(seqs) < deletedRows && i+1 < len(words) {
			continue
		}
		if err := s.db.now().Delete(ctx, seqs); err != nil {
			return err
		}
		seqs = nil // the database keeps them
		if s.opts.DB.Clock.Now().Sub(start) > maxDelete {
			s.compactor.hurry.Store(true)
		}
	}
	return nil
}

func (s *Store) millisSince(start time.Time) float64 {
	return float64(s.opts.DB.Clock.Now().Sub(start)) / float64(time.Millisecond)
}

// findObsolete looks through up to Options.CompactionBatch keys from cursor on, or fewer with many obsolete versions.
// It returns these versions and the next cursor.
func (s *Store) findObsolete(cursor string, rev int64) (step []obsolete, next string, more bool) {
	s.mu.Lock() // waits until the batch that ordered the compaction is published
	view := s.view.Load()
	s.mu.Unlock()
	visited, versions := 0, 0
	view.Tree.Scan(cursor, "", func(e *mvcc.Entry) bool {
		if visited == s.opts.CompactionBatch || versions >= removedTogether {
			next, more = strings.Clone(e.Key), true
			return false
		}
		visited++
		if n := e.Obsolete(rev); n > 0 {
			step = append(step, obsolete{e.Clone(), n})
			versions += n
		}
		return true
	})
	return step, next, more
}

// removeObsolete removes versions from the index and publishes the result. Errors: ctx's.
func (s *Store) removeObsolete(ctx context.Context, step []obsolete) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := ctx.Err(); err != nil {
		return err
	}
	start := s.opts.DB.Clock.Now()
	defer func() { s.opts.Metrics.CompactionPause.Observe(s.millisSince(start)) }()
	for _, o := range step {
		e, _ := s.tree.Get(o.entry.Key) // may have newer versions by now
		var bytes int64
		for i := range o.versions {
			m := e.Meta(i)
			bytes += int64(m.Size) + tombstoneBytes(e.Key, m)
		}
		if bytes > 0 { // a revision mark has no size
			size := int64(e.Last().Size)
			s.report(registry.Change{Op: registry.OpCompact, Key: e.Key, OldSize: size, NewSize: size, History: -bytes})
		}
		s.stats.replaced.Add(int64(-o.versions))
		if left := e.Without(o.versions); left != nil {
			s.tree.Set(left)
		} else {
			s.tree.Delete(e.Key)
			s.stats.replaced.Add(1) // the key's last write had replaced others, but was not replaced
		}
	}
	if len(step) > 0 {
		s.publish()
	}
	return nil
}
