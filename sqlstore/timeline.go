// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"encoding/json"
	"slices"
	"strings"

	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/sqlstore/wire"
)

// timeline names the course of raft's log that has made a store, for the WAL archive. An entry begins it, see
// wire.DescentEntry. A restore and a forced new cluster end it.
//
// A release that knows no timelines does both and leaves the setting as it is. So the setting has the facts that they
// change, and counts only while these hold.
type timeline struct {
	ID string `json:"id"`
	// Index and Term of the entry that began it. A restore sets the store's back.
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	// MadeFor is Store.MadeFor, which a restore sets.
	MadeFor string `json:"made_for,omitempty"`
	// Removed counts the removed members. Only a removal that the cluster has agreed on updates it.
	Removed int `json:"removed,omitempty"`
}

// recoverTimeline reads the timeline of a state, after the members. The caller holds mu.
func (c *clusterState) recoverTimeline(state *sqldb.State) {
	c.descent = state.Settings[sqldb.SettingDescent].Text
	c.beside = strings.Fields(state.Settings[sqldb.SettingBeside].Text)
	var t timeline
	text := state.Settings[sqldb.SettingTimeline].Text
	holds := json.Unmarshal([]byte(text), &t) == nil && c.isOnTimeline(t, state)
	c.staleTimeline = !holds && text != ""
	c.timeline = timeline{}
	if holds {
		c.timeline = t
	}
}

// isOnTimeline says whether the facts in a timeline's setting still hold.
func (c *clusterState) isOnTimeline(t timeline, state *sqldb.State) bool {
	restored := t.Index > state.AppliedIndex || t.Term > state.AppliedTerm || t.MadeFor != c.madeFor
	forced := t.Removed != len(c.removed)
	return !restored && !forced
}

// Timeline returns the id of the store's timeline, and the index of the entry that began it. The id is empty if the
// store is on no timeline.
func (s *Store) Timeline() (id string, since uint64) {
	s.cluster.mu.RLock()
	defer s.cluster.mu.RUnlock()
	return s.cluster.timeline.ID, s.cluster.timeline.Index
}

// Descent returns the text that says where the store has come from, or nothing. The store only keeps it: a restore
// sets it, and so does the entry that begins a timeline.
func (s *Store) Descent() string {
	s.cluster.mu.RLock()
	defer s.cluster.mu.RUnlock()
	return s.cluster.descent
}

// maxBeside is how many clusters Beside names.
const maxBeside = 16

// Beside returns the last clusters beside which this one has had a leader, see wire.BesideEntry.
func (s *Store) Beside() []string {
	s.cluster.mu.RLock()
	defer s.cluster.mu.RUnlock()
	return slices.Clone(s.cluster.beside)
}

// Position returns the last applied entry, and the revision after it.
func (s *Store) Position() (index, term uint64, revision int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.applied.index, s.applied.term, s.rev
}

// applyTimeline keeps what the header of an entry says about timelines and other clusters.
func (s *Store) applyTimeline(e Entry) {
	if id := wire.EntryTimeline(e.Data); id != "" {
		s.setTimeline(timeline{ID: id, Index: e.Index, Term: e.Term, MadeFor: s.cluster.madeFor, Removed: len(s.cluster.removed)})
	}
	if descent := wire.EntryDescent(e.Data); descent != "" {
		s.cluster.mu.Lock()
		s.cluster.descent = descent
		s.cluster.mu.Unlock()
		s.batch.Settings = append(s.batch.Settings, sqldb.Setting{Name: sqldb.SettingDescent, Text: descent})
	}
	if other := wire.EntryBeside(e.Data); other != "" && !slices.Contains(s.Beside(), other) {
		s.cluster.mu.Lock()
		all := append(s.cluster.beside, other)
		s.cluster.beside = all[max(len(all)-maxBeside, 0):]
		s.cluster.mu.Unlock()
		s.batch.Settings = append(s.batch.Settings, sqldb.Setting{Name: sqldb.SettingBeside, Text: strings.Join(s.Beside(), " ")})
	}
}

// timelineAfterRemoval continues or ends the timeline after a member was removed.
func (s *Store) timelineAfterRemoval(forced bool) {
	switch t := s.cluster.timeline; {
	case t.ID == "":
	case forced:
		s.setTimeline(timeline{})
	default:
		t.Removed = len(s.cluster.removed)
		s.setTimeline(t)
	}
}

// dropStaleTimeline clears a setting that does not count. It would count again once the store has passed its index.
func (s *Store) dropStaleTimeline() {
	if s.cluster.staleTimeline { // only apply changes it
		s.setTimeline(timeline{})
	}
}

func (s *Store) setTimeline(t timeline) {
	setting := sqldb.Setting{Name: sqldb.SettingTimeline}
	if t.ID != "" {
		text, err := json.Marshal(t)
		if err != nil {
			panic(err) // a struct of strings and numbers always encodes
		}
		setting.Text = string(text)
	}
	s.cluster.mu.Lock()
	s.cluster.timeline = t
	s.cluster.staleTimeline = false
	s.cluster.mu.Unlock()
	s.batch.Settings = append(s.batch.Settings, setting)
}
