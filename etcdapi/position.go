// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"encoding/json"
	"net/http"

	"keelson.io/keelson/etcdapi/peerapi"
	"keelson.io/keelson/raftlog"
)

// endedLog is a Log that knows its last entry.
type endedLog interface {
	LastEntry() (index, term uint64, err error)
}

var _ endedLog = (*raftlog.Log)(nil)

// servePosition answers where this member's log ends.
func (e *peerEndpoints) servePosition(w http.ResponseWriter, r *http.Request) {
	log, ok := e.cluster.log.(endedLog)
	if !ok {
		http.NotFound(w, r)
		return
	}
	index, term, err := log.LastEntry()
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	status := e.cluster.log.Status()
	w.Header().Set("Content-Type", "application/json")
	// An error means that the caller has gone.
	_ = json.NewEncoder(w).Encode(peerapi.Position{Member: status.MemberID, Leader: status.Leader, Term: term, Index: index})
}
