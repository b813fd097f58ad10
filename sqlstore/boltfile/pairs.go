// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package boltfile

import (
	"fmt"

	"keelson.io/keelson/sqlstore/sqldb"
)

// This file is for a caller that finds the pairs of a corrupt file itself.

// ParseParts converts all other buckets. each passes the pairs of a bucket to read. Errors: ErrDamaged, and each's.
func ParseParts(each func(bucket string, read func(k, v []byte) error) error) (*sqldb.Batch, error) {
	i := &importer{Builder: &sqldb.Builder{Batch: &sqldb.Batch{Revision: 1}}}
	for _, part := range i.parts() {
		if err := each(part.bucket, part.read); err != nil {
			return nil, fmt.Errorf("bucket %s: %w", part.bucket, err)
		}
	}
	return i.Batch, nil
}
