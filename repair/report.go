// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package repair

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"
	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/internal/cmdline"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/sqldb"
)

// Runbook is the page that messages name.
const Runbook = "docs/power-cut.md"

// First is what every advice begins with.
const First = `Keep the member from restarting, make a copy of its "member" directory, and delete nothing.`

const replaceIt = "While a quorum of other members runs, replace this member, and restore nothing."

// Report is the result of a check.
type Report struct {
	Dir datadir.Dir
	// Faults is empty if none was found.
	Faults []string
	// Doubt names the values that may have a lost block. It may be empty.
	Doubt string
	// Unchecked counts the large values in etcd's file that nothing can check. Listing is a dry run that names them.
	Unchecked int
	Listing   string
	// Members is the size of the cluster, or 0 if no file tells it.
	Members int
	// Best is nil if the directory has nothing to restore.
	Best *Restore
	// Newer describes a file that reaches further than Best, but can't be checked. It may be empty.
	Newer string

	self    sqlstore.Member
	backups string // the member's backup location, if that is known
}

// Restore is one call of "keelsonctl snapshot restore".
type Restore struct {
	// From is a file, or empty for a WAL that needs none.
	From string
	// Index is the last entry that it restores.
	Index uint64
	// UsesWAL says that the WAL is replayed, and NamesEnd that the command must accept a loss by --at.
	UsesWAL, NamesEnd bool

	wal   *disk.Span // set by WithWAL
	until time.Time  // up to which it has the writes, or zero if that is not recorded
}

// WithWAL returns the restore of a file with all that can be read of a WAL.
func WithWAL(from string, wal *disk.Span) Restore {
	return Restore{From: from, Index: wal.End(), UsesWAL: true, NamesEnd: wal.Damage != nil, wal: wal}
}

// AddFault adds a fault, unless it is nil.
func (r *Report) AddFault(fault error) {
	if corrupt, ok := errors.AsType[*disk.CorruptError](fault); ok { // without its own advice
		fault = fmt.Errorf("%s is corrupt at byte offset %d (%s)", corrupt.Path, corrupt.Offset, corrupt.Reason)
	}
	if fault != nil {
		r.Faults = append(r.Faults, fault.Error())
	}
}

// SetMembers takes the rows of a store, and the id in the WAL.
func (r *Report) SetMembers(rows []sqldb.Member, self uint64) {
	described, err := sqlstore.Describe(&sqldb.State{Members: rows})
	if err != nil {
		return
	}
	r.Members = len(described.Members)
	for _, m := range described.Members {
		if m.ID == self || r.Members == 1 {
			r.self = m
		}
	}
}

// DoubtMembers forgets that the cluster has one member, unless the WAL shows that nobody has joined after the entry
// with which the store ends. wal may be nil.
func (r *Report) DoubtMembers(ctx context.Context, wal *disk.Reader, index uint64) {
	if r.Members == 1 && (wal == nil || mayChangeMembers(ctx, wal, index)) {
		r.Members = 0
	}
}

func mayChangeMembers(ctx context.Context, wal *disk.Reader, after uint64) (changes bool) {
	span, err := wal.Scan(ctx, after, math.MaxUint64)
	if err != nil || span.First > after+1 {
		return true
	}
	err = span.Entries(func(e *raftpb.Entry) bool {
		changes = e.GetIndex() > after && e.GetType() != raftpb.EntryNormal
		return !changes
	})
	return changes || err != nil
}

// Offer takes a restore if it reaches further than all before.
func (r *Report) Offer(restore Restore) {
	if r.Best == nil || restore.Index > r.Best.Index {
		r.Best = &restore
	}
}

// OfferFrom offers a file, with the WAL if that continues it.
func (r *Report) OfferFrom(file Restore, wal *disk.Span) {
	if wal.First <= file.Index+1 && wal.End() > file.Index {
		file = WithWAL(file.From, wal)
	}
	r.Offer(file)
}

