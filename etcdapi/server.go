// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"runtime"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/experimental"
	grpchealth "google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"keelson.io/keelson/etcdapi/authority"
	"keelson.io/keelson/etcdapi/codec"
	"keelson.io/keelson/etcdapi/integrity"
	"keelson.io/keelson/etcdapi/lessor"
	"keelson.io/keelson/etcdapi/objectspb"
	"keelson.io/keelson/etcdapi/quota"
	"keelson.io/keelson/raftlog/health"
	"keelson.io/keelson/replica"
	"keelson.io/keelson/sqlstore"
)

// Parts are what a Server serves. The caller opens them. After Stop it must close the log and then the store. Stop
// closes the others.
type Parts struct {
	Store        *sqlstore.Store
	Log          Log
	StateMachine *replica.StateMachine
	Lessor       *lessor.Lessor
	// Authority is the one that the store was opened with.
	Authority *authority.Authority
	// Ledger observes the store since it was opened. Without it, the quota has no margin and no limits.
	Ledger *quota.Ledger
	// PeerTransport carries questions to other members. Default: http.DefaultTransport.
	PeerTransport http.RoundTripper
}

// Server is etcd's API over one store and log.
type Server struct {
	opts      *Options
	lessor    *lessor.Lessor
	auth      *authority.Authority
	integrity *integrity.Checker
	members   *peerEndpoints
	grpc      *grpc.Server
	health    *grpchealth.Server
	inner     *clientv3.Client // of elections and locks
	gateway   *gateway         // nil when it is disabled
	http      *http.Server
	onlyHTTP  *http.Server // for listeners that are not for gRPC
	observe   *http.Server // for listeners of metrics

	connections connections

	stop       context.Context
	cancel     context.CancelFunc // ends stop
	published  chan struct{}      // closed when the cluster knows this member
	ready      chan struct{}      // see Ready
	serving    sync.Once          // closes ready
	background sync.WaitGroup

	mu   sync.Mutex
	open []io.Closer // listeners
}

// maxSendBytes is the largest response that gRPC can send.
const maxSendBytes = 1<<31 - 1

// maxHeaderBytes bounds the headers of a request. The server keeps them until the request ends, and a client needs no
// user to begin a request. gRPC's default is 16 MiB, which a client can compress to 4 KB.
const maxHeaderBytes = 16 << 10

// readBufferBytes is the size of the buffer that each connection keeps for reading. kube-apiserver opens one connection
// for each resource. gRPC's default is four times as much.
const readBufferBytes = 8 << 10

// connWindowBytes is how much a client may send on a connection before the server has read it. gRPC's default starts
// with 64 KiB and measures the connection with pings to find a better size, up to this one. On a fast connection, that
// takes a ping for each request, which costs a tenth of the CPU time of a put. Without the measurement, the window of a
// single request stays at 64 KiB: a client sends the rest of a larger request one round trip later.
const connWindowBytes = 16 << 20

// NewServer returns a server that takes part in its cluster: it publishes its attributes and, when it leads, keeps
// leases. It serves no clients until Serve.
func NewServer(opts Options, parts Parts) (*Server, error) {
	return assemble(opts, parts).start()
}

// start makes the server and starts its background work.
func (a *assembly) start() (*Server, error) {
	gateway, err := a.newGateway()
	if err != nil {
		a.cancel()
		return nil, err
	}
	gate := a.newGate()
	s := &Server{
		opts: a.opts, lessor: a.Lessor, auth: a.Authority, integrity: a.newIntegrityChecker(), members: a.newPeerEndpoints(),
		gateway: gateway, stop: a.stop, cancel: a.cancel, published: make(chan struct{}), ready: a.ready,
		connections: connections{refused: refusals{opts: a.opts, count: a.metrics.RefusedConnections}},
	}
	s.grpc, s.health, s.inner = a.newGRPC(gate)
	endpoints := a.newEndpoints(gateway)
	all, observing := endpoints.handler(), endpoints.observing()
	s.http, s.onlyHTTP, s.observe = newHTTP(a.opts, grpcOr(s.grpc, a.opts.maxMessageBytes(), all)), newHTTP(a.opts, all), newHTTP(a.opts, observing)

	a.StateMachine.Observe(a.metrics.replicaEvents())
	promoted := make(chan struct{}, 1)
	for _, job := range []func(){
		a.elections.watch, a.autoCompact, a.versions.watchDowngrade,
		func() { a.leases.followLeader(a.StateMachine.EmptyApplied(), promoted) },
		func() {
			a.newMonitor().run(func(v health.Verdict) {
				gate.endStreams(v)
				s.health.SetServingStatus("", servingStatus(v))
			})
		},
		func() { a.versions.lead(promoted) },
		func() { s.integrity.Run(a.stop) },
		func() {
			for sleep(a.stop, a.opts.Clock, a.opts.ElectionTimeout) {
				a.withdrawAlarms()
			}
		},
		func() { a.quota.Run(a.stop) },
		func() { a.reserve.Run(a.stop) },
		func() { a.culprits.Run(a.stop) },
		func() {
			if a.publish() {
				a.quota.Inherit()
				close(s.published)
			}
		},
	} {
		s.background.Go(job)
	}
	if gateway != nil {
		s.background.Go(func() { gateway.serve(s.grpc, a.opts.Logger) })
	}
	return s, nil
}

// servingStatus is the answer of gRPC's health service. Clients that ask it avoid a member that is not serving.
func servingStatus(v health.Verdict) healthpb.HealthCheckResponse_ServingStatus {
	if v.Refuses {
		return healthpb.HealthCheckResponse_NOT_SERVING
	}
	return healthpb.HealthCheckResponse_SERVING
}

