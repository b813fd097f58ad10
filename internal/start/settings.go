// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package start

import (
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"keelson.io/keelson/cmd/datadir"
	"keelson.io/keelson/cmd/keelson/bootstrap"
	"keelson.io/keelson/internal/backup/catalog"
	"keelson.io/keelson/sqlstore/archive"
)

// The values of --snapshot-on-empty-start. "refuse" is what is left.
const (
	OnEmptyAuto    = "auto"
	OnEmptyRestore = "restore"
	OnEmptyFound   = "found"
)

// Settings are the flags on which a decision depends.
type Settings struct {
	Dir      datadir.Dir
	Cluster  bootstrap.InitialCluster
	AutoJoin bool
	// Backups is nil without a schedule, and LogInterval is 0 unless the log is stored.
	Backups     *archive.Location
	LogInterval time.Duration
	OnEmpty     string
	// IdentityFile has the key with which the member restores itself. It may be empty.
	IdentityFile string
	Overruled    catalog.Overruled
}

// StoresLog says whether the cluster's log is in the backup location.
func (s *Settings) StoresLog() bool { return s.LogInterval != 0 }

// Careful says whether a member with data looks around before it starts.
func (s *Settings) Careful() bool { return s.AutoJoin || s.StoresLog() }

// guardsFounding says whether a founder needs proof of an empty location.
func (s *Settings) guardsFounding() bool {
	return s.Backups != nil && s.OnEmpty != OnEmptyFound && (s.OnEmpty != OnEmptyAuto || s.StoresLog())
}

// founders returns the peer URLs of --initial-cluster by name. A member with data may have a list that is invalid.
func (s *Settings) founders() types.URLsMap {
	urls, _ := s.Cluster.URLs()
	return urls
}
