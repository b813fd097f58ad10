// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Cause says how a timeline began.
type Cause string

// The causes.
const (
	Founded   Cause = "founded"
	Restored  Cause = "restored"
	Recovered Cause = "recovered"
	Promoted  Cause = "promoted"
	Cloned    Cause = "cloned"
	// Forked: a leader has found another machine's entries under its timeline. Either machine may be the copy.
	Forked Cause = "forked"
)

// Descent says where a cluster's store has come from. The command that makes the store notes it there. The leader
// completes it when it begins a timeline, and each scheduled snapshot repeats it.
type Descent struct {
	Cause Cause `json:"cause"`
	// ClusterID and Timeline say whom this is about. A release that knows no descents copies them to other clusters.
	ClusterID ID `json:"cluster_id"`
	Timeline  ID `json:"timeline,omitzero"`
	// Parent is the state from which the store was made, as far as that is known.
	Parent Parent `json:"parent,omitzero"`
	// Root is the first timeline that the store has grown out of, or 0. It outlasts the backups of the parent.
	Root ID `json:"root,omitzero"`
	// Revision is the one at which the store was made to continue.
	Revision int64 `json:"revision,omitempty"`
	// Recovery tells a recovered cluster from the one whose id it has kept. It is random, and 0 if there was none.
	// Index is the entry that the recovery has written.
	Recovery ID     `json:"recovery,omitzero"`
	Index    uint64 `json:"index,omitempty"`
	// Ends has the last stored entry of each timeline that this one took over from, as the command found it, or else
	// the first leader. A timeline that goes beyond that entry has run beside this one. No clock is needed to see that.
	Ends map[ID]uint64 `json:"ends,omitempty"`
	// Found stands in for Ends in a founded timeline, which takes over from none, but may be a restore by etcdutl. It
	// has the last stored entry of each timeline, as the first leader found it.
	Found map[ID]uint64 `json:"found,omitempty"`
	// Began is the time at which its first leader began the timeline. It is zero if the location had a later time.
	Began time.Time `json:"began,omitzero"`
	// Known has the timelines that the location had when a command made the store, and from the store's first leader
	// on those that it had then. Any other one has begun later.
	Known []ID `json:"known,omitempty"`
}

// Parent is a state of another timeline or cluster.
type Parent struct {
	ClusterID ID     `json:"cluster_id,omitzero"`
	Timeline  ID     `json:"timeline,omitzero"`
	Index     uint64 `json:"index,omitempty"`
	Revision  int64  `json:"revision,omitempty"`
}

// Knows says whether a timeline is recorded to have begun before this one. d may be nil.
func (d *Descent) Knows(timeline ID) bool {
	if d == nil {
		return false
	}
	_, tookOver := d.Ends[timeline]
	return tookOver || d.Parent.Timeline == timeline || slices.Contains(d.Known, timeline)
}

// RanBeside says whether a snapshot is of a cluster that has run beside that of a timeline and its descent, which may
// be nil. After a recovery, both have one id.
func (m *Manifest) RanBeside(timeline ID, d *Descent) bool {
	switch {
	case timeline == 0, m.Timeline == 0, m.Timeline == timeline:
		return false
	case m.Descent.Knows(timeline):
		return true
	case d == nil:
		return false
	}
	if d.Revision != 0 && m.Revision > d.Revision { // a store begins above all that it has taken over
		return true
	}
	end, tookOver := d.Ends[m.Timeline]
	return tookOver && m.RaftIndex > end
}

// Text returns the form in which a store keeps a descent.
func (d *Descent) Text() string {
	text, err := json.Marshal(d)
	if err != nil {
		panic(err) // a struct of strings and numbers always encodes
	}
	return string(text)
}

// ParseDescent reads what Text has returned. The result is nil unless the text is about the given cluster.
func ParseDescent(text string, cluster ID) *Descent {
	d := new(Descent)
	if json.Unmarshal([]byte(text), d) != nil || d.ClusterID != cluster {
		return nil
	}
	return d
}

// ErrClone says that a clone must not store its backups in a location.
var ErrClone = errors.New("this cluster is a clone")

// CheckClone returns ErrClone for a clone if the location has a snapshot of a cluster that is none.
func CheckClone(cluster ID, place Place, snapshots []Snapshot) error {
	for _, s := range snapshots {
		if cluster.IsClone() && !s.ClusterID.IsClone() {
			return fmt.Errorf("%w, so it stores no backups in %s, which contains the backups of the cluster %s. "+
				"Give this clone a backup location of its own", ErrClone, place, s.ClusterID)
		}
	}
	return nil
}
