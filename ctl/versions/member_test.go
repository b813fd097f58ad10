// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package versions

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"keelson.io/keelson/etcdapi/objectspb"
)

// olderMember answers as 0.6.0 does, which ignores the ranges of a request and therefore finds no version.
type olderMember struct {
	objectspb.UnimplementedObjectsServer
}

func (olderMember) Versions(_ *objectspb.VersionsRequest, stream grpc.ServerStreamingServer[objectspb.VersionsResponse]) error {
	return stream.Send(&objectspb.VersionsResponse{Period: &objectspb.Period{Until: 10}})
}

// TestOlderMember wants an error instead of an empty history.
func TestOlderMember(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	objectspb.RegisterObjectsServer(server, olderMember{})
	go func() { _ = server.Serve(listener) }() // ends with Stop
	defer server.Stop()
	conn, err := grpc.NewClient(listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }() // it has only read

	member := &Member{conn: conn, newest: 10}
	_, err = member.Read(ctx, Query{}, func(Version) error { return nil })
	if !errors.Is(err, errOlder) {
		t.Errorf("got %v, want %v", err, errOlder)
	}
}
