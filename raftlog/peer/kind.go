// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package peer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"go.etcd.io/etcd/client/pkg/v3/types"
)

// Kind is the kind of server that a member runs, which decides the snapshots that it accepts. A keelson accepts an
// etcd's, too. One that does not know the schema of this member's SQLite file counts as an etcd.
type Kind int

// The kinds.
const (
	Etcd    Kind = iota // accepts a bbolt file, and stores any file without checking it
	Keelson             // accepts this member's SQLite file, and converts a bbolt file
)

// Headers of every response of keelson's peer listener: keelson's version, and the newest schema of a SQLite file that
// it can read. etcd has no such headers.
const (
	keelsonHeader = "X-Keelson-Version"
	schemaHeader  = "X-Keelson-Schema"
)

// Announce adds the headers to a response.
func Announce(h http.Header, version string, schema int) {
	h.Set(keelsonHeader, version)
	h.Set(schemaHeader, strconv.Itoa(schema))
}

// versionPath is a cheap request that every server answers.
const versionPath = "/version"

var errUnfit = errors.New("the receiving member cannot read this SQLite snapshot, because it runs etcd or does not know the schema")

// Kind asks a member for its kind. The answer may change over time, since keelson can start on an etcd's data.
func (t *Transport) Kind(ctx context.Context, member uint64) (Kind, error) {
	t.mu.Lock()
	urls := t.peers[member]
	t.mu.Unlock()
	err := errNotConnected
	for _, url := range urls {
		var kind Kind
		if kind, err = t.kindAt(ctx, t, url); err == nil {
			return kind, nil
		}
	}
	return Etcd, fmt.Errorf("cannot determine whether member %s runs etcd or keelson: %w", types.ID(member), err)
}

// kindAt sends the request to a URL, within etcd's time limits for a connection and a request.
func (t *Transport) kindAt(ctx context.Context, by http.RoundTripper, url string) (Kind, error) {
	ctx, cancel := context.WithTimeout(ctx, DialTimeout(t.opts.ElectionTimeout))
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url+versionPath, nil)
	if err != nil {
		return Etcd, err
	}
	resp, err := by.RoundTrip(r)
	if err != nil {
		return Etcd, err
	}
	// Only the header matters.
	_ = resp.Body.Close()
	schema, _ := strconv.Atoi(resp.Header.Get(schemaHeader)) // 0 without the header
	switch {
	case resp.Header.Get(keelsonHeader) != "" && schema >= t.opts.Schema:
		return Keelson, nil
	case resp.Header.Get(keelsonHeader) != "":
		return Etcd, nil
	case resp.StatusCode != http.StatusOK:
		return Etcd, fmt.Errorf("%s answers %s", r.URL, resp.Status)
	}
	return Etcd, nil
}

// mayTakeSnapshot returns nil if a member accepts this member's snapshots.
func (t *Transport) mayTakeSnapshot(member uint64) error {
	kind, err := t.Kind(t.ctx, member)
	if err == nil && kind != Keelson {
		err = errUnfit
	}
	return err
}
