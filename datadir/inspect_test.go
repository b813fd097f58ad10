// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"errors"
	"fmt"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/test/harness"
)

// TestInspect describes the directories of an etcd and a keelson that have served the same requests.
func TestInspect(t *testing.T) {
	if m, err := New(t.TempDir(), "").Inspect(t.Context()); err != nil || m.Kind != Empty || m.LastIndex != 0 {
		t.Errorf("an empty directory: %+v, %v", m, err)
	}
	for _, kind := range []harness.Kind{harness.Etcd, harness.Keelson} {
		t.Run(kind.String(), func(t *testing.T) {
			server := harness.Start(t, kind, harness.Options{})
			client := server.Client(t)
			lease, err := client.Grant(t.Context(), 1000)
			if err != nil {
				t.Fatal(err)
			}
			for i := range 5 {
				if _, err := client.Put(t.Context(), fmt.Sprint("key", i), "value", clientv3.WithLease(lease.ID)); err != nil {
					t.Fatal(err)
				}
			}
			if _, err := client.RoleAdd(t.Context(), "role"); err != nil {
				t.Fatal(err)
			}
			member, err := client.MemberList(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			dir := New(server.DataDir(), "")
			if m, err := dir.Inspect(t.Context()); kind == harness.Etcd && (!errors.Is(err, boltfile.ErrInUse) || m.Kind != Etcd) {
				t.Errorf("an etcd that runs: %+v, %v", m, err)
			}
			server.Stop()
			m, err := dir.Inspect(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if string(m.Kind) != kind.String() || m.MemberID != member.Header.MemberId || m.ClusterID != member.Header.ClusterId {
				t.Errorf("it is %s %x of %x", m.Kind, m.MemberID, m.ClusterID)
			}
			s := m.State
			if s.Revision != 6 || len(s.Leases) != 1 || len(s.Roles) != 1 || len(s.Members) != 1 || s.AppliedIndex != m.LastIndex || s.AppliedIndex < 7 {
				t.Errorf("it holds %+v, and the log ends at %d", s, m.LastIndex)
			}
			if m.ClusterVersion != "3.7.0" || m.StoreBytes == 0 || m.LogBytes == 0 {
				t.Errorf("version %q, %d and %d bytes", m.ClusterVersion, m.StoreBytes, m.LogBytes)
			}
		})
	}
}
