// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package boltfile

import (
	"go.etcd.io/bbolt"

	"keelson.io/keelson/sqlstore/sqldb"
)

// Content is what a backend file holds besides its rows.
type Content struct {
	// State is what Import would make of it. NextSeq is not set.
	sqldb.State
	// StorageVersion is etcd's name for the file's schema, empty before etcd 3.6.
	StorageVersion string
}

// Inspect returns the content of the backend file at path. It reads a few pages, whatever the file's size, and changes
// nothing. Errors: ErrInUse, ErrDamaged, or one of the file system.
func Inspect(path string) (Content, error) {
	i := &importer{Builder: &sqldb.Builder{Batch: &sqldb.Batch{Revision: 1}}}
	var c Content
	err := view(path, func(tx *bbolt.Tx) error {
		rows, meta := tx.Bucket([]byte(keyBucket)), tx.Bucket([]byte(metaBucket))
		if rows == nil || meta == nil {
			return nil // of an etcd that ended while it started for the first time
		}
		if k, _ := rows.Cursor().Last(); k != nil {
			revision, _, _, err := parseRevision(k)
			if err != nil {
				return err
			}
			i.Batch.Revision = revision
		}
		c.StorageVersion = string(meta.Get([]byte(storageVersionKey)))
		return i.readParts(tx)
	})
	if err != nil {
		return c, err
	}
	c.State = stateOf(i.Batch)
	return c, nil
}

// stateOf returns the state of a new database after one batch.
func stateOf(b *sqldb.Batch) (s sqldb.State) {
	s.AppliedIndex, s.AppliedTerm, s.Revision = b.AppliedIndex, b.AppliedTerm, b.Revision
	s.Settings = make(map[string]sqldb.Setting)
	for _, setting := range b.Settings {
		s.Settings[setting.Name] = setting
	}
	for _, l := range b.Leases {
		s.Leases = append(s.Leases, l.Lease)
	}
	for _, a := range b.Alarms {
		s.Alarms = append(s.Alarms, a.Alarm)
	}
	for _, m := range b.Members {
		s.Members = append(s.Members, m.Member)
	}
	for _, u := range b.Users {
		s.Users = append(s.Users, u.User)
	}
	for _, r := range b.Roles {
		s.Roles = append(s.Roles, r.Role)
	}
	return s
}
