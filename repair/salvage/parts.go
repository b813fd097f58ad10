// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package salvage

import (
	"bytes"
	"context"

	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/sqldb"
)

const (
	firstBucket = "alarm"
	rowBucket   = "key"
	leaseBucket = "lease"
)

// parts is what one copy of the top of the buckets leads to, without the rows.
type parts struct {
	*sqldb.Batch
	rows []byte // the value of their bucket
	// leaseDamage says that leases are missing. Their pages change as often as those of the newest rows.
	leaseDamage error
}

func (f *File) readParts(ctx context.Context, root uint64) (*parts, error) {
	buckets := map[string][]byte{}
	err := f.walk(ctx, root, func(e element) error {
		if !e.isBucket {
			return damagef("page %d should list the file's buckets, but contains other data", root)
		}
		buckets[string(e.key)] = e.value
		return nil
	})
	if err != nil {
		return nil, err
	}
	p := &parts{rows: bytes.Clone(buckets[rowBucket])}
	p.Batch, err = boltfile.ParseParts(func(name string, read func(k, v []byte) error) error {
		err := f.walkBucket(ctx, buckets[name], func(e element) error {
			isNoLease := name == leaseBucket && len(e.key) != 8
			if e.isBucket || isNoLease || revisionOf(e.key) != 0 {
				return damagef("the bucket %s contains a page of another bucket", name)
			}
			return read(e.key, e.value)
		})
		if name == leaseBucket && IsDamage(err) {
			p.leaseDamage = err
			return nil
		}
		return err
	})
	return p, err
}

func (p *parts) setting(name string) int64 {
	for _, s := range p.Settings {
		if s.Name == name {
			return s.Int
		}
	}
	return 0
}

func (p *parts) compacted() int64 {
	return max(p.setting(sqldb.SettingCompactScheduled), p.setting(sqldb.SettingCompactFinished))
}

func (p *parts) hasAuth() bool { return p.setting(sqldb.SettingAuthEnabled) != 0 }

// leases returns the TTLs by id.
func (p *parts) leases() map[int64]int64 {
	all := map[int64]int64{}
	for _, l := range p.Leases {
		all[l.Lease.ID] = l.Lease.TTL
	}
	return all
}
