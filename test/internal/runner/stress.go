// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

// processors are the values of GOMAXPROCS, which the runs take in turn.
var processors = []int{1, 2, 8}

// stressHangLimit is longer than hangLimit, because a test may get only a twentieth of a processor here.
const stressHangLimit = 5 * hangLimit

var failedTest = regexp.MustCompile(marker + `--- FAIL: (\S+)`)

// keepBusy starts threads that use the CPU until this process ends.
func keepBusy(threads int) {
	runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + threads) // so that the tests' output is still read without delay
	for range threads {
		go func() {
			for {
				_ = time.Now()
			}
		}()
	}
}

// stress repeats the packages that keep has saved.
type stress struct {
	runs   int
	atOnce int
	out    io.Writer

	mu       sync.Mutex
	failures int
}

// run goes on after a failure, so that one long run finds all flaky tests. All packages get their first run before any
// package gets its second.
func (s *stress) run(ctx context.Context, dir string) error {
	if s.runs < 1 || s.atOnce < 1 {
		return fmt.Errorf("-runs is %d, and -at-once is %d. Both must be at least 1", s.runs, s.atOnce)
	}
	packages, err := readKept(dir)
	if err != nil {
		return err
	}
	var group errgroup.Group
	group.SetLimit(s.atOnce)
	for i := range s.runs {
		procs := processors[i%len(processors)]
		s.printf("%s run %d of %d, with GOMAXPROCS=%d\n", time.Now().Format(time.TimeOnly), i+1, s.runs, procs)
		for _, p := range packages {
			group.Go(func() error { return s.runOnce(ctx, p, i+1, procs) })
		}
	}
	if err := group.Wait(); err != nil {
		return err
	}
	if s.failures > 0 {
		return fmt.Errorf("%d of %d runs of a package have failed", s.failures, s.runs*len(packages))
	}
	s.printf("%d packages have passed %d times each\n", len(packages), s.runs)
	return nil
}

// runOnce runs the tests of a package. If they fail, it reports that, and saves their output beside the binary.
func (s *stress) runOnce(ctx context.Context, p keptPackage, run, procs int) error {
	cmd := exec.CommandContext(ctx, p.Binary, p.Args...)
	cmd.Args = append(cmd.Args, "-test.shuffle=on", "-test.v=test2json", "-test.timeout=0")
	cmd.Dir = p.Dir
	cmd.Env = append(cmd.Environ(), fmt.Sprint("GOMAXPROCS=", procs))
	var output bytes.Buffer
	failure := watch(cmd, &output, stressHangLimit)
	if failure == nil {
		return nil
	}

	var tests []string
	for _, match := range failedTest.FindAllStringSubmatch(output.String(), -1) {
		tests = append(tests, match[1])
	}
	logPath := filepath.Join(filepath.Dir(p.Binary), fmt.Sprintf("run-%d.log", run))
	s.printf("FAIL %s with GOMAXPROCS=%d: %s (%v)\n     output: %s\n", p.Dir, procs, strings.Join(tests, " "), failure, logPath)
	s.mu.Lock()
	s.failures++
	s.mu.Unlock()
	return os.WriteFile(logPath, bytes.ReplaceAll(output.Bytes(), []byte(marker), nil), 0o644)
}

func (s *stress) printf(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, _ = fmt.Fprintf(s.out, format, args...) // the exit code has the result, too
}
