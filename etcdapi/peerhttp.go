// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"fmt"
	"net/http"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"keelson.io/keelson/etcdapi/peerapi"
	"keelson.io/keelson/raftlog/peer"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/sqldb"
)

// peerEndpoints are etcd's HTTP endpoints for other members.
type peerEndpoints struct {
	opts     *Options
	store    *sqlstore.Store
	self     identity
	metrics  *serverMetrics
	reader   *reader
	cluster  *clusterService
	leases   *leaseService
	versions versions
	verdict  *verdicts
	stop     context.Context // ends when the server stops
}

// handler serves all of them. raft serves what is below /raft. Every answer says that it comes from a keelson, and
// which schema that knows, because an etcd can't read a keelson's snapshots, and a keelson can't read a newer schema.
func (e *peerEndpoints) handler(raft http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle(peerapi.RaftPath, newBodies(e.opts, e.metrics, "raft", peerapi.MaxRaftBytes, peerapi.MaxRaftBytes).bound(raft))
	mux.Handle(peerapi.RaftPath+"/", raft)
	mux.Handle(peerapi.MembersPath, e.ofCluster(http.MethodGet, func(w http.ResponseWriter, _ *http.Request) {
		e.cluster.writeMembers(w)
	}))
	mux.Handle(peerapi.PromotePrefix, e.patiently(e.ofCluster(http.MethodPost, e.cluster.servePromote)))
	mux.Handle(peerapi.HashKVPath, e.patiently(e.hashKVHandler()))
	mux.Handle(peerapi.LeasesPath, e.patiently(http.HandlerFunc(e.serveRenewal)))
	mux.Handle(peerapi.LeasesInternalPath, e.patiently(http.HandlerFunc(e.serveTimeToLive)))
	mux.Handle(peerapi.DowngradeEnabledPath, e.patiently(e.ofCluster(http.MethodGet, e.serveDowngradeEnabled)))
	mux.Handle(peerapi.PositionPath, e.ofCluster(http.MethodGet, e.servePosition))
	mux.Handle(peerapi.HealthPath, e.ofCluster(http.MethodGet, func(w http.ResponseWriter, r *http.Request) {
		peerapi.WriteHealth(w, r, e.verdict.get().Report)
	}))
	mux.HandleFunc(peerapi.VersionPath, e.versions.serve)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		peer.Announce(w.Header(), e.opts.Version, sqldb.SchemaVersion)
		mux.ServeHTTP(w, r)
	})
}

// patiently gives a member's question the request timeout. The request's own context would end sooner, because
// rafthttp's listener closes connections on which it reads nothing for some seconds, and a member that waits for an
// answer sends nothing.
func (e *peerEndpoints) patiently(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), e.opts.requestTimeout())
		defer cancel()
		defer context.AfterFunc(e.stop, cancel)()
		next.ServeHTTP(w, r.WithContext(ctx))
	})
}

// ofCluster serves one HTTP method and puts the cluster's id into the answer.
func (e *peerEndpoints) ofCluster(method string, serve http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !allow(w, r, method) {
			return
		}
		w.Header().Set(peerapi.ClusterIDHeader, types.ID(e.self.clusterID).String())
		serve(w, r)
	})
}

// serveDowngradeEnabled answers whether a downgrade of the cluster is enabled.
func (e *peerEndpoints) serveDowngradeEnabled(w http.ResponseWriter, r *http.Request) {
	if err := e.reader.linearize(r.Context()); err != nil {
		http.Error(w, fmt.Sprintf("failed linearized read: %v", err), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/plain")
	// An error means that the other member has gone.
	_, _ = fmt.Fprint(w, e.store.Downgrade().Enabled)
}
