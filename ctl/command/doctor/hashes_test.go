// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"context"
	"io"
	"net"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"keelson.io/keelson/ctl/cli"
)

// slowHasher needs half an hour for a hash. It says at once whether its client would wait that long.
type slowHasher struct {
	pb.UnimplementedMaintenanceServer
}

func (slowHasher) HashKV(ctx context.Context, _ *pb.HashKVRequest) (*pb.HashKVResponse, error) {
	if end, _ := ctx.Deadline(); time.Until(end) < 30*time.Minute {
		return nil, context.DeadlineExceeded
	}
	return &pb.HashKVResponse{Hash: 7}, nil
}

func TestTimeForAHashGrowsWithTheStore(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	pb.RegisterMaintenanceServer(server, slowHasher{})
	go func() { _ = server.Serve(listener) }()
	defer server.Stop()
	endpoint := listener.Addr().String()
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = client.Close() }()
	for size, want := range map[int64]level{1 << 20: levelWarning, 8 << 30: levelOK} {
		c := &clusterChecker{Env: &cli.Env{Streams: cli.Streams{Err: io.Discard}}, examination: &examination{}, client: client}
		for range 2 {
			c.Members = append(c.Members, &probedMember{Endpoint: endpoint, Size: size, status: &pb.StatusResponse{}})
		}
		c.compareHashes(t.Context())
		if got := c.merged(); len(got) != 1 || got[0].Level != want {
			t.Errorf("%d bytes: %+v, want %s", size, got, want)
		}
	}
}
