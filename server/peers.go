// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jonboulle/clockwork"
	etcdversion "go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"keelson.io/keelson/etcdapi"
	"keelson.io/keelson/etcdapi/authority"
	"keelson.io/keelson/etcdapi/portmux"
	"keelson.io/keelson/internal/buildinfo"
	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/raftlog/peer"
	"keelson.io/keelson/replica"
	"keelson.io/keelson/server/bootstrap"
	"keelson.io/keelson/server/options"
	"keelson.io/keelson/server/start"
	"keelson.io/keelson/sqlstore/sqldb"
)

// handler passes messages of other members to the log, and questions about the state to the state machine.
type handler struct {
	*raftlog.Log
	machine *replica.StateMachine
}

// IsRemoved implements peer.Handler.
func (h handler) IsRemoved(member uint64) bool { return h.machine.Neighbours().IsRemoved(member) }

// VerifySnapshot implements peer.Handler.
func (h handler) VerifySnapshot(ctx context.Context, s *raftpb.Snapshot, path string) error {
	return h.machine.VerifySnapshot(ctx, s, path)
}

// newTransport creates the transport to other members. A joining member connects with the remotes at once, although its
// log does not name them yet. The leader then sends over these connections. It need not wait until its own attempts to
// connect, which began before the joining member ran, are repeated.
func newTransport(c *config, id start.Identity, remotes []bootstrap.Remote, logger *zap.Logger) (*peer.Transport, error) {
	t, err := peer.New(peer.Options{
		Logger: logger, Name: c.Name, MemberID: id.MemberID, ClusterID: id.ClusterID,
		URLs: c.InitialAdvertisePeerURLs, TLS: c.PeerTLS, SnapDir: c.Dir().Snap(), Schema: sqldb.SchemaVersion,
		ElectionTimeout: c.election(),
	})
	if err != nil {
		return nil, err
	}
	for _, r := range remotes {
		t.AddPeer(r.ID, r.PeerURLs)
	}
	return t, nil
}

// warnOfStrangers logs a warning for each peer URL that does not require a certificate. Any client of such a URL can
// stop the member, or change all data. A URL on loopback is left out if the processes of this machine need no
// certificate as clients either.
func (c *config) warnOfStrangers(logger *zap.Logger) {
	asked := func(u url.URL, info transport.TLSInfo) bool {
		return options.IsSocket(u) || options.IsSecure(u) && info.TrustedCAFile != ""
	}
	open := slices.ContainsFunc(c.ClientURLs(), func(u url.URL) bool { return !asked(u, c.ClientTLS) })
	for _, u := range c.ListenPeerURLs {
		if !asked(u, c.PeerTLS) && (isRemote(u) || !open) {
			logger.Warn("PEER TRAFFIC IS NOT PROTECTED: any client that can reach this address can stop this member and, if there are "+
				"other members, read and change all data. Set --peer-cert-file, --peer-key-file, --peer-trusted-ca-file and "+
				"--peer-client-cert-auth. In a single-node cluster, you can set --listen-peer-urls=unix://FILE instead",
				zap.String("listen-peer-url", u.String()))
		}
	}
}

// warnOfUsers logs the weaknesses of a member that has users. If a client's certificate also passes for a member's,
// authentication does not restrict the clients, since a member's requests need no permissions.
func (c *config) warnOfUsers(logger *zap.Logger) {
	if c.AuthToken == authority.SimpleToken {
		logger.Warn("simple token is not cryptographically signed") // in etcd's words
	}
	if len(c.PeerTLS.AllowedCNs)+len(c.PeerTLS.AllowedHostnames) > 0 {
		return
	}
	clients, clientsErr := os.ReadFile(c.ClientTLS.TrustedCAFile)
	members, membersErr := os.ReadFile(c.PeerTLS.TrustedCAFile)
	if clientsErr == nil && membersErr == nil && bytes.Equal(clients, members) {
		logger.Warn("AUTHENTICATION CAN BE EVADED: a client's certificate is also accepted as a member's certificate, and members have " +
			"full access. Set --peer-cert-allowed-cn, or use a separate CA for the members (--peer-trusted-ca-file)")
	}
}

// isRemote says whether other machines may connect to a URL on which this member listens.
func isRemote(u url.URL) bool { return !options.IsSocket(u) && !isLoopback(u) }

func isLoopback(u url.URL) bool {
	if u.Hostname() == "localhost" {
		return true
	}
	ip, err := netip.ParseAddr(u.Hostname())
	return err == nil && ip.IsLoopback()
}

// peerReadTimeout bounds the time in which another member must send a request's header, as in etcd. The body is bounded
// by the read timeout of the listener.
const peerReadTimeout = 5 * time.Minute

// handshakeTimeout bounds the TLS handshake of another member, as in etcd.
const handshakeTimeout = 10 * time.Second

// memberServer serves the other members as soon as the ports are bound. Until the node is open, it answers that this
// member is starting, and whether it has a log. A member that gets this answer tries again at once. Without an answer,
// it would wait for its timeout.
type memberServer struct {
	http.Server
	node   atomic.Pointer[http.Handler] // nil while the member starts
	failed chan error
	member *start.Member
}

// serveMembers serves the other members on the listeners until the server is closed.
func serveMembers(on []listener, tls *tlsFiles, member *start.Member, logger *zap.Logger) *memberServer {
	m := &memberServer{failed: make(chan error, len(on)), member: member}
	m.Server = http.Server{
		Handler:           m,
		ConnContext:       peer.ConnContext,
		ReadHeaderTimeout: peerReadTimeout,
		ErrorLog:          etcdapi.PanicLog(logger),
	}
	for _, l := range on {
		socket := l.socket
		if l.secure {
			socket = portmux.Listen(socket, clockwork.NewRealClock(), handshakeTimeout, tls.shakeMember)
		}
		go func() {
			if err := m.Serve(socket); !errors.Is(err, http.ErrServerClosed) {
				m.failed <- fmt.Errorf("cannot serve peers on %s: %w", socket.Addr(), err)
			}
		}()
	}
	return m
}

// admit passes all further requests to the node.
func (m *memberServer) admit(node http.Handler) { m.node.Store(&node) }

// ServeHTTP implements http.Handler.
func (m *memberServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if node := m.node.Load(); node != nil {
		(*node).ServeHTTP(w, r)
		return
	}
	if m.member.ServeStarting(w, r) {
		return
	}
	peer.Announce(w.Header(), buildinfo.Version, sqldb.SchemaVersion)
	w.Header().Set("X-Server-Version", etcdversion.Version) // without it, rafthttp assumes etcd 2.0
	http.Error(w, "the member is starting", http.StatusServiceUnavailable)
}
