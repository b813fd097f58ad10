// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package server

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.uber.org/zap"
)

// readLog returns a log file with all lines. A call of the logger may return while its line is still queued.
func readLog(t *testing.T, logger *zap.Logger, path string) string {
	t.Helper()
	if err := logger.Sync(); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestLogLinesAreBounded logs a long text in every type of field that can hold a client's text.
func TestLogLinesAreBounded(t *testing.T) {
	path := filepath.Join(t.TempDir(), "keelson.log")
	c, err := parse([]string{"--log-outputs=" + path}, nil)
	if err != nil {
		t.Fatal(err)
	}
	logger, err := newLogger(c, prometheus.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	long := strings.Repeat("x", 1<<20)
	for _, f := range []zap.Field{
		zap.String("a", long), zap.Strings("a", []string{long, long}), zap.ByteString("a", []byte(long)), zap.Binary("a", []byte(long)),
		zap.Error(errors.New(long)), zap.Stringer("a", &pb.AuthRoleGetRequest{Role: long}), zap.Any("a", map[string]string{long: long}),
	} {
		logger.Info("a field", f)
		logger.With(f).Info("a logger's field")
	}
	logger.Warn(long)
	logger.Info("as it is", zap.Strings("a", []string{"b", "c"}), zap.Int("d", 5), zap.Error(nil))
	text := readLog(t, logger, path)
	lines := strings.Split(strings.TrimSpace(text), "\n")
	for _, line := range lines {
		if len(line) > maxLogText+500 || !json.Valid([]byte(line)) {
			t.Errorf("a line of %d bytes: %.100s", len(line), line)
		}
	}
	if want := `"msg":"as it is","a":["b","c"],"d":5}`; len(lines) != 16 || !strings.HasSuffix(lines[15], want) {
		t.Errorf("%d lines, want 16, the last with %s: %s", len(lines), want, lines[len(lines)-1])
	}
}

// TestRepeatedLines logs a message again and again. The log must keep its room for others.
func TestRepeatedLines(t *testing.T) {
	path := filepath.Join(t.TempDir(), "keelson.log")
	c, err := parse([]string{"--log-outputs=" + path}, nil)
	if err != nil {
		t.Fatal(err)
	}
	logger, err := newLogger(c, prometheus.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	for i := range 1000 {
		logger.Warn("refused", zap.Int("client", i))
	}
	logger.Warn("another message")
	text := readLog(t, logger, path)
	if n := strings.Count(text, "refused"); n != 100 || !strings.Contains(text, "another message") {
		t.Errorf("%d of 1000 lines, want 100 and another message", n)
	}
}

// TestLogRotation writes more than the maximum size of a file, and checks that the lines are in two files and none is
// lost.
func TestLogRotation(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "keelson.log")
	c, err := parse([]string{"--log-outputs=stderr," + path, "--enable-log-rotation", "--log-level=error",
		`--log-rotation-config-json={"maxsize": 1, "maxbackups": 1}`}, nil)
	if err != nil {
		t.Fatal(err)
	}
	c.LogOutputs = []string{path} // keeps the lines out of the test's standard error
	logger, err := newLogger(c, prometheus.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	const lines = 1200
	padding := strings.Repeat("x", 1<<10)
	for i := range lines {
		logger.Error(fmt.Sprint("line ", i), zap.String("padding", padding))
		logger.Info("not at this level")
		if err := logger.Sync(); err != nil { // the queue may have no room for all lines
			t.Fatal(err)
		}
	}
	files, err := filepath.Glob(filepath.Join(dir, "keelson*.log"))
	if err != nil || len(files) != 2 {
		t.Fatalf("files %v, %v: want the log and one that is full", files, err)
	}
	written := 0
	for _, f := range files {
		text, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		if len(text) > 1<<20 {
			t.Errorf("%s has %d bytes, more than a megabyte", f, len(text))
		}
		written += strings.Count(string(text), padding)
	}
	if written != lines {
		t.Errorf("%d lines of %d were written", written, lines)
	}
}
