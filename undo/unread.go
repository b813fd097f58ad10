// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import "slices"

// This file deals with content that the plan lacks. What is lost for good is reported. What a further flag would give
// stops the plan: an operator that comes back without its Secret makes a new key at once, and a repeated command
// replaces nothing that exists. The same holds for the content of crowded Secrets, which nobody chose to give up.

// Backups says whether there are backups, and whether the command has read them.
type Backups struct {
	// Asked says that a backup location was searched for what the history lacks.
	Asked bool
	// Scheduled and None are what the member says. Neither is set if it does not tell.
	Scheduled, None bool
	// Otherwise is the advice for an etcd, which has no backup location.
	Otherwise string
	// Err says why a backup that was needed could not be read.
	Err error
}

// areUnread says whether there are backups that may have more.
func (b *Backups) areUnread() bool { return b.Err != nil || (b.Scheduled && !b.Asked) }

// Advice says how to get what the history lacks. It is an imperative that ends a sentence, as after "or".
func (b *Backups) Advice() string {
	switch {
	case b.Err != nil:
		return "fix the error that makes the backups unreadable: " + b.Err.Error()
	case b.Asked:
		return "look for other backups, because the backups that were read do not contain the missing data"
	case b.Otherwise != "":
		return b.Otherwise
	case b.Scheduled:
		return "pass the backup location with --fallback"
	case b.None:
		return "pass --fallback with the directory of a snapshot that you saved yourself (no backups are scheduled, " +
			"see docs/objects.md#read-backups)"
	}
	return "pass the backup location with --fallback, if you have backups"
}

// lost is the reason for an object whose content is not known.
func (p *planner) lost() string {
	if p.Backups.Asked && p.Backups.Err == nil {
		return "neither the history nor a backup has its content"
	}
	return "the history has only its name, not its content. To get the content, " + p.Backups.Advice()
}

// unread returns the objects that the plan lacks, and without which it must not begin.
func (p *planner) unread() []*KeyHistory {
	var lacking []*KeyHistory
	for _, s := range p.plan.Steps {
		if s.Trouble {
			lacking = append(lacking, s.KeyHistory)
		}
	}
	for _, d := range p.possibleDependents() {
		if p.mayHaveGoneWithRestored(d) {
			lacking = append(lacking, d.KeyHistory)
		}
	}
	lossStops := p.Backups.areUnread() || p.SecretsAreCrowded
	stops := func(v *Version) bool { return v.NeedsKey || (v.Withheld && lossStops) }
	return slices.DeleteFunc(lacking, func(h *KeyHistory) bool { return !slices.ContainsFunc(h.Versions, stops) })
}

// mayHaveGoneWithRestored says whether an object that can't be read was deleted together with one that comes back, and
// that may be its owner. The garbage collector follows an owner within seconds. Without times, any later deletion
// counts.
func (p *planner) mayHaveGoneWithRestored(d *deletion) bool {
	isTimed := func(v *Version) bool { return v != nil && v.Seconds > 0 && !v.Assumed }
	return slices.ContainsFunc(p.plan.Steps, func(s *Step) bool {
		owner := p.selected[s.KeyHistory]
		if !s.IsOpen() || s.Action != Create || owner.isContainer() || !d.mayBelongTo(owner) {
			return false
		}
		isLater := isTimed(d.end) && isTimed(s.End) && d.end.Seconds > s.End.Seconds+int64(Nearby.Seconds())
		return !isLater
	})
}
