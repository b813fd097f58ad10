// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
)

// The tests run their own binary again, with this flag, to get the output of the real testing package.
var behaviour = flag.String("behaviour", "", "what TestChild does")

// asRunner is an environment variable with which this binary acts as the runner.
const asRunner = "KEELSON_TEST_AS_RUNNER"

func TestMain(m *testing.M) {
	if os.Getenv(asRunner) != "" {
		main()
		return
	}
	m.Run()
}

func childArgs(what string) []string {
	return []string{"-test.run=^TestChild$", "-test.v=test2json", "-behaviour=" + what}
}

// bounded returns a context that kills a child which the runner has failed to end.
func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func TestChild(t *testing.T) {
	switch *behaviour {
	case "hang":
		t.Run("ends", func(*testing.T) {})
		t.Run("paused", func(t *testing.T) { t.Parallel() })
		t.Run("stuck", func(t *testing.T) {
			for range time.Tick(10 * time.Millisecond) {
				t.Log("--- PASS: output is no progress")
			}
		})
	case "fail-with-8":
		if runtime.GOMAXPROCS(0) == 8 {
			t.Error("eight processors")
		}
	}
}

func TestWatchNamesHangingTest(t *testing.T) {
	var output strings.Builder
	child := exec.CommandContext(bounded(t), os.Args[0], childArgs("hang")...)
	err := watch(child, &output, 5*time.Second)
	if err == nil || !strings.HasPrefix(err.Error(), "TestChild, TestChild/stuck hangs") {
		t.Errorf("the error is %v", err)
	}
	if !strings.Contains(output.String(), "SIGQUIT") || !strings.Contains(output.String(), "TestChild.func") {
		t.Errorf("the output lacks the goroutines:\n%s", &output)
	}
}

// No test of this package is parallel. A process that another test starts could inherit the binary while keep writes
// it, and Linux runs no file that is open for writing.
func TestStressFindsFailureOfOneRun(t *testing.T) {
	dir := t.TempDir()
	if err := keep(dir, os.Args[0], childArgs("fail-with-8")); err != nil {
		t.Fatal(err)
	}
	var report strings.Builder
	err := (&stress{runs: 4, atOnce: 1, out: &report}).run(bounded(t), dir)
	if err == nil || !strings.HasPrefix(err.Error(), "1 of 4 runs") {
		t.Errorf("the error is %v", err)
	}
	if !strings.Contains(report.String(), "with GOMAXPROCS=8: TestChild") {
		t.Errorf("the report does not name the test:\n%s", &report)
	}
	logs, _ := filepath.Glob(filepath.Join(dir, "*", "run-3.log")) // the pattern is valid
	if len(logs) != 1 {
		t.Fatalf("the logs of the third run are %q", logs)
	}
	log, err := os.ReadFile(logs[0])
	if err != nil || !strings.Contains(string(log), "-test.shuffle ") || !strings.Contains(string(log), "eight processors") {
		t.Errorf("the log lacks the seed or the failure (%v):\n%s", err, log)
	}
}

// withTestLog relies on a detail of the go command, so this test asks the real one.
func TestWatchKeepsResultsCached(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		path := filepath.Join(dir, name)
		past := time.Now().Add(-time.Hour) // the go command caches nothing that depends on a very new file
		if err := errors.Join(os.WriteFile(path, []byte(text), 0o600), os.Chtimes(path, past, past)); err != nil {
			t.Fatal(err)
		}
	}
	isCached := func() bool {
		cmd := exec.CommandContext(bounded(t), "go", "test", "-vet=off", "-exec", "'"+os.Args[0]+"' watch", ".")
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), asRunner+"=1")
		output, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%v\n%s", err, output)
		}
		return strings.Contains(string(output), "(cached)")
	}
	write("go.mod", "module example.com/cached\n")
	write("a_test.go", `package a; import ("os"; "testing"); func TestA(*testing.T) { os.ReadFile("input") }`)
	write("input", "first")
	if isCached() || !isCached() {
		t.Error("only the second run should come from the cache")
	}
	write("input", "changed")
	if isCached() {
		t.Error("the result comes from the cache after a change of the test's input")
	}
}

func TestStressWithoutPackagesFails(t *testing.T) {
	var report strings.Builder
	if err := (&stress{runs: 1, atOnce: 1, out: &report}).run(bounded(t), t.TempDir()); err == nil {
		t.Errorf("nothing has run, and the report is %q", &report)
	}
}
