// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package start

import (
	"fmt"

	"keelson.io/keelson/internal/backup/catalog"
	"keelson.io/keelson/sqlstore/archive"
)

// Facts are all that a start depends on.
type Facts struct {
	Settings *Settings
	// Data is what the directory has. It is nil for a member without data.
	Data *Data
	// Peers are the answers to a member with data, and Founders those to one without.
	Peers    []Process
	Founders Founders
	Location Location
}

// Founders is what the members of --initial-cluster say to a member without data.
type Founders struct {
	// Runs says that a cluster exists, and Blank that enough founders have no data.
	Runs, Blank bool
	// Why says what the member waits for.
	Why string
}

// Location is the result of the last look at the backup location. It is zero before the first.
type Location struct {
	Catalog *catalog.Catalog
	Err     error
}

// Action is what a member does.
type Action string

// The actions.
const (
	Wait    Action = "wait"
	Found   Action = "found"
	Join    Action = "join"
	Restore Action = "restore"
	Refuse  Action = "refuse"
	Open    Action = "open"
	Leave   Action = "leave"
)

// Cause says why a member with data waits.
type Cause int

// The causes. cures.go has their texts.
const (
	NoCause Cause = iota
	// LocationIsSlow, RivalStarts and RivalElects pass by themselves.
	LocationIsSlow
	RivalStarts
	RivalElects
	// Succeeded: another cluster has served above this one.
	Succeeded
	// Overtaken: the directory has never served, and the cluster that it is to replace has gone on.
	Overtaken
	// Reuses: the member would give revisions that the backups show to new writes.
	Reuses
	// LacksWrites: the backups of its own cluster have later writes.
	LacksWrites
)

// Way is one thing that a person can do for a member that waits.
type Way int

// The ways.
const (
	// StartOthers: start the other members of its cluster.
	StartOthers Way = iota
	// JoinOther: move the directory away, and start the member empty.
	JoinOther
	// RestoreOne: move all directories away, restore this node alone, and let the others join it.
	RestoreOne
	// RecoverThis: stop all members, recover this one, and let the others join it.
	RecoverThis
)

// Decision is the result of Decide. Facts.Explain makes its text.
type Decision struct {
	Do Action
	// Reason is set only for a member without data, and Cause only for one with data.
	Reason
	Cause Cause
	// Other is the side that the member waits for, and Ways are what a person can choose from.
	Other catalog.Side
	Ways  []Way
	// WaitsFor is the id of Other, if the backups show that it has taken this cluster's place.
	WaitsFor archive.ID
	// Seen replaces Data.Seen.
	Seen []catalog.Side
	// Brief says that the member only waits for an answer that will come in a moment.
	Brief bool
	// Objects says that no other founder may found the cluster.
	Objects bool
	// Yields says that the member leaves the place to another cluster, and Behind that it lacks stored writes.
	Yields, Behind bool
}

// Reason says why a member waits or refuses.
type Reason struct {
	// What is the message in the log, Why the cause, and Cure what a person should do. Cure may be empty.
	What string `json:"what"`
	Why  string `json:"why,omitempty"`
	Cure string `json:"cure,omitempty"`
}

// Decide returns what a member does. The package's comment has its table.
func Decide(f *Facts) Decision {
	if f.Data == nil {
		return f.withoutData()
	}
	return f.withData()
}

func (f *Facts) withoutData() Decision {
	s := f.Settings
	l := f.Location
	d := Decision{Do: Wait, Reason: Reason{What: "waiting to found or join the cluster", Why: f.Founders.Why}}
	if !s.AutoJoin {
		d.What = "waiting until most founders of the cluster run"
	}
	guarded := s.guardsFounding()
	d.Objects = guarded && (l.Catalog == nil || l.Catalog.Trace() != "")
	switch {
	case f.Founders.Runs:
		d.Do = Join
	case d.Objects && l.Catalog != nil:
		d.Reason = Reason{
			What: "waiting to found or join the cluster", Cure: s.restoreOrFound(),
			Why: fmt.Sprintf("this member has no data, and its backup location has backups: %s has %s", l.Catalog.Place, l.Catalog.Trace()),
		}
		d.Ways = []Way{RestoreOne}
		if f.Founders.Blank && len(s.founders()) == 1 {
			d.Do = Refuse
		}
		if d.Do == Refuse && s.OnEmpty == OnEmptyRestore {
			d.Do = Restore
		}
	case d.Objects && l.Err != nil:
		d.Reason = Reason{
			What: "waiting to found or join the cluster", Why: fmt.Sprint("the backup location must show that this cluster is new: ", l.Err),
			Cure: "Make the backup location readable, or create its bucket. If the cluster is new for sure, start once with --snapshot-on-empty-start=found",
		}
	case !f.Founders.Blank:
	case d.Objects:
		d.Why = "the backup location has not answered yet"
		d.Brief = true
	default:
		d.Do = Found
	}
	return d
}
