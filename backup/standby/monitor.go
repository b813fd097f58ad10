// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"keelson.io/keelson/internal/timer"
)

// Handler serves /metrics, and the Status as /health. The code of the latter is 200 only while the standby follows.
func (f *Follower) Handler() http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(f)
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /health", func(w http.ResponseWriter, _ *http.Request) {
		s := f.Status()
		w.Header().Set("Content-Type", "application/json")
		if s.Condition != Following {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		_ = json.NewEncoder(w).Encode(s) // the client has gone
	})
	return mux
}

// reportPeriod is the time between two reports of the same condition.
const reportPeriod = time.Minute

// Report passes the status to a function when the condition changes, and once a minute, until ctx ends.
func (f *Follower) Report(ctx context.Context, to func(Status)) {
	last := Status{Time: f.o.Clock.Now(), Condition: Starting}
	for timer.Sleep(ctx, f.o.Clock, 2*lockPeriod) == nil {
		if s := f.Status(); s.Condition != last.Condition || s.Time.Sub(last.Time) >= reportPeriod {
			to(s)
			last = s
		}
	}
}
