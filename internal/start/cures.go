// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package start

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"keelson.io/keelson/internal/backup/catalog"
	"keelson.io/keelson/sqlstore/archive"
)

const waitingToStart = "waiting to start"

// place returns the arguments by which keelsonctl reaches the backup location.
func (s *Settings) place() string {
	l := s.Backups
	if l.Dir != "" {
		return l.Dir
	}
	place := fmt.Sprintf("s3://%s --s3-endpoint %s", strings.TrimSuffix(l.S3.Bucket+"/"+strings.Trim(l.S3.Folder, "/"), "/"), l.S3.Endpoint)
	if l.S3.CredentialsFile != "" {
		place += " --s3-credentials-file " + l.S3.CredentialsFile
	}
	return place
}

// restoreCure says how the cluster is restored. With --auto-join all members name one, so that only that is restored.
func (s *Settings) restoreCure(c *catalog.Catalog) string {
	command := "keelsonctl snapshot restore " + s.place()
	if s.Backups.EncryptTo != "" {
		command += " --identity KEY_FILE"
	}
	founders, name := s.founders(), s.Cluster.Name
	if s.AutoJoin && len(founders) > 1 {
		name = slices.Min(slices.Collect(maps.Keys(founders)))
		return fmt.Sprintf("Stop %[1]s, and run only there: %[2]s --at latest --alone --name %[1]s --initial-advertise-peer-urls %[3]s --data-dir %[4]s. "+
			"The others join it, once their directories are empty", name, command, founders[name], s.dirOf(name))
	}
	command += fmt.Sprintf(" --at latest --name %s --data-dir %s", name, s.Dir.Data)
	if !slices.ContainsFunc(c.Snapshots, s.sameMembers) {
		command += " --initial-cluster " + s.Cluster.Members
	}
	if len(founders) > 1 {
		return "Stop all members, and run on each, with its own name and directory: " + command
	}
	return "Run: " + command
}

// dirOf returns the data directory of a member, as far as this one knows it.
func (s *Settings) dirOf(name string) string {
	if name != s.Cluster.Name {
		return "ITS_DIRECTORY"
	}
	return s.Dir.Data
}

// sameMembers says whether a snapshot has this member, with its name and its address.
func (s *Settings) sameMembers(m *archive.Manifest) bool {
	return slices.ContainsFunc(m.Members, func(member archive.Member) bool {
		return member.Name == s.Cluster.Name && slices.Equal(member.PeerURLs, s.Cluster.AdvertisePeerURLs)
	})
}

// restoreOrFound is the cure for a founder that sees backups.
func (s *Settings) restoreOrFound(c *catalog.Catalog) string {
	return s.restoreCure(c) + " (docs/restore.md). For a new, empty cluster, use a folder of its own, or start once with --snapshot-on-empty-start=found"
}

// joinOrOverrule is the cure for a member that has a successor.
func (s *Settings) joinOrOverrule(successor archive.ID) string {
	how := "add it by etcdctl member add"
	if s.AutoJoin {
		how = "start it again"
	}
	return fmt.Sprintf("To join that cluster, stop this member, move %s away, and %s. %s", s.Dir.Data, how, overruleBy(successor))
}

func overruleBy(id archive.ID) string {
	return fmt.Sprintf("To serve the data of this member all the same, start it with --overrule-successor=%s", id)
}

// behind is the reason of a member that lacks the stored writes of a timeline.
func (f *Facts) behind(ahead *catalog.Timeline) Reason {
	s, end := f.Settings, ahead.End()
	cure := "Move the data directories away. " + s.restoreCure(f.Location.Catalog)
	if f.Data.Voters > 1 {
		cure = "Start the other members. If none has these writes, restore the cluster. " + cure
	}
	return Reason{
		What: waitingToStart,
		Why: fmt.Sprintf("the backups have later writes than this member: it has entry %d, and they have entry %d (rev:%d, %s). "+
			"Its disk was set back, or it has fallen behind", f.Data.Index, end.Index, end.Revision, catalog.ShowTime(end.Time)),
		Cure: fmt.Sprintf("%s. To give the writes up instead, stop this member, and run: keelsonctl recover %s --data-dir %s --lose-stored-writes",
			cure, s.place(), s.Dir.Data),
	}
}
