// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	stdlog "log"
	"net/http"
	"sync"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"go.uber.org/zap"

	"keelson.io/keelson/etcdapi/portmux"
)

// reportEvery is the time between two log lines that say for whom a founder waits.
const reportEvery = 10 * time.Second

// awaitIdentity returns when this member knows its ids, and may start with them.
func (c *config) awaitIdentity(ctx context.Context, members *memberServer, l *listeners, tls *tlsFiles, logger *zap.Logger) (id identity, err error) {
	secure := func() error {
		c.warnOfTLS(logger)
		return errors.Join(c.selfCert(logger), tls.load(c, logger))
	}
	seeks := false
	if members.joiner != nil {
		if seeks, err = members.joiner.needsPlace(ctx); err != nil {
			return id, err
		}
	}
	if !seeks {
		if id, err = identify(ctx, c, members, logger); err == nil {
			err = secure()
		}
		if err == nil {
			err = c.awaitFounders(ctx, id, l, tls, logger)
		}
		return id, err
	}
	if err := secure(); err != nil { // the others must reach this process before it has a place
		return id, err
	}
	stop := serveProbes(l.scrapers, tls, "waiting to found or join the cluster")
	id, err = members.joiner.findPlace(ctx, members)
	if stop(); err == nil {
		l.scrapers, err = c.listenOn(nil, logger, c.listenMetricsURLs, "")
	}
	return id, err
}

// awaitFounders returns when the cluster that this member founds, if any, is known to be new. It writes nothing to
// disk, so a member that is stopped meanwhile asks again at its next start. While awaitFounders waits, it answers
// scrapes and probes. Then it opens the listeners for them again, for the node.
func (c *config) awaitFounders(ctx context.Context, id identity, l *listeners, tls *tlsFiles, logger *zap.Logger) error {
	if id.founding == nil || id.founding.New() {
		return nil
	}
	stop := serveProbes(l.scrapers, tls, "waiting until most founders of the cluster run")
	defer stop() // a second call, unless an error ends the wait
	for {
		logger.Info("waiting until most founders of the cluster run", zap.Strings("no-answer", id.founding.Missing()))
		reporting, cancel := context.WithTimeout(ctx, reportEvery)
		err := id.founding.Wait(reporting)
		cancel()
		switch {
		case err == nil:
			stop()
			l.scrapers, err = c.listenOn(nil, logger, c.listenMetricsURLs, "")
			return err
		case ctx.Err() != nil:
			return ctx.Err()
		case !errors.Is(err, context.DeadlineExceeded):
			return err
		}
	}
}

// serveProbes serves the listeners for metrics before there is a node. It answers as a node without a leader does. stop
// closes the listeners, and returns when nothing uses them.
func serveProbes(on []listener, tls *tlsFiles, why string) (stop func()) {
	mux := http.NewServeMux()
	mux.Handle("/metrics", promhttp.Handler())
	mux.HandleFunc("/health", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("serializable") == "true" {
			_, _ = io.WriteString(w, `{"health":"true","reason":""}`)
			return
		}
		http.Error(w, `{"health":"false","reason":"RAFT NO LEADER"}`, http.StatusServiceUnavailable)
	})
	mux.HandleFunc("/livez", func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprintln(w, "ok") })
	mux.HandleFunc("/readyz", func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "[-]linearizable_read failed: "+why, http.StatusServiceUnavailable)
	})
	var serving sync.WaitGroup
	s := &http.Server{Handler: mux, ReadHeaderTimeout: peerReadTimeout, ErrorLog: stdlog.New(io.Discard, "", 0)}
	for _, l := range on {
		socket := l.socket
		if l.secure {
			socket = portmux.Listen(socket, clockwork.NewRealClock(), handshakeTimeout, tls.clients.Load().HandshakeOfHost)
		}
		serving.Go(func() { _ = s.Serve(socket) }) // which closes the socket in the end
	}
	return func() {
		_ = s.Close()
		serving.Wait()
	}
}
