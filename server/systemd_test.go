// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package server

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"keelson.io/keelson/etcdapi/peerapi"
	"keelson.io/keelson/raftlog/disk"
)

// TestExtendStart starts one of two founders. It must tell systemd that the start continues, while it waits until the
// other founder runs, while it opens the store, while it waits for a leader, and while it recovers the store beside a
// damaged log.
func TestExtendStart(t *testing.T) {
	path := filepath.Join(t.TempDir(), "notify")
	t.Setenv("NOTIFY_SOCKET", path)
	every, registerer := extendEvery, prometheus.DefaultRegisterer
	defer func() { extendEvery, prometheus.DefaultRegisterer = every, registerer }()
	extendEvery, prometheus.DefaultRegisterer = time.Millisecond, prometheus.NewRegistry()
	var runs atomic.Bool
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if runs.Load() {
			w.Header().Set(peerapi.StartHeader, peerapi.Founding)
		}
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer other.Close()
	c, err := parse([]string{
		"--name=n1", "--data-dir=" + filepath.Join(t.TempDir(), "data"), "--initial-cluster=n1=http://127.0.0.1:1,n2=" + other.URL,
		"--initial-advertise-peer-urls=http://127.0.0.1:1", "--listen-peer-urls=http://127.0.0.1:0",
		"--listen-client-urls=http://127.0.0.1:0", "--advertise-client-urls=http://127.0.0.1:3",
	}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var phases atomic.Int32
	core, _ := observer.New(zap.InfoLevel)
	logger := zap.New(core, zap.Hooks(func(e zapcore.Entry) error {
		switch e.Message {
		case "waiting until a majority of the initial members are running":
			wantExtended(t, path)
			if !runs.Swap(true) { // on a slow machine, the line may come again
				phases.Add(1)
			}
		case "opened the raft log": // which follows the store
			wantExtended(t, path)
			phases.Add(1)
		case "starting initial corruption check": // when all parts are open
			wantExtended(t, path)
			phases.Add(1)
			stop()
		case "the WAL is corrupt, so this member cannot start. Recovering the store so that a restore can read it":
			wantExtended(t, path)
			phases.Add(1)
		}
		return nil
	}))
	if err := run(ctx, c, logger); err != nil {
		t.Error(err)
	}
	logs, err := filepath.Glob(filepath.Join(c.Dir().WAL, "*.wal"))
	if err != nil || len(logs) != 1 {
		t.Fatal(logs, err)
	}
	if err := os.WriteFile(logs[0], make([]byte, 4096), 0o600); err != nil {
		t.Fatal(err)
	}
	prometheus.DefaultRegisterer = prometheus.NewRegistry()
	if err := run(t.Context(), c, logger); !errors.As(err, new(*disk.CorruptError)) {
		t.Errorf("with a damaged log: %v", err)
	}
	if phases.Load() != 4 {
		t.Errorf("the log shows %d of 4 phases", phases.Load())
	}
}

// TestStopWhileOpening stops a member while it opens its store. As at any other time, this is no failure.
func TestStopWhileOpening(t *testing.T) {
	registerer := prometheus.DefaultRegisterer
	defer func() { prometheus.DefaultRegisterer = registerer }()
	c, err := parse([]string{
		"--data-dir=" + filepath.Join(t.TempDir(), "data"), "--initial-cluster=default=http://127.0.0.1:1",
		"--initial-advertise-peer-urls=http://127.0.0.1:1", "--listen-peer-urls=http://127.0.0.1:0",
		"--listen-client-urls=http://127.0.0.1:0", "--advertise-client-urls=http://127.0.0.1:3",
	}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	for _, last := range []string{"starting initial corruption check", "opening the store"} {
		prometheus.DefaultRegisterer = prometheus.NewRegistry()
		ctx, stop := context.WithCancel(t.Context())
		core, logs := observer.New(zap.InfoLevel)
		err := run(ctx, c, zap.New(core, zap.Hooks(func(e zapcore.Entry) error {
			if e.Message == last {
				stop()
			}
			return nil
		})))
		if err != nil || logs.FilterMessage("stopping").Len() != 1 || logs.FilterMessage(last).Len() != 1 {
			t.Errorf("stopped after %q: %v, %v", last, err, logs.All())
		}
	}
}

// wantExtended opens systemd's socket and wants it to be told more than once that the start continues.
func wantExtended(t *testing.T, path string) {
	t.Helper()
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Error(err)
		return
	}
	defer os.Remove(path)
	defer socket.Close()
	if err := socket.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Error(err)
	}
	for range 2 {
		told := make([]byte, 100)
		n, err := socket.Read(told)
		if err != nil || string(told[:n]) != "EXTEND_TIMEOUT_USEC=3000" {
			t.Errorf("systemd is told %q, %v", told[:n], err)
		}
	}
}
