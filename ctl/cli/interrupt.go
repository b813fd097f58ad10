// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"io"
	"sync"
	"syscall"
	"time"
)

// gracePeriod is the time that work has to end by itself after its command was interrupted.
const gracePeriod = 500 * time.Millisecond

// errAbandoned marks the error of work that still runs.
var errAbandoned = errors.New("interrupted")

// Await runs work that may not notice the end of ctx, and returns its error. Soon after ctx ends, it returns even if
// work does not, so that the caller removes its temporary files. The work then goes on until the process ends.
func Await(ctx context.Context, work func() error) error {
	result := make(chan error, 1)
	go func() { result <- work() }()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
	}
	select {
	case err := <-result:
		return err
	case <-time.After(gracePeriod):
		return errAbandoned
	}
}

// ErrNoReader is the cause for the end of a command whose reader has gone.
var ErrNoReader = errors.New("the program that was reading the output has closed the pipe")

// NewPipe returns a standard output for the command of ctx. It calls end if the reader goes, as head(1) does. A reader
// that only stops reading, as a pager does, does not hold up an interrupted command.
func NewPipe(ctx context.Context, out io.Writer, end context.CancelCauseFunc) io.Writer {
	return &pipe{ctx: ctx, out: out, end: end}
}

type pipe struct {
	ctx context.Context
	out io.Writer
	end context.CancelCauseFunc

	mu    sync.Mutex
	piece [64 << 10]byte // an abandoned write must not keep the caller's bytes
	stuck bool           // an abandoned write has piece
}

// Write implements io.Writer.
func (p *pipe) Write(data []byte) (written int, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stuck {
		return 0, errAbandoned
	}
	EraseStatus() // the reader may print to the same terminal
	for written < len(data) {
		piece := p.piece[:copy(p.piece[:], data[written:])]
		err := Await(p.ctx, func() error {
			_, err := p.out.Write(piece)
			return err
		})
		if errors.Is(err, syscall.EPIPE) {
			p.end(ErrNoReader)
		}
		if err != nil {
			p.stuck = errors.Is(err, errAbandoned)
			return written, err
		}
		written += len(piece)
	}
	return written, nil
}
