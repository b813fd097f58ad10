// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.uber.org/zap"

	"keelson.io/keelson/raftlog/health"
	"keelson.io/keelson/sqlstore"
)

// probes report whether this member works, at etcd's three paths. /health answers in JSON. /livez (if it fails,
// restart the member) and /readyz (if it fails, send it no requests) answer with a list of checks. Each check also has
// a path of its own.
type probes struct {
	opts    *Options
	log     Log
	store   *sqlstore.Store
	metrics *serverMetrics
	reader  *reader
	disk    disk
	verdict *verdicts
	ready   <-chan struct{} // closed when clients are served
	failed  *refusals       // of the path that is served
}

// check is one check of /livez or /readyz.
type check struct {
	name string
	run  func(context.Context) error
}

func (h probes) install(mux *http.ServeMux) {
	h.failed = &refusals{opts: h.opts, count: h.metrics.HealthFailures}
	mux.HandleFunc("/health", h.serveHealth)
	local := check{"serializable_read", h.canReadLocally}
	h.installChecks(mux, "livez", []check{local})
	// Not part of /readyz, because reads and deletions still work without disk space.
	h.installCheck(mux, "readyz", check{"disk_space", func(context.Context) error { return h.disk.fault() }})
	h.installChecks(mux, "readyz", []check{
		{"data_corruption", h.notCorrupt},
		local,
		{"linearizable_read", h.servesReads},
		{"non_learner", h.votes},
	})
}

// probe returns the cheapest read.
func probe() *pb.RangeRequest {
	return &pb.RangeRequest{Key: []byte{0}, KeysOnly: true, Limit: 1}
}

func (h probes) canReadLocally(ctx context.Context) error {
	r := probe()
	r.Serializable = true
	_, err := h.reader.readRange(ctx, r)
	return plainError(err)
}

func (h probes) canReadLinearizably(ctx context.Context) error {
	err := h.reader.linearizeOrLeave(ctx)
	if err == nil {
		_, err = h.reader.readRange(ctx, probe())
	}
	return plainError(err)
}

// servesReads is canReadLinearizably for clients. The listener of metrics answers before clients are served.
func (h probes) servesReads(ctx context.Context) error {
	select {
	case <-h.ready:
		// An only member reads without its disk. etcd fails this check if that hangs.
		if v := h.verdict.get(); v.Unready && v.Cause != health.Corrupt {
			return errors.New(v.Cause.Message())
		}
		return h.canReadLinearizably(ctx)
	default:
		return errors.New("the member has started, and does not serve clients yet")
	}
}

func (h probes) notCorrupt(context.Context) error {
	if len(h.store.Alarms(pb.AlarmType_CORRUPT)) > 0 {
		return fmt.Errorf("alarm activated: %s", pb.AlarmType_CORRUPT)
	}
	if v := h.verdict.get(); v.Unready && v.Cause == health.Corrupt {
		return errors.New(v.Cause.Message())
	}
	return nil
}

func (h probes) votes(context.Context) error {
	if h.log.Status().Learner {
		return errors.New("not supported for learner")
	}
	return nil
}

// healthAnswer is the answer of /health.
type healthAnswer struct {
	Health string `json:"health"`
	Reason string `json:"reason"`
}

// serveHealth serves /health, etcd's oldest check. The member is healthy if there is no alarm, a leader is known, it is
// not sick, and a read succeeds. ?serializable=true keeps only the alarms and a local read, and ?exclude=NOSPACE
// ignores an alarm.
// Too little disk space is reported as a reason, but the member stays healthy. Otherwise a startup probe would have it
// killed, and nobody could delete keys.
func (h probes) serveHealth(w http.ResponseWriter, r *http.Request) {
	if !allow(w, r, http.MethodGet) {
		return
	}
	answer := healthAnswer{Health: "true", Reason: h.unhealthy(r)}
	healthy := answer.Reason == ""
	if !healthy {
		answer.Health = "false"
	} else if err := h.disk.fault(); err != nil {
		answer.Reason = err.Error()
	}
	text, err := json.Marshal(answer)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	if !healthy {
		h.failed.note("/health error", zap.String("output", string(text)), zap.Int("status-code", http.StatusServiceUnavailable))
		http.Error(w, string(text), http.StatusServiceUnavailable)
		return
	}
	h.metrics.HealthSuccesses.Inc()
	h.write(w, string(text))
}

