// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package boltfile

import (
	"bytes"

	"go.etcd.io/bbolt"

	"keelson.io/keelson/sqlstore/sqldb"
)

// Holds says whether the backend file at path has a row, at the row's revision. It changes nothing. Errors are
// Inspect's.
func Holds(path string, r *sqldb.Row) (holds bool, err error) {
	err = view(path, func(tx *bbolt.Tx) error {
		if rows := tx.Bucket([]byte(keyBucket)); rows != nil {
			key := AppendKey(nil, r)
			k, v := rows.Cursor().Seek(key)
			holds = bytes.Equal(k, key) && bytes.Equal(v, AppendValue(nil, r))
		}
		return nil
	})
	return holds, err
}
