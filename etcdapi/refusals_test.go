// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"
)

// TestRefusalsAreLogged checks that one refusal a minute is logged, also after the clock was set back.
func TestRefusalsAreLogged(t *testing.T) {
	core, logs := observer.New(zapcore.WarnLevel)
	clock := clockwork.NewFakeClock()
	r := refusals{opts: &Options{Clock: clock, Logger: zap.New(core)}, count: prometheus.NewCounter(prometheus.CounterOpts{})}
	for i, step := range []struct {
		advance time.Duration
		logged  int
	}{{0, 1}, {time.Second, 1}, {time.Minute, 2}, {-time.Hour, 3}, {time.Second, 3}} {
		clock.Advance(step.advance)
		if r.note("refused"); logs.Len() != step.logged {
			t.Errorf("after refusal %d, there are %d lines, want %d", i+1, logs.Len(), step.logged)
		}
	}
}

// TestFailedProbesAreLogged checks that a lasting failure is logged once a minute for each path, however often it is
// probed.
func TestFailedProbesAreLogged(t *testing.T) {
	core, logs := observer.New(zapcore.WarnLevel)
	clock := clockwork.NewFakeClock()
	opts := &Options{Registerer: prometheus.NewRegistry(), Clock: clock, Logger: zap.New(core)}
	h, mux := probes{opts: opts, metrics: newServerMetrics(opts, 1)}, http.NewServeMux()
	h.installChecks(mux, "readyz", []check{{"non_learner", func(context.Context) error { return errors.New("a learner") }}})
	for want := 2; want <= 4; want += 2 {
		for range 3 {
			for _, path := range []string{"/readyz", "/readyz/non_learner"} {
				answer := httptest.NewRecorder()
				mux.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, path, nil))
				if answer.Code != http.StatusServiceUnavailable {
					t.Errorf("%s: %d", path, answer.Code)
				}
			}
		}
		if logs.Len() != want {
			t.Errorf("%d lines, want %d", logs.Len(), want)
		}
		clock.Advance(refusalLogInterval)
	}
}
