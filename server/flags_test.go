// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package server

import (
	"context"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"keelson.io/keelson/server/start"
)

// TestRejectedValuesWriteNothing starts a member with each wrong value. The error must name the flag, and no data
// directory may be left. The member has --auto-tls, because its certificate is the first file that a start writes.
func TestRejectedValuesWriteNothing(t *testing.T) {
	registerer := prometheus.DefaultRegisterer
	defer func() { prometheus.DefaultRegisterer = registerer }()
	for _, args := range []string{
		"--warning-apply-duration=-1s",
		"--warning-unary-request-duration=-1s",
		"--corrupt-check-time=-1s",
		"--compact-hash-check-time=-1s",
		"--downgrade-check-time=-1s",
		"--watch-progress-notify-interval=-1s",
		"--client-snapshot-stall-timeout=-1s",
		"--scrub-interval=-1s",
		"--compaction-batch-limit=-1",
		"--max-range-bytes-in-flight=-1",
		"--disk-reserve-bytes=-1",
		"--disk-reserve-bytes=9223372036854775807",
		"--memory-budget=-1",
		"--max-learners=0",
		"--max-txn-ops=0",
		"--max-request-bytes=0",
		"--heartbeat-interval=0",
		"--heartbeat-interval=3689348814741910324", // five times this number overflows to 4
		"--election-timeout=100",
		"--metrics=much",
		"--auth-token=jwt,sign-method=none-such",
		"--distributed-tracing-address=%zz --enable-distributed-tracing",
	} {
		t.Run(args, func(t *testing.T) {
			prometheus.DefaultRegisterer = prometheus.NewRegistry()
			parent := t.TempDir()
			c, err := parse(append(strings.Fields(args),
				"--data-dir="+filepath.Join(parent, "data"), "--auto-tls", "--listen-peer-urls=http://127.0.0.1:0",
				"--listen-client-urls=https://127.0.0.1:0", "--advertise-client-urls=https://127.0.0.1:1",
			), io.Discard)
			if err == nil {
				ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
				defer cancel()
				err = run(ctx, c, zap.NewNop())
			}
			flag, _, _ := strings.Cut(args, "=")
			if err == nil || !strings.Contains(err.Error(), flag) {
				t.Errorf("the error does not name %s: %v", flag, err)
			}
			if left, err := os.ReadDir(parent); err != nil || len(left) > 0 {
				t.Errorf("the start left %v: %v", left, err)
			}
		})
	}
}

// TestValuesReachTheLayers checks what the layers get for 0, a negative number and a huge number.
func TestValuesReachTheLayers(t *testing.T) {
	const huge = "18446744073709551615"
	for args, want := range map[string]any{
		"--grpc-keepalive-min-time=0":               time.Duration(0),
		"--grpc-keepalive-min-time=-1s":             time.Duration(0),
		"--grpc-keepalive-interval=0":               time.Duration(0),
		"--grpc-keepalive-interval=-1s":             time.Duration(0),
		"--grpc-keepalive-timeout=0":                time.Duration(0),
		"--grpc-keepalive-timeout=-1s":              time.Duration(0),
		"--warning-apply-duration=0":                time.Duration(0),
		"--warning-unary-request-duration=0":        300 * time.Millisecond,
		"--downgrade-check-time=0":                  time.Duration(0),
		"--watch-progress-notify-interval=0":        10 * time.Minute,
		"--watch-progress-notify-interval=1ms":      100 * time.Millisecond,
		"--watch-progress-notify-interval=2562047h": 100 * 365 * 24 * time.Hour,
		"--backend-batch-interval=0":                500 * time.Millisecond,
		"--backend-batch-interval=-1s":              10 * time.Millisecond,
		"--backend-batch-interval=100h":             time.Hour,
		"--max-concurrent-streams=0":                uint32(0),
		"--quota-backend-bytes=0":                   int64(2 << 30),
		"--quota-backend-bytes=-1":                  int64(-1),
		"--disk-reserve-bytes=0":                    int64(0),
		"--snapshot-count=0":                        uint64(10_000),
		"--snapshot-catchup-entries=0":              uint64(5000),
		"--max-wals=0":                              0,
		"--max-wals=" + huge:                        math.MaxInt,
		"--max-snapshots=0":                         0,
		"--max-snapshots=" + huge:                   math.MaxInt,
		"--max-txn-ops=" + huge:                     math.MaxInt,
	} {
		c, err := parse([]string{args}, io.Discard)
		if err != nil {
			t.Errorf("%s: %v", args, err)
			continue
		}
		flag, _, _ := strings.Cut(args, "=")
		if got := layerValues(c)[flag]; got != want {
			t.Errorf("%s arrives as %v, want %v", args, got, want)
		}
	}
}

// layerValues returns the options that the layers get, by the names of their flags.
func layerValues(c *config) map[string]any {
	api := apiOptions(c, clockwork.NewFakeClock(), zap.NewNop())
	log := logOptions(c, start.Identity{}, zap.NewNop())
	store := storeOptions(c, clockwork.NewFakeClock(), zap.NewNop())
	return map[string]any{
		"--grpc-keepalive-min-time":        api.KeepAliveMinTime,
		"--grpc-keepalive-interval":        api.KeepAliveInterval,
		"--grpc-keepalive-timeout":         api.KeepAliveTimeout,
		"--warning-apply-duration":         api.WarningApplyDuration,
		"--warning-unary-request-duration": api.WarningUnaryRequestDuration,
		"--downgrade-check-time":           api.DowngradeCheckInterval,
		"--watch-progress-notify-interval": api.WatchProgressInterval,
		"--max-concurrent-streams":         api.MaxConcurrentStreams,
		"--quota-backend-bytes":            api.QuotaBackendBytes,
		"--disk-reserve-bytes":             api.DiskReserveBytes,
		"--max-txn-ops":                    api.MaxTxnOps,
		"--snapshot-count":                 log.SnapshotCount,
		"--snapshot-catchup-entries":       log.SnapshotCatchUpEntries,
		"--max-wals":                       log.MaxWALs,
		"--max-snapshots":                  log.MaxSnapshots,
		"--backend-batch-interval":         store.DB.CommitInterval,
	}
}
