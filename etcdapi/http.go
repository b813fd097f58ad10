// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"encoding/json"
	"expvar"
	stdlog "log"
	"net/http"
	"net/http/pprof"
	"strings"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	"go.uber.org/zap"

	"keelson.io/keelson/etcdapi/authority"
)

// endpoints are etcd's HTTP endpoints for clients.
type endpoints struct {
	opts     *Options
	auth     *authority.Authority
	scrape   *stateGatherer
	health   probes
	versions versions
	gateway  *gateway // nil when it is disabled
}

// handler serves all of them: /version, /metrics, /debug/vars, health, the JSON gateway, and /debug/pprof if enabled.
func (e *endpoints) handler() http.Handler {
	mux := e.observing()
	mux.HandleFunc("/version", e.versions.serve)
	mux.Handle("/debug/vars", expvar.Handler())
	if e.gateway != nil {
		e.gateway.install(mux)
	}
	if e.opts.Profiling {
		mux.HandleFunc("/debug/pprof/", pprof.Index)
		mux.HandleFunc("/debug/pprof/cmdline", pprof.Cmdline)
		mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
		mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
		mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	}
	return e.controlAccess(mux)
}

// observing serves the endpoints of a listener for metrics: /metrics and health.
func (e *endpoints) observing() *http.ServeMux {
	mux := http.NewServeMux()
	mux.Handle("/metrics", promhttp.InstrumentMetricHandler(e.opts.Registerer,
		promhttp.HandlerFor(e.scrape, promhttp.HandlerOpts{})))
	e.health.install(mux)
	return mux
}

// PanicLog returns the ErrorLog of an HTTP server. net/http recovers the panics of handlers and reports them there. The
// other reports are faults of clients, who get them as answers.
func PanicLog(logger *zap.Logger) *stdlog.Logger { return stdlog.New(panics{logger}, "", 0) }

type panics struct{ logger *zap.Logger }

// Write implements io.Writer.
func (p panics) Write(report []byte) (int, error) {
	if text := string(report); strings.Contains(text, "panic serving") {
		p.logger.Error("a request caused a panic", zap.String("report", text))
	}
	return len(report), nil
}

// reply writes v as JSON. An error means that the client has gone.
func reply(w http.ResponseWriter, logger *zap.Logger, v any) {
	data, err := json.Marshal(v)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	if _, err := w.Write(data); err != nil {
		logger.Debug("failed to write an HTTP response", zap.Error(err))
	}
}

// allow refuses a request with another method, and returns false then.
func allow(w http.ResponseWriter, r *http.Request, method string) bool {
	if r.Method == method {
		return true
	}
	w.Header().Set("Allow", method)
	http.Error(w, "Method Not Allowed", http.StatusMethodNotAllowed)
	return false
}

// excludedNames are the values of the query's exclude parameters.
func excludedNames(r *http.Request) map[string]bool {
	names := make(map[string]bool)
	for _, name := range r.URL.Query()["exclude"] {
		if name = strings.TrimSpace(name); name != "" {
			names[name] = true
		}
	}
	return names
}
