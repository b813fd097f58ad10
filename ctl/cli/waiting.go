// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"io"
	"sync"
	"time"
)

// waitingInterval is short, because several waits may follow each other before a command prints anything else.
const waitingInterval = 400 * time.Millisecond

// Waiting shows on a terminal what the command is waiting for, until done is called. It writes nothing to a pipe.
func (a *Env) Waiting(what string) (done func()) {
	terminal := Terminal(a.Err)
	if terminal == nil {
		return func() {}
	}
	return showWaiting(terminal, what)
}

func showWaiting(terminal io.Writer, what string) (done func()) {
	start := time.Now()
	stop := make(chan struct{})
	var drawing sync.WaitGroup
	drawing.Go(func() {
		ticks := time.Tick(waitingInterval)
		erase := ""
		for {
			select {
			case <-ticks:
				// The cursor returns to the first column, so that a warning replaces the line.
				_, _ = fmt.Fprintf(terminal, "%swaiting for %s (%.1fs)\r", clearLine, what, time.Since(start).Seconds())
				erase = clearLine
			case <-stop:
				_, _ = io.WriteString(terminal, erase)
				return
			}
		}
	})
	return func() {
		close(stop)
		drawing.Wait()
	}
}
