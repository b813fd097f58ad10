// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/etcdapi/objectspb"
	"keelson.io/keelson/test/harness"
)

// serveTLS adds a listener for clients with TLS.
func (n *node) serveTLS() (url string, client *http.Client) {
	n.t.Helper()
	ca := harness.NewAuthority(n.t, "ca")
	pair := ca.Issue(harness.Leaf{CN: "server", Hosts: []string{"127.0.0.1"}})
	certificate, err := tls.LoadX509KeyPair(pair.CertFile, pair.KeyFile)
	if err != nil {
		n.t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		n.t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() {
		served <- n.Serve(l, func(ctx context.Context, conn net.Conn) (*tls.Conn, []string, error) {
			var offered []string
			secure := tls.Server(conn, &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
				offered = hello.SupportedProtos
				return &tls.Config{Certificates: []tls.Certificate{certificate}, NextProtos: []string{"h2"}}, nil
			}})
			return secure, offered, secure.HandshakeContext(ctx)
		})
	}()
	transport := &http.Transport{ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{RootCAs: ca.Pool()}}
	n.t.Cleanup(func() {
		transport.CloseIdleConnections()
		n.close()
		if err := <-served; err != nil {
			n.t.Error(err)
		}
	})
	return "https://" + l.Addr().String(), &http.Client{Transport: transport}
}

// callByHTTP makes a gRPC call with an HTTP client, which also offers HTTP/1. Only the server knows the timeout. It has
// gRPC's format, and is empty for a call without a deadline.
func callByHTTP(ctx context.Context, c *http.Client, url, timeout string, request proto.Message) (*http.Response, error) {
	message, err := proto.Marshal(request)
	if err != nil {
		return nil, err
	}
	frame := binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message)))
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(append(frame, message...)))
	if err != nil {
		return nil, err
	}
	r.Header.Set("Content-Type", "application/grpc")
	r.Header.Set("TE", "trailers")
	if timeout != "" {
		r.Header.Set("Grpc-Timeout", timeout)
	}
	return c.Do(r)
}

// A client that does not read its response can delay the server's stop no longer than other clients can.
func TestStopWithStuckClients(t *testing.T) {
	n := startNode(t, t.TempDir(), Options{})
	c, ctx := n.client(), testContext(t)
	for i := range 160 {
		if _, err := c.Put(ctx, fmt.Sprintf("key/%03d", i), strings.Repeat("x", 64<<10)); err != nil {
			t.Fatal(err)
		}
	}
	url, web := n.serveTLS()
	all := &pb.RangeRequest{Key: []byte("key/"), RangeEnd: []byte("key0")}
	stuck, err := callByHTTP(ctx, web, url+pb.KV_Range_FullMethodName, "", all)
	if err != nil || stuck.ProtoMajor != 2 || stuck.StatusCode != http.StatusOK {
		t.Fatalf("%v, %v", stuck, err)
	}
	defer stuck.Body.Close()
	if n.inFlight() == 0 {
		t.Error("the answer is not counted")
	}
	n.closed = true
	bounded, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	stopped := make(chan error, 1)
	go func() { stopped <- n.Stop(bounded) }()
	select {
	case err := <-stopped:
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("stop: %v", err)
		}
	case <-time.After(20 * time.Second):
		t.Error("the server does not stop")
		_ = stuck.Body.Close()
		<-stopped
	}
	eventually(t, "nothing is on its way", func() bool { return n.inFlight() == 0 })
	if err := errors.Join(<-n.serve, n.log.Stop(ctx), n.store.Close(ctx)); err != nil {
		t.Error(err)
	}
}

// A client whose process is stopped blocks the lists of others for a limited time only.
func TestStalledClientIsCut(t *testing.T) {
	n := startFull(t, Options{clientStallTimeout: 500 * time.Millisecond})
	other := n.client()
	for name, test := range map[string]struct {
		ask  func(context.Context, *clientv3.Client) error
		want codes.Code
	}{
		"a list":   {list, codes.OK}, // the client repeats the request
		"versions": {listVersions, codes.Unavailable},
	} {
		t.Run(name, func(t *testing.T) {
			ctx := testContext(t)
			var gate stallGate
			stalled, _ := n.stallable(&gate)
			if _, err := stalled.Get(ctx, "key/00"); err != nil {
				t.Fatal(err)
			}
			gate.shut.Lock()
			open := sync.OnceFunc(gate.shut.Unlock)
			defer open()
			done := make(chan error, 1)
			go func() { done <- test.ask(ctx, stalled) }()
			eventually(t, "the answer is on its way", func() bool { return n.inFlight() >= listBytes/2 })
			if err := list(testContext(t), other); err != nil {
				t.Errorf("another client's list: %v", err)
			}
			open()
			if err := <-done; status.Code(err) != test.want {
				t.Errorf("the stalled client got %v, want %v", err, test.want)
			}
			eventually(t, "nothing is on its way", func() bool { return n.inFlight() == 0 })
		})
	}
}

// A client that never reads some of its responses, and reads others on the same connection, blocks the lists of others
// for a limited time only.
func TestForgottenStreamsAreCut(t *testing.T) {
	n := startFull(t, Options{clientStallTimeout: 500 * time.Millisecond})
	ctx := testContext(t)
	if _, err := n.client().Put(ctx, "small", strings.Repeat("x", 32<<10)); err != nil {
		t.Fatal(err)
	}
	forgetful, _ := n.stallable(new(stallGate)) // its streams have a small window
	kv := pb.NewKVClient(forgetful.ActiveConnection())
	eventually(t, "the forgotten streams take much memory", func() bool {
		if _, err := kv.RangeStream(ctx, &pb.RangeRequest{Key: []byte("key/"), RangeEnd: []byte("key0")}); err != nil {
			t.Fatal(err)
		}
		return n.inFlight() > listBytes/2
	})
	reading, stop := context.WithCancel(ctx)
	var reader sync.WaitGroup
	reader.Go(func() {
		for reading.Err() == nil {
			_, _ = forgetful.Get(reading, "small") // fails when the connection is closed
			<-time.After(10 * time.Millisecond)    // far less than the stall timeout
		}
	})
	if err := list(testContext(t), n.client()); err != nil {
		t.Errorf("another client's list: %v", err)
	}
	stop()
	reader.Wait()
}

func listVersions(ctx context.Context, c *clientv3.Client) error {
	_, _, err := versionsOf(ctx, objectspb.NewObjectsClient(c.ActiveConnection()), &objectspb.VersionsRequest{
		Ranges: allBelow("key/"),
	})
	return err
}
