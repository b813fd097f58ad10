// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package restore

import (
	"keelson.io/keelson/cmd/datadir"
	"keelson.io/keelson/internal/backup/catalog"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/archive"
)

// Compare tells a member that is to continue alone what its backups know. It returns a timeline whose stored writes
// that would give up, or nil.
func Compare(s *datadir.Survivor, backups *catalog.Catalog) (*catalog.Timeline, error) {
	described, err := sqlstore.Describe(&s.State)
	if err != nil {
		return nil, err
	}
	m := catalog.MemberOf(archive.ID(s.ClusterID), archive.ID(s.MemberID), described.Timeline, described.Descent)
	m.Index, m.Applied, m.Revision = s.LastIndex, s.State.AppliedIndex, s.State.Revision
	if own := backups.Timeline(backups.Own(m)); own != nil {
		s.MinLeaseTTL = minLeaseTTL(&archive.Manifest{Origin: backups.OriginOf(own.Newest())})
	}
	later := backups.Ahead(m)
	s.Highest, s.Behind = backups.Highest(), later != nil
	if successors := backups.Successors(m); len(successors) > 0 {
		later = successors[len(successors)-1]
	}
	return later, nil
}
