// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package health

import "time"

// Cause is why a member is sick. It is a label of a metric.
type Cause string

// The causes. A member that has several is given the first.
const (
	Well        Cause = ""
	Sync        Cause = "sync"
	Apply       Cause = "apply"
	NoLeader    Cause = "no_leader"
	Replication Cause = "replication"
	Corrupt     Cause = "corrupt"
)

// Causes are all but Well.
var Causes = []Cause{Sync, Apply, NoLeader, Replication, Corrupt}

// The reasons must not change: keelsonctl compares them with the status of members of other releases.
var texts = map[Cause]struct{ reason, advice string }{
	Sync:        {"a sync of its WAL does not finish", "Check the disk that holds the member's WAL, for example with dmesg, df and iostat."},
	Apply:       {"it applies no committed entry", "Check the disk that holds the member's store, for example with dmesg, df and iostat."},
	NoLeader:    {"it has no leader", "Check that a majority of the members is running, and that they can reach each other's peer URLs."},
	Replication: {"replication makes no progress", "Check the network between the peer URLs, including its MTU, and the other members' disks."},
	Corrupt:     {"its store is corrupt", `Follow "The store is corrupt" in docs/troubleshooting.md.`},
}

// Reason says what is wrong with the member.
func (c Cause) Reason() string { return texts[c].reason }

// Advice says what to do about it.
func (c Cause) Advice() string { return texts[c].advice }

// Message is the text by which Status and the probes tell the cause.
func (c Cause) Message() string { return "keelson: this member is sick: " + c.Reason() }

// Verdict says whether a member is sick, and what it is to do. The zero value does nothing.
type Verdict struct {
	Cause Cause
	// Unready fails /readyz and /health.
	Unready bool
	// Refuses sends away the requests that need the raft log.
	Refuses bool
	// Withholds sends away the reads that meet corruption.
	Withholds bool
	// HandsOver has the member transfer leadership, if it leads.
	HandsOver bool
	// Leaderless ends the streams that require a leader.
	Leaderless bool
	// Resigns has the member fall silent if it leads, so that the others elect a leader. A handover would need
	// entries to reach them.
	Resigns bool
	// Others is what the verdict was told of them.
	Others Others
	// Report is for the other members.
	Report Report
}

// SendsAway says whether the member leaves any requests to the others.
func (v Verdict) SendsAway() bool { return v.Refuses || v.Withholds }

// Judge returns the verdict on a member.
func Judge(f Facts) Verdict {
	stall := f.stall()
	stalled := stall != Well
	needsNetwork := stall == NoLeader || stall == Replication
	isolated := needsNetwork && f.Others.cutOff()

	v := Verdict{Cause: stall, Others: f.Others, Leaderless: f.Leaderless >= f.Patience()}
	if f.Corrupt && !stalled {
		v.Cause = Corrupt
	}
	othersDoBetter := f.Others.Well || f.stillAway()
	yields := stalled && othersDoBetter
	v.Refuses = isolated || yields
	v.Withholds = f.Corrupt && f.Others.Well
	v.Unready = stalled || v.Withholds
	unfit := f.Corrupt || f.spared()
	calm := f.Calm >= f.Patience()
	v.HandsOver = unfit && calm && f.Others.Quick // the election may need its own vote
	v.Resigns = isolated && max(f.Replication, f.SmallPackets) >= f.Patience() && f.Others.canElect()

	waitsForOthers := f.Leaderless > 0 || f.Replication >= f.Election
	v.Report.Well = v.Cause == Well && f.Serves && !f.DiskFull && !waitsForOthers
	v.Report.Quick = v.Report.Well && calm
	v.Report.Room = !f.DiskFull
	return v
}

// spared says that the member's disk is full, and that the cluster does not need it.
func (f Facts) spared() bool { return f.DiskFull && f.Others.HaveRoom() }

// stillAway says that the member refuses requests, and that not even a read has worked yet. While a network comes back,
// one survey of the others may have only some of their answers.
func (f Facts) stillAway() bool { return f.Refused && f.Others.Voters > 0 && f.AwaitsRead }

// stall returns why requests would wait in vain, or Well.
func (f Facts) stall() Cause {
	// If all members are slow, or the quorum needs this one, a request may still succeed until it times out.
	limit := f.Request
	othersAreQuick := f.Others.Quick && f.Others.canElect()
	ownFault := othersAreQuick || f.Others.cutOff()
	if ownFault || f.stillAway() {
		limit = min(limit, f.Patience())
	}
	syncLimit := limit
	applyLimit := f.Request // a busy store may need seconds for one batch
	if f.Unwritable && f.spared() {
		// The cause of a wait is known, and it does not pass by itself.
		syncLimit = f.Election / 5
		applyLimit = syncLimit
	}
	// A full disk has errors of its own. Unless another member can take over, clients must go on to read and delete.
	excused := f.DiskFull && !f.Others.Well
	// Nobody should come back to a member that is far behind, or that would lose the next large write.
	behind := f.stillAway() && ownFault
	stillLosesPackets := f.Refused && f.Others.OnlySmallPackets()
	// If the others need this member for a quorum, its small writes are better than none.
	dispensable := f.SmallPackets >= f.Patience() && f.Others.canElect()
	losesPackets := dispensable || stillLosesPackets
	switch {
	case !excused && f.Sync >= syncLimit:
		return Sync
	case !excused && f.Apply >= applyLimit:
		return Apply
	case f.Leaderless >= f.Patience():
		return NoLeader
	case !excused && f.Replication >= limit:
		return Replication
	case behind || losesPackets:
		return Replication
	}
	return Well
}

// Leader is what the raft log of a leader knows by itself.
type Leader struct {
	Timeouts
	Waits
	// LastSync is how long the sync before the running one took.
	LastSync time.Duration
	// OthersUpToDate says that a quorum without it answers, and has saved a recent entry. OthersSave is how long that
	// takes them.
	OthersUpToDate bool
	OthersSave     time.Duration
}

// HandsOver says whether it is to transfer leadership. It does so before it is sick, because that costs clients next to
// nothing. But a slow leader is better than none.
func (l Leader) HandsOver() bool {
	// An election needs two syncs within its timeout: the candidate's, and then a voter's.
	votesInTime := func(sync time.Duration) bool { return 2*sync < l.Election }
	hangs := max(l.Sync, l.Apply) >= l.Request
	if !l.OthersUpToDate { // they need its vote
		return hangs && votesInTime(max(l.Sync, l.LastSync))
	}
	slowerThanOthers := l.Sync >= l.Election && votesInTime(l.OthersSave)
	return hangs || slowerThanOthers
}
