// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/internal/cmdline"
)

// Side is what a person must know of a cluster to choose between it and another one.
type Side struct {
	// ID is the result of Member.Name.
	ID      archive.ID `json:"id"`
	Cluster archive.ID `json:"cluster_id"`
	// Stored is where the backups of the side end, if they show it. Timeline is 0 unless a WAL archive does.
	Stored   *walarchive.Edge `json:"-"`
	Timeline archive.ID       `json:"timeline,omitzero"`
	Members  []string         `json:"members"`
	// Revision and Written are those of the last write, and Began is when it first had a leader. All may be unknown.
	Revision int64     `json:"revision"`
	Written  time.Time `json:"written,omitzero"`
	Began    time.Time `json:"began,omitzero"`
	// Succeeds says that a peer has shown the side as a successor.
	Succeeds bool `json:"succeeds,omitempty"`
}

// String describes a side for people.
func (s Side) String() string {
	text := fmt.Sprintf("the cluster %s (members: %s)", s.Cluster, strings.Join(s.Members, ", "))
	when := "an unknown time"
	if !s.Written.IsZero() {
		when = ShowTime(s.Written)
	}
	if s.Revision == 0 {
		return text + " with its last write at " + when
	}
	return fmt.Sprintf("%s with writes up to rev:%d (%s)", text, s.Revision, when)
}

// WroteAfter says whether the clocks put the last write of a side after that of another one. Revisions can't tell,
// because a restore bumps them. Clocks may be wrong, so this only orders advice.
func (s Side) WroteAfter(other Side) bool {
	return !other.Written.IsZero() && s.Written.After(other.Written)
}

// WroteLastNote follows two sides of which the member's has written last.
const WroteLastNote = "According to the clocks, this member has written last. " +
	"A restore bumps the revision, so a higher revision does not mean newer data"

// Covers says whether a side has all writes of another view of the same cluster.
func (s Side) Covers(other Side) bool { return s.ID == other.ID && s.Revision >= other.Revision }

// MergeSides returns each side once. A later list knows better.
func MergeSides(lists ...[]Side) (all []Side) {
	for _, side := range slices.Concat(lists...) {
		all = append(slices.DeleteFunc(all, func(s Side) bool { return s.ID == side.ID }), side)
	}
	return all
}

// Name returns the id by which a member's records and --overrule-successor name another cluster. A recovery keeps the
// id of the cluster. If nothing has recorded it, a timeline or a member of that side names it.
func (m *Member) Name(recovery, cluster, part archive.ID) archive.ID {
	switch {
	case recovery != m.Recovery():
		return cmp.Or(recovery, cluster)
	case cluster != m.ClusterID:
		return cluster
	}
	return part
}

// SideOf returns a timeline as a member sees it.
func (m *Member) SideOf(t *Timeline) Side {
	end := t.End()
	recovery := archive.ID(0)
	began := t.began()
	if t.Descent != nil {
		recovery = t.Descent.Recovery
		began = t.Descent.Began
	}
	return Side{
		ID: m.Name(recovery, t.Cluster(), t.ID), Cluster: t.Cluster(), Stored: &end, Timeline: t.ID, Members: t.Members(),
		Revision: end.Revision, Written: t.lastWrite(), Began: began,
	}
}

// WholeSide is Member.SideOf with the writes that only a snapshot has, which a person has saved beyond the log.
func (c *Catalog) WholeSide(m *Member, t *Timeline) Side {
	side := m.SideOf(t)
	for _, saved := range c.Timelines {
		if end := saved.End(); saved.isAheadOf(t) && end.Revision > side.Revision {
			side.Revision = end.Revision
			side.Written = end.Time
		}
	}
	return side
}

// lastWrite returns the time at which a timeline's last revision was first stored. Later entries were no writes.
func (t *Timeline) lastWrite() time.Time { return t.writtenAt(t.End().Revision) }

// writtenAt returns the time at which a revision of a timeline was first stored.
func (t *Timeline) writtenAt(revision int64) time.Time {
	if i := slices.IndexFunc(t.Files, func(f walarchive.File) bool { return f.Revision >= revision }); i >= 0 {
		return t.Files[i].Time
	}
	return t.End().Time
}

// LastWriteFlags returns the flags by which a restore gets the last write of a timeline, or for 0 that of a snapshot.
// Unlike "latest" alone, they keep their meaning when a restored cluster runs.
func LastWriteFlags(timeline archive.ID, revision int64) string {
	if timeline == 0 {
		return fmt.Sprint("--at rev:", revision)
	}
	return fmt.Sprintf("--timeline %s --at latest", timeline)
}

// Arguments returns the words by which keelsonctl reaches a backup location.
func Arguments(l *archive.Location) string {
	if l.Dir != "" {
		return cmdline.Quote(cmdline.Absolute(l.Dir))
	}
	s := l.S3
	text := cmdline.Quote("s3://" + strings.TrimSuffix(s.Bucket+"/"+strings.Trim(s.Folder, "/"), "/"))
	for _, flag := range []struct{ name, value string }{
		{"endpoint", s.Endpoint}, {"region", s.Region},
		{"ca-file", cmdline.Absolute(s.CAFile)}, {"credentials-file", cmdline.Absolute(s.CredentialsFile)},
		{"role", s.Role}, {"role-endpoint", s.RoleEndpoint}, {"bucket-lookup-type", s.BucketLookup},
	} {
		if flag.value != "" && flag.value != "auto" {
			text += fmt.Sprintf(" --s3-%s %s", flag.name, cmdline.Quote(flag.value))
		}
	}
	return text
}