// unhealthy returns why the member is unhealthy, empty if it is healthy.
func (h probes) unhealthy(r *http.Request) string {
	excluded := excludedNames(r)
	for _, a := range h.store.Alarms(pb.AlarmType_NONE) {
		if !excluded[a.Alarm.String()] {
			return "ALARM " + a.Alarm.String()
		}
	}
	read := h.canReadLinearizably
	if r.URL.Query().Get("serializable") == "true" {
		read = h.canReadLocally
	} else if h.log.Leader() == 0 {
		return "RAFT NO LEADER"
	} else if v := h.verdict.get(); v.Unready {
		return v.Cause.Message()
	}
	if err := read(r.Context()); err != nil {
		return "RANGE ERROR:" + err.Error()
	}
	return ""
}

// installChecks serves all checks at /kind and each at /kind/name.
func (h probes) installChecks(mux *http.ServeMux, kind string, checks []check) {
	h.failed = &refusals{opts: h.opts}
	mux.HandleFunc("/"+kind, func(w http.ResponseWriter, r *http.Request) {
		excluded := excludedNames(r)
		var chosen []check
		for _, c := range checks {
			if !excluded[c.name] {
				chosen = append(chosen, c)
			}
		}
		h.serveChecks(w, r, kind, chosen)
	})
	for _, c := range checks {
		h.installCheck(mux, kind, c)
	}
}

// installCheck serves a check at /kind/name.
func (h probes) installCheck(mux *http.ServeMux, kind string, c check) {
	h.failed = &refusals{opts: h.opts}
	mux.HandleFunc("/"+kind+"/"+c.name, func(w http.ResponseWriter, r *http.Request) {
		h.serveChecks(w, r, kind, []check{c})
	})
}

// serveChecks answers "ok" if all checks succeed, otherwise 503 and one line for each check. ?verbose adds these lines
// to "ok".
func (h probes) serveChecks(w http.ResponseWriter, r *http.Request, kind string, checks []check) {
	if !allow(w, r, http.MethodGet) {
		return
	}
	var lines strings.Builder
	failed := false
	for _, c := range checks {
		if err := c.run(r.Context()); err != nil {
			failed = true
			fmt.Fprintf(&lines, "[-]%s failed: %v\n", c.name, err)
			h.record(kind, c.name, "error")
			continue
		}
		fmt.Fprintf(&lines, "[+]%s ok\n", c.name)
		h.record(kind, c.name, "success")
	}
	if failed {
		h.failed.note("Health check error", zap.String("path", r.URL.Path),
			zap.String("reason", lines.String()), zap.Int("status-code", http.StatusServiceUnavailable))
		http.Error(w, lines.String(), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if _, verbose := r.URL.Query()["verbose"]; !verbose {
		lines.Reset()
	}
	h.write(w, lines.String()+"ok\n")
}

func (h probes) record(kind, name, result string) {
	value := 0.0
	if result == "success" {
		value = 1
	}
	h.metrics.HealthCheck.WithLabelValues(kind, name).Set(value)
	h.metrics.HealthChecks.WithLabelValues(kind, name, result).Inc()
}

// write sends an answer. An error means that the client has gone.
func (h probes) write(w http.ResponseWriter, text string) {
	if _, err := w.Write([]byte(text)); err != nil {
		h.opts.Logger.Debug("failed to write a health response", zap.Error(err))
	}
}
