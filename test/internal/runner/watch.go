// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// hangLimit is how long a package may go on while none of its tests begins or ends. On two cores, the longest such
// time in "make test" is about half a minute.
const hangLimit = 4 * time.Minute

// marker begins the lines that the testing package prints with -test.v=test2json, as "go test -json" passes it. So the
// output of a test can't be mistaken for them.
const marker = "\x16"

var eventLine = regexp.MustCompile(marker + `(?:===|---) (RUN|CONT|PAUSE|PASS|FAIL|SKIP):? +(\S+)`)

// withTestLog lets the go command cache a test's result. For that, the go command needs the log of the files that the
// test has opened. It looks for this log beside the binary, but with -exec it does not ask the binary to write it.
func withTestLog(binary string, args []string) []string {
	if slices.Contains(args, "-test.count=1") { // the result is not cached
		return args
	}
	return append([]string{"-test.testlogfile=" + filepath.Join(filepath.Dir(binary), "testlog.txt")}, args...)
}

// watch runs a test binary, and copies its output to out. If the binary hangs, watch makes it print its goroutines and
// exit, and the error names the tests that were running. The time before the first test does not count, because a
// TestMain may compile programs.
func watch(cmd *exec.Cmd, out io.Writer, limit time.Duration) error {
	w := &watchdog{cmd: cmd, limit: limit, running: map[string]bool{}}
	cmd.Stdout = io.MultiWriter(out, w)
	cmd.Stderr = cmd.Stdout
	cmd.WaitDelay = 10 * time.Second // a server that a test has left behind may keep the output open
	err := cmd.Run()

	w.mu.Lock()
	defer w.mu.Unlock()
	if w.timer != nil {
		w.timer.Stop()
	}
	if w.hang != nil {
		return w.hang
	}
	return err
}

// watchdog follows the output of a test binary.
type watchdog struct {
	cmd   *exec.Cmd
	limit time.Duration

	mu      sync.Mutex
	line    []byte          // the output since the last newline
	running map[string]bool // by the names of tests
	timer   *time.Timer     // nil before the first test
	hang    error
}

func (w *watchdog) Write(output []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for part := range bytes.Lines(output) {
		w.line = append(w.line, part...)
		if !bytes.HasSuffix(part, []byte("\n")) {
			continue
		}
		if event := eventLine.FindSubmatch(w.line); event != nil {
			w.note(string(event[1]), string(event[2]))
		}
		w.line = w.line[:0]
	}
	return len(output), nil
}

func (w *watchdog) note(event, test string) {
	if event == "RUN" || event == "CONT" {
		w.running[test] = true
	} else {
		delete(w.running, test)
	}
	if w.timer == nil {
		w.timer = time.AfterFunc(w.limit, w.expire)
	}
	w.timer.Reset(w.limit)
}

func (w *watchdog) expire() {
	w.mu.Lock()
	defer w.mu.Unlock()
	names := "TestMain"
	if len(w.running) > 0 {
		names = strings.Join(slices.Sorted(maps.Keys(w.running)), ", ")
	}
	w.hang = fmt.Errorf("%s hangs: no test has begun or ended for %v. The goroutines in the output show where it waits", names, w.limit)
	_ = w.cmd.Process.Signal(syscall.SIGQUIT) // the process may just have ended
}