// newGRPC returns the gRPC server, its health service, and the client that elections and locks use within the process.
func (a *assembly) newGRPC(gate *gate) (*grpc.Server, *grpchealth.Server, *clientv3.Client) {
	server := grpc.NewServer(append(a.opts.tracingOptions(),
		grpc.Creds(shaken{insecure.NewCredentials()}),
		grpc.ForceServerCodecV2(countingCodec{codec.Codec{MaxTxnParts: a.opts.maxTxnParts()}, a.metrics}),
		grpc.UnaryInterceptor(gate.interceptUnary),
		grpc.StreamInterceptor(gate.interceptStream),
		grpc.MaxRecvMsgSize(a.opts.maxMessageBytes()),
		grpc.MaxSendMsgSize(maxSendBytes),
		grpc.MaxHeaderListSize(2*maxHeaderBytes), // the gateway adds to the headers that it passes on
		experimental.BufferPool(codec.Buffers()),
		grpc.ReadBufferSize(readBufferBytes),
		grpc.StaticConnWindowSize(connWindowBytes),
		grpc.MaxConcurrentStreams(a.opts.MaxConcurrentStreams),
		grpc.NumStreamWorkers(uint32(64*runtime.GOMAXPROCS(0))),
		grpc.ConnectionTimeout(a.opts.firstBytesTimeout), // a stop waits for the handshakes of connections
		grpc.KeepaliveEnforcementPolicy(a.opts.clientPings()),
		grpc.KeepaliveParams(a.opts.pings()),
	)...)
	kv, watch := a.newKV(), a.newWatch()
	codec.RegisterKVServer(server, kv)
	pb.RegisterWatchServer(server, watch)
	pb.RegisterLeaseServer(server, a.leases)
	inner := registerCoordination(server, a.opts, coordination{kv: kv, lease: a.leases, watch: watch})
	pb.RegisterClusterServer(server, a.cluster)
	pb.RegisterMaintenanceServer(server, a.newMaintenance())
	pb.RegisterAuthServer(server, a.newAuth())
	objectspb.RegisterObjectsServer(server, &objectsService{store: a.Store, auth: a.Authority, inFlight: a.inFlight, hasBackups: a.opts.HasBackups})
	objectspb.RegisterSpaceServer(server, &spaceService{finder: a.culprits, auth: a.Authority, stop: a.stop})
	health := grpchealth.NewServer() // serving, for the whole server
	healthpb.RegisterHealthServer(server, health)
	a.metrics.rpc.initialize(server.GetServiceInfo())
	return server, health, inner
}

func newHTTP(opts *Options, handler http.Handler) *http.Server {
	streams := cmp.Or(opts.MaxConcurrentStreams, math.MaxUint32) // net/http would take 0 for a small limit
	return &http.Server{
		Handler:           handler,
		ReadHeaderTimeout: readHeaderTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		ConnContext:       withConn,
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams:          int(min(streams, math.MaxInt32)),
			MaxReceiveBufferPerConnection: connWindowBytes, // one stream that is not read must not stop the others
		},
		ErrorLog: PanicLog(opts.Logger),
	}
}

// readHeaderTimeout is how long a client may take to send the header of a request.
const readHeaderTimeout = 5 * time.Minute

// PeerHandler answers the other members of the cluster at etcd's endpoints. raft gets the requests below /raft.
func (s *Server) PeerHandler(raft http.Handler) http.Handler { return s.members.handler(raft) }

// Ready returns a channel that is closed when the cluster knows this member and the first Serve accepts requests.
func (s *Server) Ready() <-chan struct{} { return s.ready }

// Stop closes the listeners, ends streams and waits for running requests: first for those over HTTP, then for those
// over gRPC. It waits for each kind until ctx ends, but no longer than the request timeout. Then it cuts off the rest,
// usually requests whose clients do not read the responses, and returns the error of the context. The log must still be
// running.
func (s *Server) Stop(ctx context.Context) error {
	s.mu.Lock()
	s.cancel()
	open := s.open
	s.open = nil
	s.mu.Unlock()
	s.health.Shutdown()
	s.auth.EndWaiting()

	var errs []error
	for _, o := range open {
		errs = append(errs, o.Close())
	}
	bounded, cancel := s.opts.bounded(ctx)
	defer cancel()
	for _, h := range []*http.Server{s.http, s.onlyHTTP, s.observe} {
		if err := h.Shutdown(bounded); err != nil {
			// The gRPC server would wait for the calls on these connections.
			errs = append(errs, fmt.Errorf("etcdapi: HTTP requests cut off: %w", err), h.Close())
		}
	}
	finished := make(chan struct{})
	go func() {
		defer close(finished)
		s.grpc.GracefulStop()
	}()
	bounded, cancel = s.opts.bounded(ctx)
	defer cancel()
	var late error
	select {
	case <-finished:
	case <-bounded.Done():
		late = bounded.Err()
	}
	// The only possible error is that its context has ended, which is intended.
	_ = s.inner.Close()
	if late != nil {
		errs = append(errs, fmt.Errorf("etcdapi: gRPC requests cut off: %w", late))
		s.grpc.Stop()
		<-finished
	}
	if s.gateway != nil {
		errs = append(errs, s.gateway.conn.Close())
	}
	s.background.Wait()
	s.lessor.Close()
	s.auth.Close()
	return errors.Join(errs...)
}
