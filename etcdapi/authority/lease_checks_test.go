// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package authority

import (
	"fmt"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/auth"
)

// countedPuts counts the keys for which the permission to write is checked.
type countedPuts struct {
	auth.AuthStore
	checks int
}

func (c *countedPuts) IsPutPermitted(info *auth.AuthInfo, key []byte) error {
	c.checks++
	return c.AuthStore.IsPutPermitted(info, key)
}

// TestRootSkipsKeysOfLease puts a key with a lease that has many keys. Only users without the role root need a check
// for each of them.
func TestRootSkipsKeysOfLease(t *testing.T) {
	const lease = 1
	const keys = 20
	m := newMember(t)
	m.populate()
	m.apply(addUser(t, "admin", "root")...)
	m.apply(&pb.InternalRaftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: lease, TTL: 100}})
	for i := range keys {
		m.apply(put(&pb.PutRequest{Key: fmt.Appendf(nil, "w/%d", i), Lease: lease}))
	}
	users := &countedPuts{AuthStore: m.Users()}
	m.users.Store(new(auth.AuthStore(users)))
	for user, want := range map[string]int{rootUser: 1, "admin": 1, "writer": 1 + keys} {
		users.checks = 0
		_, err := m.applyAs(user, put(&pb.PutRequest{Key: []byte("w/0"), Lease: lease}))
		m.must(err)
		if users.checks != want {
			t.Errorf("%s: %d keys are checked, want %d", user, users.checks, want)
		}
	}
}
