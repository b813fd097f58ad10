// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package start

import (
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/server/bootstrap"
)

// The values of --snapshot-on-empty-start. With any other value, a member that finds backups refuses to bootstrap.
const (
	OnEmptyRestore = "restore"
	OnEmptyFound   = "found"
)

// Settings are the flags on which a decision depends.
type Settings struct {
	Dir      datadir.Dir
	Cluster  bootstrap.InitialCluster
	AutoJoin bool
	// Existing is --initial-cluster-state=existing.
	Existing bool
	// Backups is nil without a schedule, and LogInterval is 0 without WAL archiving.
	Backups     *archive.Location
	LogInterval time.Duration
	OnEmpty     string
	// NeedsBackupDir says that a backup directory that does not exist is an error, and not an empty location.
	NeedsBackupDir bool
	// IdentityFile has the key with which the member restores itself. It may be empty.
	IdentityFile string
	Overruled    catalog.Overruled
}

// ArchivesWAL says whether the cluster archives its WAL in the backup location.
func (s *Settings) ArchivesWAL() bool { return s.LogInterval != 0 }

// ChecksSplitBrain says whether a member with data applies the rules against split brain before it starts.
func (s *Settings) ChecksSplitBrain() bool { return s.AutoJoin || s.ArchivesWAL() }

// needsEmptyLocation says whether a bootstrap needs proof that the backup location is empty.
func (s *Settings) needsEmptyLocation() bool {
	return s.Backups != nil && s.OnEmpty != OnEmptyFound
}

// InitialMembers returns the peer URLs of --initial-cluster by name. A member with data may have a list that is
// invalid.
func (s *Settings) InitialMembers() types.URLsMap {
	urls, _ := s.Cluster.URLs()
	return urls
}
