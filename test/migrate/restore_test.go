// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"encoding/binary"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"go.etcd.io/bbolt"

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/test/harness"
)

// TestRestored starts keelson on the directory that etcdutl makes of an etcd's snapshot, as kubeadm's documents
// restore a cluster.
func TestRestored(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		version harness.Kind
		tool    harness.Binary
	}{{harness.Etcd35, harness.Etcdutl36}, {harness.Etcd, harness.Etcdutl}} {
		t.Run(string(test.tool), func(t *testing.T) {
			t.Parallel()
			ctx := limited(t)
			s := harness.Start(t, test.version, harness.Options{Name: "m1", Args: []string{"--bcrypt-cost=4"}})
			fill(ctx, t, s)
			want := contentOf(ctx, t, s)
			snapshot := filepath.Join(t.TempDir(), "snapshot.db")
			save(ctx, t, s, snapshot)
			s.Stop()
			restored := harness.New(t, harness.Keelson, harness.Options{Name: "restored", Args: []string{"--bcrypt-cost=4"}})
			restore := exec.CommandContext(ctx, harness.Build(t, test.tool), "snapshot", "restore", snapshot, "--data-dir="+restored.DataDir(),
				"--name=restored", "--initial-cluster=restored="+restored.PeerURL(), "--initial-advertise-peer-urls="+restored.PeerURL())
			if out, err := restore.CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			restored.Run()
			awaitNames(ctx, t, restored, 1)
			got := contentOf(ctx, t, restored)
			if len(got.Members) != 1 || got.Member == want.Member || got.Cluster == want.Cluster {
				t.Errorf("member %x of cluster %x: %v", got.Member, got.Cluster, got.Members)
			}
			want.Member, want.Cluster, want.Members = got.Member, got.Cluster, got.Members // those of the new cluster
			wantContent(ctx, t, restored, want)
		})
	}
}

// save writes a snapshot to a file.
func save(ctx context.Context, t *testing.T, s *harness.Server, path string) {
	t.Helper()
	body, err := rootClient(ctx, t, s).Snapshot(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer body.Close()
	data, err := io.ReadAll(body)
	if err == nil {
		err = os.WriteFile(path, data, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// TestRestoredByOldEtcdctl starts on what etcdctl 3.4 makes of a newer snapshot: the store has the new index, but the
// former cluster's term and members.
func TestRestoredByOldEtcdctl(t *testing.T) {
	t.Parallel()
	ctx := limited(t)
	s := harness.Start(t, harness.Etcd, harness.Options{Name: "m1"})
	put(t, s, 10, 10)
	want := contentOf(ctx, t, s)
	s.Stop()
	former := datadir.New(s.DataDir(), "").Backend()
	restored := harness.New(t, harness.Keelson, harness.Options{Name: "restored"})
	restore := exec.CommandContext(ctx, harness.Build(t, harness.Etcdutl), "snapshot", "restore", former, "--skip-hash-check",
		"--data-dir="+restored.DataDir(), "--name=restored", "--initial-cluster=restored="+restored.PeerURL(),
		"--initial-advertise-peer-urls="+restored.PeerURL())
	if out, err := restore.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	dir := datadir.New(restored.DataDir(), "")
	copyFile(t, former, dir.Backend())
	editStore(t, dir, func(tx *bbolt.Tx) error {
		return tx.Bucket([]byte("meta")).Put([]byte("consistent_index"), binary.BigEndian.AppendUint64(nil, 1))
	})
	for range 2 {
		restored.Run()
		awaitNames(ctx, t, restored, 1)
		got := contentOf(ctx, t, restored)
		if len(got.Members) != 1 || got.Member == want.Member {
			t.Errorf("member %x: %v", got.Member, got.Members)
		}
		same := want
		same.Member, same.Cluster, same.Members = got.Member, got.Cluster, got.Members
		wantContent(ctx, t, restored, same)
		restored.Stop()
	}
}
