// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dustin/go-humanize"
)

const (
	// statusInterval is the time between two updates of the line.
	statusInterval = 200 * time.Millisecond
	// statusPause is how long there may be no task before the next task counts as new work.
	statusPause = 2 * time.Second
	// eraseLine clears the cursor's line, and goes to its beginning.
	eraseLine = "\r" + clearLine
)

// Status is a kind of work whose size is not known, and which may consist of many short tasks. One line on a terminal
// shows the newest task. The line appears when the terminal has been silent for a second, and any other output erases
// it. A pipe or a log gets no such line.
type Status struct {
	tty         *os.File // nil: no line
	title, unit string
	count       atomic.Int64
}

// statusLine is shared by all tasks and all output, because a process has one terminal.
var statusLine struct {
	mu    sync.Mutex
	tasks []*Status
	// began is when the work began, ended when its last task did, and written when other output was last written.
	began, ended, written time.Time
	timer                 *time.Timer // nil while the line is not updated
	shownOn               *os.File    // nil while there is no line
}

// NewStatus returns a Status without a task. unit names what Add counts, and is empty if nothing is counted.
func (a *Env) NewStatus(title, unit string) *Status {
	return &Status{tty: Terminal(a.Err), title: title, unit: unit}
}

// Waiting shows what the command is waiting for, until done is called.
func (a *Env) Waiting(what string) (done func()) { return a.NewStatus("waiting for "+what, "").Show() }

// Add raises the count that the line shows.
func (s *Status) Add(n int64) { s.count.Add(n) }

// Show begins a task, and returns the function that ends it. That function may be called again.
func (s *Status) Show() (done func()) {
	if s.tty == nil {
		return func() {}
	}
	statusLine.mu.Lock()
	defer statusLine.mu.Unlock()
	if len(statusLine.tasks) == 0 && time.Since(statusLine.ended) > statusPause {
		statusLine.began = time.Now()
		s.count.Store(0)
	}
	statusLine.tasks = append(statusLine.tasks, s)
	if statusLine.timer == nil {
		statusLine.timer = time.AfterFunc(statusInterval, updateStatus)
	}
	return sync.OnceFunc(s.endTask)
}

// endTask leaves the line until the next update, so that it does not flicker between two tasks.
func (s *Status) endTask() {
	statusLine.mu.Lock()
	defer statusLine.mu.Unlock()
	i := slices.Index(statusLine.tasks, s)
	statusLine.tasks = slices.Delete(statusLine.tasks, i, i+1)
	statusLine.ended = time.Now()
}

func updateStatus() {
	statusLine.mu.Lock()
	defer statusLine.mu.Unlock()
	if len(statusLine.tasks) == 0 {
		eraseStatus()
		statusLine.timer = nil
		return
	}
	statusLine.timer.Reset(statusInterval)
	passed := time.Since(statusLine.began)
	if passed < barDelay || time.Since(statusLine.written) < barDelay {
		return
	}
	s := statusLine.tasks[len(statusLine.tasks)-1]
	text := s.title
	if s.unit != "" {
		text += fmt.Sprintf(": %s %s", humanize.Comma(s.count.Load()), s.unit)
	}
	_, _ = fmt.Fprintf(s.tty, "%s%s (%v)\r", eraseLine, text, passed.Truncate(time.Second))
	statusLine.shownOn = s.tty
}

// EraseStatus makes room for other output, or for the shell's prompt.
func EraseStatus() {
	statusLine.mu.Lock()
	defer statusLine.mu.Unlock()
	eraseStatus()
	statusLine.written = time.Now()
}

// eraseStatus needs statusLine.mu.
func eraseStatus() {
	if statusLine.shownOn != nil {
		_, _ = statusLine.shownOn.WriteString(eraseLine) // a command does not fail because nobody reads this
		statusLine.shownOn = nil
	}
}
