// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package server

import (
	"sync"
	"time"

	"github.com/jonboulle/clockwork"
	"go.uber.org/zap"
	"go.uber.org/zap/buffer"
	"go.uber.org/zap/zapcore"
)

const (
	// maxQueuedBytes bounds the lines that wait.
	maxQueuedBytes = 1 << 20
	// lineWait is how long a caller waits for a line that is the only one in the queue.
	lineWait = 5 * time.Millisecond
	// endWait is how long a process that ends waits for its last lines.
	endWait = 5 * time.Second
)

// logQueueOptions of a core. All are needed.
type logQueueOptions struct {
	Clock   clockwork.Clock
	Level   zapcore.LevelEnabler
	Encoder zapcore.Encoder
	// Write writes one line. It may block, and can't report an error.
	Write func(entry zapcore.Entry, line []byte)
	// Dropped is called for each line that is lost.
	Dropped func()
}

// newLogQueue returns a core whose calls do not block for long.
func newLogQueue(o logQueueOptions) zapcore.Core {
	return queuedCore{o.Level, o.Encoder, &logQueue{logQueueOptions: o}}
}

// queuedCore encodes in the caller's goroutine, because fields may change after the call.
type queuedCore struct {
	zapcore.LevelEnabler
	encoder zapcore.Encoder
	queue   *logQueue
}

// With implements zapcore.Core.
func (c queuedCore) With(fields []zapcore.Field) zapcore.Core {
	c.encoder = c.encoder.Clone()
	for _, f := range fields {
		f.AddTo(c.encoder)
	}
	return c
}

// Check implements zapcore.Core.
func (c queuedCore) Check(entry zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if c.Enabled(entry.Level) {
		return checked.AddCore(entry, c)
	}
	return checked
}

// Write implements zapcore.Core.
func (c queuedCore) Write(entry zapcore.Entry, fields []zapcore.Field) error {
	text, err := c.encoder.EncodeEntry(entry, fields)
	if err != nil {
		return err
	}
	fatal := entry.Level > zapcore.ErrorLevel
	alone := c.queue.add(logLine{entry, text})
	if fatal {
		c.queue.await(endWait)
	} else if alone {
		c.queue.await(lineWait)
	}
	return nil
}

// Sync implements zapcore.Core.
func (c queuedCore) Sync() error {
	c.queue.await(endWait)
	return nil
}

type logLine struct {
	entry zapcore.Entry
	text  *buffer.Buffer
}

// logQueue has the lines that wait.
type logQueue struct {
	logQueueOptions

	mu      sync.Mutex
	lines   []logLine
	bytes   int
	dropped int           // and not reported yet
	drained chan struct{} // closed when all lines are written; nil while no goroutine writes
}

// hasRoom keeps room for errors, because the last one says why the process has ended. Holds mu.
func (q *logQueue) hasRoom(level zapcore.Level) bool {
	switch {
	case level > zapcore.ErrorLevel:
		return true
	case level == zapcore.ErrorLevel:
		return q.bytes < 2*maxQueuedBytes
	}
	return q.bytes < maxQueuedBytes
}

// add queues or drops a line. It returns true if no other line waits.
func (q *logQueue) add(l logLine) (alone bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.hasRoom(l.entry.Level) {
		l.text.Free()
		q.dropped++
		q.Dropped()
		return false
	}
	q.lines = append(q.lines, l)
	q.bytes += l.text.Cap()
	if q.drained != nil {
		return false
	}
	q.drained = make(chan struct{})
	go q.drain()
	return true
}

// drain writes lines until none is left.
func (q *logQueue) drain() {
	for {
		lines, dropped := q.take()
		if len(lines) == 0 {
			return
		}
		for _, l := range lines {
			q.Write(l.entry, l.text.Bytes())
			l.text.Free()
		}
		if dropped > 0 {
			q.reportDropped(dropped)
		}
	}
}

// take empties the queue. If it is empty already, the caller must end.
func (q *logQueue) take() (lines []logLine, dropped int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	lines = q.lines
	dropped = q.dropped
	q.lines = nil
	q.bytes = 0
	q.dropped = 0
	if len(lines) == 0 {
		close(q.drained)
		q.drained = nil
	}
	return lines, dropped
}

// reportDropped writes a line in the place of those that were dropped.
func (q *logQueue) reportDropped(dropped int) {
	entry := zapcore.Entry{Level: zapcore.WarnLevel, Time: q.Clock.Now(), Message: "lines were dropped from the server log because they " +
		"could not be written fast enough; check the process that reads it"}
	if text, err := q.Encoder.EncodeEntry(entry, []zapcore.Field{zap.Int("lines", dropped)}); err == nil {
		q.Write(entry, text.Bytes())
		text.Free()
	}
}

// await waits until all lines are written, or a time is over.
func (q *logQueue) await(limit time.Duration) {
	q.mu.Lock()
	drained := q.drained
	q.mu.Unlock()
	if drained == nil {
		return
	}
	select {
	case <-drained:
	case <-q.Clock.After(limit):
	}
}