// Command returns a restore into a new directory beside the member's.
func (r *Report) Command(restore Restore) string {
	words := []string{"keelsonctl", "snapshot", "restore"}
	if restore.From != "" {
		words = append(words, cmdline.Absolute(restore.From))
	}
	if restore.From == r.Dir.Backend() || restore.From == r.Dir.OldBackend() {
		words = append(words, "--skip-hash-check")
	}
	if restore.UsesWAL {
		words = append(words, "--etcd-wal", cmdline.Absolute(r.Dir.WAL))
	} else if m := r.self; m.Name != "" { // only a restore with the WAL finds them by itself
		words = append(words, "--name", m.Name, "--initial-advertise-peer-urls", strings.Join(m.PeerURLs, ","),
			"--initial-cluster", m.Name+"="+strings.Join(m.PeerURLs, ","+m.Name+"="))
	}
	if restore.NamesEnd {
		words = append(words, "--at", fmt.Sprint("entry:", restore.Index))
	}
	words = append(words, "--data-dir", r.newDir())
	for i, word := range words {
		words[i] = cmdline.Quote(word)
	}
	return strings.Join(words, " ")
}

// UncheckedText says how many values nothing could check, and why.
func (r *Report) UncheckedText() string {
	return "Nothing could check " + english.Plural(r.Unchecked, "large value", "") +
		" that the WAL does not contain, because bbolt has no checksums"
}

func (r *Report) newDir() string { return cmdline.Absolute(r.Dir.Data) + ".new" }

// restored says which writes the best restore brings back.
func (r *Report) restored() string {
	best := r.Best
	var text string
	switch {
	case best.NamesEnd:
		text = "the writes in the intact part of the WAL"
	case best.UsesWAL:
		text = "all writes that the WAL still contains"
	case best.From == r.Dir.Store():
		text = "all writes that the store contains"
	case best.From == r.Dir.Backend():
		text = "all writes that etcd's bbolt file contains"
	default:
		text = "all writes that the spare snapshot contains"
	}
	switch {
	case !best.until.IsZero():
		text += ", up to " + best.until.Local().Format(time.DateTime+" MST") + ","
	case r.Newer != "": // the reader compares this with the entry of the newer file
		text += fmt.Sprintf(", up to entry %d,", best.Index)
	}
	return text
}

// Advice says what to do about the faults. A command is indented, on a line of its own.
func (r *Report) Advice() string {
	lines := []string{First}
	switch {
	case r.Members > 1:
		lines = append(lines, replaceIt)
	case r.Members == 0:
		lines = append(lines, "The files don't show whether the cluster has other members. "+replaceIt)
	}
	if r.Best != nil && !r.Best.UsesWAL {
		lines = append(lines, "If the member keeps its WAL in another directory, pass that directory with --wal-dir, and restore nothing.")
	}
	hasAlternative := len(lines) > 1
	if r.Best != nil {
		subject := "This command"
		if hasAlternative {
			subject = "If you do need a restore, this command"
		}
		lines = append(lines, subject+" restores "+r.restored()+" into a new directory:", "  "+r.Command(*r.Best))
	} else {
		snapshot := "SNAPSHOT"
		how := "Replace SNAPSHOT with your newest snapshot in this command, which restores the snapshot and replays the WAL:"
		if r.backups != "" {
			snapshot = r.backups + "/latest"
			how = "This command restores the newest snapshot in the backup location, and replays the WAL:"
		}
		lines = append(lines, "The member's own files are not enough for a restore, which needs a snapshot from elsewhere.", how,
			fmt.Sprintf("  keelsonctl snapshot restore %s --etcd-wal %s --data-dir %s",
				cmdline.Quote(snapshot), cmdline.Quote(cmdline.Absolute(r.Dir.WAL)), cmdline.Quote(r.newDir())))
	}
	if r.Best != nil && r.Unchecked > 0 {
		lines = append(lines, r.UncheckedText()+". The restore lists the affected keys.",
			"If you have a snapshot that the WAL reaches back to, that snapshot is the safer source.")
	}
	if r.Best != nil && r.Doubt != "" {
		lines = append(lines, "The restore may ask for --allow-unchecked, because "+r.Doubt+".")
	}
	if r.Newer != "" {
		lines = append(lines, r.Newer)
	}
	if r.backups != "" {
		lines = append(lines, "The backups in "+r.backups+" may have later writes. Compare them with the result before you use it.")
	}
	return strings.Join(append(lines, "For the full procedure, see "+Runbook+"."), "\n")
}
