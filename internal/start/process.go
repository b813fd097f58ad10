// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package start

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"keelson.io/keelson/etcdapi/peerapi"
	"keelson.io/keelson/internal/backup/catalog"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/archive"
)

// Path is where a member tells its Process: on the peer port, and while it waits also on the ports for clients and
// metrics. Only a member whose Settings are Careful has it on the first two.
const Path = "/start"

// Phase says how far a start has come.
type Phase string

// The phases.
const (
	Deciding Phase = "deciding"
	Waiting  Phase = "waiting"
	Started  Phase = "started"
)

// Process is what a member says about itself. Without data, and until its store is open, it has no ids.
type Process struct {
	Name  string `json:"name"`
	Phase Phase  `json:"phase"`
	// Reason is nil unless the member waits.
	Reason *Reason `json:"reason,omitempty"`

	ClusterID archive.ID   `json:"cluster_id,omitzero"`
	MemberID  archive.ID   `json:"member_id,omitzero"`
	Learner   bool         `json:"learner,omitempty"`
	Voters    int          `json:"voters,omitempty"`
	Removed   []archive.ID `json:"removed,omitempty"`
	// Made says that a command has made the store for its cluster.
	Made bool `json:"made,omitempty"`
	// Revision is the store's. Term and Index are those of the last entry at the start; only a member that waits has
	// the term.
	Revision int64  `json:"revision,omitempty"`
	Term     uint64 `json:"term,omitempty"`
	Index    uint64 `json:"index,omitempty"`
	// Serves says that it has a leader. Since and Served are the first and the last time at which it had one.
	Serves bool      `json:"serves,omitempty"`
	Since  time.Time `json:"since,omitzero"`
	Served time.Time `json:"served,omitzero"`
	// Yields and Behind are those of its Decision.
	Yields bool `json:"yields,omitempty"`
	Behind bool `json:"behind,omitempty"`

	// url is where it was asked, and listedAs the name that the asker has for that URL.
	url, listedAs string
}

// Data is what the directory of a member has.
type Data struct {
	Process
	Stored *catalog.Member
}

// ReadData describes a member whose store is open, and whose log is not.
func ReadData(s *Settings, id disk.Identity, store *sqlstore.Store, now time.Time) (*Data, error) {
	extent, err := disk.ReadExtent(s.Dir.WAL, ^uint64(0))
	if err != nil {
		return nil, err
	}
	d := &Data{Process: Process{Name: s.Cluster.Name, ClusterID: archive.ID(id.ClusterID), MemberID: archive.ID(id.MemberID), Index: extent.Last}}
	d.describe(store)
	d.Since, d.Served = readServed(s.Dir)
	if d.Served.After(now.Add(servedEvery)) { // a clock that was ahead proves nothing
		d.Served = time.Time{}
	}
	timeline, _ := store.Timeline()
	d.Stored = catalog.MemberOf(d.ClusterID, d.MemberID, timeline, store.Descent())
	d.Stored.Index = d.Index
	d.Stored.Applied, _, d.Stored.Revision = store.Position()
	return d, nil
}

// describe sets the fields that a store knows.
func (me *Process) describe(store *sqlstore.Store) {
	me.Revision, me.Made, me.Voters, me.Removed = store.Revision(), store.MadeFor() != "", 0, nil
	for _, m := range store.Members() {
		if !m.IsLearner {
			me.Voters++
		}
		if archive.ID(m.ID) == me.MemberID {
			me.Learner = m.IsLearner
		}
	}
	for _, id := range store.Removed() {
		me.Removed = append(me.Removed, archive.ID(id))
	}
}

// Ask returns what the member at a URL tells at Path.
func Ask(ctx context.Context, client *peerapi.Client, url string) (p Process, err error) {
	question, err := http.NewRequestWithContext(ctx, http.MethodGet, url+Path, nil)
	if err != nil {
		return p, err
	}
	got, err := client.Do(question, peerapi.MaxMembersBytes)
	if err != nil {
		return p, err
	}
	if got.Status != http.StatusOK {
		return p, fmt.Errorf("%s%s: %w", url, Path, errUntold)
	}
	return p, json.Unmarshal(got.Body, &p)
}

// errUntold says that a server has answered, and does not know Path.
var errUntold = errors.New("the member does not tell how it starts")

// askPeer is Ask, and takes what an etcd or another keelson tells in place of a Process.
func askPeer(ctx context.Context, client *peerapi.Client, url string) (Process, error) {
	p, err := Ask(ctx, client, url)
	if !errors.Is(err, errUntold) {
		return p, err
	}
	view, err := client.Cluster(ctx, url)
	if errors.As(err, new(*peerapi.StartingError)) {
		return Process{Phase: Waiting}, nil
	} else if err != nil {
		return p, err
	}
	p = Process{Phase: Started, ClusterID: archive.ID(view.ID()), Voters: len(view.VotingMembers())}
	for _, m := range view.Members() {
		if slices.Contains(m.PeerURLs, url) {
			p.Name, p.MemberID, p.Learner = m.Name, archive.ID(m.ID), m.IsLearner
		}
	}
	if at, err := client.Position(ctx, url); err == nil { // an etcd does not tell
		p.MemberID, p.Serves = archive.ID(at.Member), at.Leader != 0
	}
	return p, nil
}
