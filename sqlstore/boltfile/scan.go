// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package boltfile

import (
	"context"
	"syscall"

	"go.etcd.io/bbolt"

	"keelson.io/keelson/sqlstore/sqldb"
)

// Scan passes the rows of the backend file at path to fn, in the order of revisions and numbered from 1. A row refers
// to the file, so fn must not keep it. Errors: those of ctx and fn, ErrInUse, ErrDamaged, and those of the file
// system.
func Scan(ctx context.Context, path string, fn func(r sqldb.Row) error) error {
	return view(path, func(tx *bbolt.Tx) error {
		if err := checkBuckets(tx); err != nil {
			return err
		}
		seq := int64(0)
		return eachRow(tx, func(k, v []byte) error {
			row, err := ParseRow(k, v)
			if err == nil {
				err = ctx.Err()
			}
			if err != nil {
				return err
			}
			seq++
			row.Seq = seq
			return fn(row)
		})
	})
}

// Scan stands in for the functions Scan and Inspect, for a file that is not on a disk. It must be called before the
// first Read. From then on, fn gets each row before the row's bytes can be read, and an error of fn ends the file. The
// rows have no Seq, and the state's Revision does not count them.
func (f *File) Scan(fn func(r sqldb.Row) error) (sqldb.State, error) {
	f.onRow = fn
	parts, err := ParseParts(f.others.each)
	if err != nil {
		return sqldb.State{}, err
	}
	return stateOf(parts), nil
}

// report passes a pair of the history to the function of Scan, if there is one.
func (f *File) report(p pair) error {
	if f.onRow == nil {
		return nil
	}
	row, err := ParseRow(p.key, p.value)
	if err != nil {
		return err
	}
	return f.onRow(row)
}

// heldBytes is how much of the history eachRow reads before it releases the memory.
const heldBytes = 4 << 20

// eachRow passes the pairs of the history to fn. bbolt maps the whole file into memory, and the pages that were read
// count as memory of the process until the file is closed. eachRow releases them as it goes.
func eachRow(tx *bbolt.Tx, fn func(k, v []byte) error) error {
	advise(tx, syscall.MADV_SEQUENTIAL) // bbolt turns off reading ahead
	held := 0
	return tx.Bucket([]byte(keyBucket)).ForEach(func(k, v []byte) error {
		if held += len(k) + len(v); held > heldBytes {
			advise(tx, syscall.MADV_DONTNEED) // the kernel maps a released page again when it is read
			held = 0
		}
		return fn(k, v)
	})
}

// advise tells the kernel how the mapped file is used. It ignores errors, because the advice changes no content.
func advise(tx *bbolt.Tx, advice uintptr) {
	_, _, _ = syscall.Syscall(syscall.SYS_MADVISE, tx.DB().Info().Data, uintptr(tx.Size()), advice)
}
