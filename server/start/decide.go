// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package start

import (
	"errors"
	"fmt"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
)

// Facts are all that a start depends on.
type Facts struct {
	Settings *Settings
	// Data is what the directory has. It is nil for a member without data.
	Data *Data
	// Peers are the answers to a member with data, and InitialMembers those to one without.
	Peers          []Process
	InitialMembers InitialMembers
	Location       Location
	// Running is the timeline that a member waits for, if that has archived since, or answers at other addresses than
	// those of Peers. It only orders the advice.
	Running archive.ID
}

// InitialMembers is what the members of --initial-cluster say to a member without data.
type InitialMembers struct {
	// ClusterRuns says that a cluster exists.
	ClusterRuns bool
	// Empty says that enough of them have no data to bootstrap one.
	Empty bool
	// Why says what the member waits for.
	Why string
}

// Location is the result of the last read of the backup location. It is zero before the first.
type Location struct {
	Catalog *catalog.Catalog
	Err     error
}

// pending says that the first read has neither returned nor timed out.
func (l Location) pending() bool { return l.Catalog == nil && l.Err == nil }

// Action is what a member does.
type Action string

// The actions.
const (
	Wait      Action = "wait"
	Bootstrap Action = "found"
	Join      Action = "join"
	Restore   Action = "restore"
	Refuse    Action = "refuse"
	Open      Action = "open"
	Leave     Action = "leave"
)

// Cause says why a member with data waits.
type Cause int

// The causes. explain.go has their texts.
const (
	NoCause Cause = iota
	// LocationIsSlow, OtherClusterStarts and OtherClusterElects pass by themselves.
	LocationIsSlow
	OtherClusterStarts
	OtherClusterElects
	// HasSuccessor: another cluster has served in place of this one.
	HasSuccessor
	// ParentContinued: the directory has never served, and the cluster that it is to replace has continued.
	ParentContinued
	// ReusesRevisions: new writes would get revisions that the backups already show.
	ReusesRevisions
	// LacksWrites: the backups of its own cluster have later writes.
	LacksWrites
)

// Remedy is one thing that an operator can do for a member that waits.
type Remedy int

// The remedies.
const (
	// StartOthers: start the other members of its cluster.
	StartOthers Remedy = iota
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
	// Other is the side that the member waits for, and Remedies are what an operator can choose from.
	Other    catalog.Side
	Remedies []Remedy
	// WaitsFor is the id of Other, if the backups show that it has replaced this cluster.
	WaitsFor archive.ID
	// Seen replaces Data.Seen.
	Seen []catalog.Side
	// Brief says that the member only waits for an answer that will come in a moment.
	Brief bool
	// Vetoes says that no initial member may bootstrap the cluster.
	Vetoes bool
	// Yields says that the member lets another cluster serve in place of its own.
	Yields bool
	// Behind says that it lacks archived writes.
	Behind bool
}

// Reason says why a member waits or refuses.
type Reason struct {
	// What is the message in the server log, Why the cause, and Advice what an operator should do, if anything.
	What   string `json:"what"`
	Why    string `json:"why,omitempty"`
	Advice string `json:"cure,omitempty"`
}

// Decide returns what a member does. The package's comment has its table.
func Decide(f *Facts) Decision {
	if f.Data == nil {
		return f.withoutData()
	}
	return f.withData()
}

func (f *Facts) withoutData() Decision {
	const waiting = "waiting to bootstrap or join the cluster"
	s := f.Settings
	location := f.Location
	d := Decision{Do: Wait, Reason: Reason{What: waiting, Why: f.InitialMembers.Why}}
	if !s.AutoJoin {
		d.What = "waiting until a majority of the initial members are running"
	}
	if s.needsEmptyLocation() {
		knownEmpty := location.Catalog != nil && location.Catalog.AnyBackup() == ""
		d.Vetoes = !knownEmpty
	}

	switch {
	case f.InitialMembers.ClusterRuns:
		d.Do = Join
	case d.Vetoes && location.Catalog != nil: // it has backups
		d.Do = f.withBackupsOnly()
		d.Reason = Reason{
			What: waiting,
			Why: fmt.Sprintf("this member has no data, but its backup location has backups (%s contains %s)",
				location.Catalog.Place, location.Catalog.AnyBackup()),
			Advice: s.restoreOrBootstrap(),
		}
		d.Remedies = []Remedy{RestoreOne}
	case d.Vetoes && errors.Is(location.Err, errNoBackupDir):
		d.Reason = Reason{
			What:   waiting,
			Why:    fmt.Sprintf("this member cannot confirm that the cluster is new, because its backup directory %s does not exist", s.Backups.Dir),
			Advice: s.mountOrCreate(),
		}
	case d.Vetoes && location.Err != nil:
		d.Reason = Reason{
			What: waiting,
			Why: fmt.Sprint("this member cannot confirm that the cluster is new, because it cannot read the backup location: ",
				location.Err),
			Advice: "Make the backup location readable, or create its bucket. If the cluster is new and you are sure that the location " +
				"contains no backups, start once with --snapshot-on-empty-start=found",
		}
	case !f.InitialMembers.Empty:
		// The member waits for the other initial members.
	case d.Vetoes:
		d.Why = "the backup location has not answered yet"
		d.Brief = true
	default:
		d.Do = Bootstrap
	}
	return d
}

// MayBootstrap says whether the settings let a member bootstrap an empty cluster after it alone has lost its data. It
// is withoutData for those who ask neither the peers nor the backup location.
func (s *Settings) MayBootstrap() bool {
	switch {
	case s.OnEmpty == OnEmptyRestore: // it has backups for that, and they veto
		return false
	case s.AutoJoin: // it waits for all others
		return len(s.InitialMembers()) < 2
	}
	return !s.Existing
}

// withBackupsOnly decides for a member that has backups, but neither data nor a cluster to join.
func (f *Facts) withBackupsOnly() Action {
	// Another member may still come back with its data.
	if !f.InitialMembers.Empty || len(f.Settings.InitialMembers()) != 1 {
		return Wait
	}
	if f.Settings.OnEmpty == OnEmptyRestore {
		return Restore
	}
	return Refuse
}
