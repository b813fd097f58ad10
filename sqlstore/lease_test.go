// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// TestLeaseOfOldKeys: a database, an etcd's for one, may hold keys of leases that are gone. A new lease with the id of
// such a lease has these keys, whether the member restarts during the lease or not.
func TestLeaseOfOldKeys(t *testing.T) {
	for name, during := range map[string]func(f *fixture){
		"running":   func(*fixture) {},
		"restarted": (*fixture).reopen,
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, nil)
			grant := &pb.InternalRaftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: 7, TTL: 100}}
			f.must(grant)
			f.must(&pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte("k"), Lease: 7}})
			if err := f.store.Close(t.Context()); err != nil {
				t.Fatal(err)
			}
			spoil(t, f.opts.DB.Path, "DELETE FROM lease"+dropSums)
			f.open()
			f.must(grant)
			during(f)
			f.must(&pb.InternalRaftRequest{LeaseRevoke: &pb.LeaseRevokeRequest{ID: 7}})
			if left := f.read(0, "k", ""); len(left) != 0 {
				t.Errorf("%q outlives its lease", left)
			}
		})
	}
}
