// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dustin/go-humanize"
)

const (
	// statusInterval is the time between two updates of a Status.
	statusInterval = 200 * time.Millisecond
	// statusPause is how long a Status may be without a task before the next task counts as new work.
	statusPause = 2 * time.Second
	// eraseLine clears the cursor's line, and goes to its beginning.
	eraseLine = "\r\x1b[K"
)

// Status is a line on a terminal that shows that a command is still working. It is for work of an unknown size, which
// may consist of many short tasks. The line appears when the terminal has been silent for a second, and any other
// output erases it. A pipe or a log gets no such line.
type Status struct {
	tty         *os.File // nil: no line
	title, unit string
	count       atomic.Int64

	// screen.mu guards the rest.
	tasks        int
	began, ended time.Time
	timer        *time.Timer // nil while the line is not updated
}

// screen is the terminal of the process, which all output shares.
var screen struct {
	mu      sync.Mutex
	status  *os.File // that has the line of a Status, or nil
	written time.Time
}

// EraseStatus makes room for other output, or for the shell's prompt.
func EraseStatus() {
	screen.mu.Lock()
	defer screen.mu.Unlock()
	eraseStatus()
	screen.written = time.Now()
}

// eraseStatus needs screen.mu.
func eraseStatus() {
	if screen.status != nil {
		_, _ = screen.status.WriteString(eraseLine) // a command does not fail because nobody reads this
		screen.status = nil
	}
}

// NewStatus returns a Status without a task. unit names what Add counts.
func (a *Env) NewStatus(title, unit string) *Status {
	return &Status{tty: Terminal(a.Err), title: title, unit: unit}
}

// Add counts what is done.
func (s *Status) Add(n int64) { s.count.Add(n) }

// Show begins a task, and returns the function that ends it.
func (s *Status) Show() (done func()) {
	if s.tty == nil {
		return func() {}
	}
	screen.mu.Lock()
	defer screen.mu.Unlock()
	if s.tasks == 0 && time.Since(s.ended) > statusPause {
		s.began = time.Now()
		s.count.Store(0)
	}
	s.tasks++
	if s.timer == nil {
		s.timer = time.AfterFunc(statusInterval, s.update)
	}
	return s.endTask
}

// endTask leaves the line until the next update, so that it does not flicker between two tasks.
func (s *Status) endTask() {
	screen.mu.Lock()
	defer screen.mu.Unlock()
	s.tasks--
	s.ended = time.Now()
}

func (s *Status) update() {
	screen.mu.Lock()
	defer screen.mu.Unlock()
	if s.tasks == 0 {
		eraseStatus()
		s.timer = nil
		return
	}
	s.timer.Reset(statusInterval)
	if time.Since(s.began) < barDelay || time.Since(screen.written) < barDelay {
		return
	}
	line := fmt.Sprintf("%s: %s %s, %v", s.title, humanize.Comma(s.count.Load()), s.unit, time.Since(s.began).Truncate(time.Second))
	_, _ = s.tty.WriteString(eraseLine + line + "\r")
	screen.status = s.tty
}
