// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"keelson.io/keelson/test/harness"
)

// damagingProxy passes the snapshots of a member on, with another value of a key.
type damagingProxy struct {
	pb.UnimplementedMaintenanceServer
	member pb.MaintenanceClient
}

func (p *damagingProxy) Status(ctx context.Context, r *pb.StatusRequest) (*pb.StatusResponse, error) {
	return p.member.Status(ctx, r)
}

func (p *damagingProxy) Snapshot(r *pb.SnapshotRequest, to pb.Maintenance_SnapshotServer) error {
	asked, _ := metadata.FromIncomingContext(to.Context())
	from, err := p.member.Snapshot(metadata.NewOutgoingContext(to.Context(), asked), r)
	for err == nil {
		var m *pb.SnapshotResponse
		if m, err = from.Recv(); err == nil {
			m.Blob = bytes.ReplaceAll(m.Blob, []byte("the value"), []byte("a forgery"))
			err = to.Send(m)
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// TestDamagedDownload covers that a snapshot is refused, in each format, if it does not have the SHA-256 that the
// member sent.
func TestDamagedDownload(t *testing.T) {
	for _, kind := range []harness.Kind{harness.Keelson, harness.Etcd} {
		member := harness.Start(t, kind, harness.Options{})
		if _, err := member.Client(t).Put(t.Context(), "key", "the value"); err != nil {
			t.Fatal(err)
		}
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		server := grpc.NewServer()
		pb.RegisterMaintenanceServer(server, &damagingProxy{member: pb.NewMaintenanceClient(member.Conn(t))})
		go func() { _ = server.Serve(listener) }() // until Stop
		t.Cleanup(server.Stop)
		place := t.TempDir()
		for _, format := range []string{"etcd", "native"} {
			code, out, errs := run(t, "snapshot", "save", place, "--format", format, "--endpoints", listener.Addr().String())
			if code != 1 || !strings.Contains(errs, "SHA-256") {
				t.Errorf("%s as %s: exit code %d\n%s%s", kind, format, code, out, errs)
			}
		}
		if stored, err := os.ReadDir(place); err != nil || len(stored) > 0 {
			t.Errorf("%v is stored (%v)", stored, err)
		}
	}
}

// TestSaveAndKeep checks that save --keep prunes the snapshots of its own cluster, and none of another in the same
// place. A restored cluster has a new id.
func TestSaveAndKeep(t *testing.T) {
	place := t.TempDir()
	for range 2 {
		member := harness.Start(t, harness.Keelson, harness.Options{})
		for range 2 {
			code, out, errs := run(t, "snapshot", "save", place, "--keep", "1", "--endpoints", member.Endpoint())
			if code != 0 {
				t.Fatalf("exit code %d\n%s%s", code, out, errs)
			}
		}
	}
	if left, err := filepath.Glob(filepath.Join(place, "*.json")); err != nil || len(left) != 2 {
		t.Errorf("%v are left, not one of each cluster (%v)", left, err)
	}
}
