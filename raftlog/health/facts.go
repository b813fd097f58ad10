// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package health

import "time"

// Timeouts are the times of a member from which all thresholds follow.
type Timeouts struct{ Election, Request time.Duration }

// RequestTimeout returns how long a request may take, as in etcd: five seconds for queues, disk and apply, plus two
// election timeouts for the election of a leader.
func RequestTimeout(election time.Duration) time.Duration { return 5*time.Second + 2*election }

// elections is the number of election timeouts that a healthy cluster may need for a new leader.
const elections = 3

// Patience is how long work may wait before the member is sick, if that is known to be its own fault.
func (t Timeouts) Patience() time.Duration { return elections * t.Election }

// Waits says for how long each kind of work has waited without any progress. It is 0 if no such work waits.
type Waits struct {
	// Sync is the age of the write to the WAL that is running.
	Sync time.Duration
	// Apply counts while committed entries are not applied.
	Apply time.Duration
	// Replication counts while a read is not confirmed, or entries that the member knows of are not committed.
	Replication time.Duration
}

// Report is what a member tells the others.
type Report struct {
	// Well says that it can take their clients.
	Well bool `json:"well"`
	// Quick says that, besides, it has not been Slow of late.
	Quick bool `json:"quick"`
	// Room says that its disks have more free space than the reserve.
	Room bool `json:"room"`
}

// Others is what a member knows of the other voters.
type Others struct {
	Voters int
	// Asked says that the fields below are known.
	Asked bool
	// Answered counts those that answer a small question.
	Answered int
	// Reached counts those that exchange large packets with this member.
	Reached int
	// Roomy counts those that have Room.
	Roomy int
	// Report is the best that one of them has given.
	Report
}

// Facts are the measurements of one member.
type Facts struct {
	Timeouts
	Waits
	// Leaderless is the time for which it has had no leader.
	Leaderless time.Duration
	// Calm is the time since it was last Slow.
	Calm time.Duration
	// SmallPackets is the time for which Others.OnlySmallPackets has held.
	SmallPackets time.Duration

	// MissesVoter says that it leads, and that a voter does not answer its heartbeats. That is a leader's only sign of
	// a lost write that a follower has forwarded: the write blocks their connection.
	MissesVoter bool
	// Serves says that it has a vote, and accepts clients.
	Serves bool
	// Corrupt says that its store knows of corruption.
	Corrupt bool
	// DiskFull says that less than the reserve is free, or that it is Unwritable.
	DiskFull bool
	// Unwritable says that a write to its WAL or its store has failed for want of space.
	Unwritable bool
	// Refused says that the last Verdict was to refuse requests.
	Refused bool
	// AwaitsRead says that no linearizable read has succeeded within a request's time since it began to refuse.
	AwaitsRead bool

	Others Others
}

// Slow says that the member's own work has waited for an election timeout.
func (f Facts) Slow() bool { return max(f.Sync, f.Apply) >= f.Election }

// InDoubt says whether the verdict may depend on what the others say.
func (f Facts) InDoubt() bool {
	waitsForOthers := max(f.Replication, f.Leaderless) >= f.Election
	ownTrouble := f.Corrupt || f.DiskFull || f.Refused || f.Slow()
	mayLosePackets := f.MissesVoter || f.SmallPackets > 0
	return ownTrouble || waitsForOthers || mayLosePackets
}

func (o Others) quorum() int { return (o.Voters+1)/2 + 1 }

// canElect says that enough of the others run to have a leader without this member.
func (o Others) canElect() bool { return o.Answered >= o.quorum() }

// HaveRoom says that enough of the others have free disk space to go on without this member.
func (o Others) HaveRoom() bool { return o.Roomy >= o.quorum() }

// cutOff says that the network keeps the member from a quorum.
func (o Others) cutOff() bool { return o.Asked && o.Reached+1 < o.quorum() }

// OnlySmallPackets says that small packets reach a quorum with a quick member, and large ones do not.
func (o Others) OnlySmallPackets() bool {
	quorumAnswers := o.Answered+1 >= o.quorum()
	return quorumAnswers && o.Quick && o.cutOff()
}
