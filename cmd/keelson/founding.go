// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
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

	"keelson.io/keelson/etcdapi/autojoin"
	"keelson.io/keelson/etcdapi/portmux"
)

// reportEvery is the time between two log lines that say for whom a founder waits.
const reportEvery = 10 * time.Second

// awaitIdentity returns when this member knows its ids, and may start with them.
func (c *config) awaitIdentity(ctx context.Context, members *memberServer, l *listeners, tls *tlsFiles, logger *zap.Logger) (identity, error) {
	id, err := c.findIdentity(ctx, members, l, tls, logger)
	if err == nil {
		return id, nil
	}
	if err := c.restoreSelf(ctx, err, l, tls, logger); err != nil {
		return id, err
	}
	if members.joiner != nil {
		members.joiner.answerAs(autojoin.Answer{State: autojoin.Starting})
	}
	return c.findIdentity(ctx, members, l, tls, logger)
}

// findIdentity is awaitIdentity without a restore.
func (c *config) findIdentity(ctx context.Context, members *memberServer, l *listeners, tls *tlsFiles, logger *zap.Logger) (id identity, err error) {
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
	err = c.probed(l, tls, logger, "waiting to found or join the cluster", func() (err error) {
		id, err = members.joiner.findPlace(ctx, members)
		return err
	})
	return id, err
}

// awaitFounders returns when the cluster that this member founds, if any, is known to be new. It writes nothing to
// disk, so a member that is stopped meanwhile asks again at its next start.
func (c *config) awaitFounders(ctx context.Context, id identity, l *listeners, tls *tlsFiles, logger *zap.Logger) error {
	if id.founding == nil {
		return nil
	}
	if !id.founding.New() {
		const why = "waiting until most founders of the cluster run"
		err := c.probed(l, tls, logger, why, func() error {
			for {
				logger.Info(why, zap.Strings("no-answer", id.founding.Missing()))
				reporting, cancel := context.WithTimeout(ctx, reportEvery)
				err := id.founding.Wait(reporting)
				cancel()
				if ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded) {
					return err
				}
			}
		})
		if err != nil {
			return err
		}
	}
	guard := c.newGuard(id.ClusterID, logger)
	if guard == nil {
		return nil
	}
	return c.probed(l, tls, logger, "waiting for the place of the backups", func() error { return awaitPlace(ctx, guard, id.founding) })
}

// probed answers scrapes and probes while a step of the start runs. Then it opens the listeners for them again, for the
// next step or the node.
func (c *config) probed(l *listeners, tls *tlsFiles, logger *zap.Logger, why string, step func() error) error {
	stop := serveProbes(l.scrapers, tls, why)
	failure := step()
	stop()
	var err error
	l.scrapers, err = c.listenOn(nil, logger, c.ListenMetricsURLs, "")
	return cmp.Or(failure, err)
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
