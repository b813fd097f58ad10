// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package server

import (
	"fmt"
	"io"
	stdlog "log"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"keelson.io/keelson/etcdapi/peerapi"
	"keelson.io/keelson/etcdapi/portmux"
	"keelson.io/keelson/server/start"
)

// clientPortDelay is how long clients stay in the queue of their port. Most waits end sooner, and a client that is
// turned away makes a pause.
const clientPortDelay = 3 * time.Second

// startServer answers on the ports of a member that waits at its start: probes as a node without a leader does, and
// doctor's question for the reason. It speaks no HTTP/2, so a gRPC client takes the member for down, and uses another.
type startServer struct {
	listeners *listeners
	tls       *tlsFiles
	member    *start.Member

	once    sync.Once
	server  http.Server
	closing chan struct{}
	serving sync.WaitGroup
}

// open begins to answer, unless the server is open or closed.
func (s *startServer) open() {
	s.once.Do(func() {
		s.closing = make(chan struct{})
		s.server = http.Server{Handler: s.handler(), ReadHeaderTimeout: peerReadTimeout, ErrorLog: stdlog.New(io.Discard, "", 0), Protocols: new(http.Protocols)}
		s.server.Protocols.SetHTTP1(true)
		s.serve(s.listeners.scrapers)
		if !s.member.ChecksSplitBrain() && s.member.Backups == nil {
			return
		}
		s.serving.Go(func() {
			select {
			case <-time.After(clientPortDelay):
				s.serve(s.listeners.clients)
			case <-s.closing:
			}
		})
	})
}

// serve borrows listeners.
func (s *startServer) serve(on []listener) {
	for i, l := range on {
		shared := share(l.socket)
		on[i].socket = shared
		socket := net.Listener(shared.borrow())
		if l.secure {
			socket = portmux.Listen(socket, clockwork.NewRealClock(), handshakeTimeout, s.tls.clients.Load().HandshakeOfHost)
		}
		s.serving.Go(func() { _ = s.server.Serve(socket) }) // which gives the socket back in the end
	}
}

// close returns when the node can have the listeners.
func (s *startServer) close() {
	s.once.Do(func() {})
	if s.closing != nil {
		close(s.closing)
		_ = s.server.Close()
		s.serving.Wait()
		s.closing = nil
	}
}

func (s *startServer) handler() http.Handler {
	why := func() string {
		if reason := s.member.Process().Reason; reason != nil {
			return reason.What
		}
		return "the member is starting"
	}
	mux := http.NewServeMux()
	mux.Handle("/metrics", promhttp.Handler())
	mux.HandleFunc(start.Path, func(w http.ResponseWriter, _ *http.Request) {
		p := s.member.Process()
		peerapi.WriteJSON(w, start.Process{Name: p.Name, Phase: p.Phase, Reason: p.Reason})
	})
	mux.HandleFunc("/health", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("serializable") == "true" {
			_, _ = io.WriteString(w, `{"health":"true","reason":""}`)
			return
		}
		http.Error(w, `{"health":"false","reason":"RAFT NO LEADER"}`, http.StatusServiceUnavailable)
	})
	mux.HandleFunc("/livez", func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprintln(w, "ok") })
	mux.HandleFunc("/readyz", func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "[-]linearizable_read failed: "+why(), http.StatusServiceUnavailable)
	})
	return mux
}

// sharedListener is a listener that a server can borrow. The port stays open when that server ends.
type sharedListener struct {
	accepted <-chan accepted
	addr     net.Addr
	closed   chan struct{}
	close    func() error
}

type accepted struct {
	conn net.Conn
	err  error
}

// share takes over a listener.
func share(root net.Listener) *sharedListener {
	all := make(chan accepted)
	closed := make(chan struct{})
	go func() {
		for {
			conn, err := root.Accept()
			select {
			case all <- accepted{conn, err}:
			case <-closed:
				if err == nil {
					_ = conn.Close() // nothing was sent
				}
				return
			}
		}
	}()
	return &sharedListener{all, root.Addr(), closed, sync.OnceValue(func() error {
		close(closed)
		return root.Close()
	})}
}

// borrow returns a listener whose Close leaves this one open.
func (l *sharedListener) borrow() *sharedListener {
	closed := make(chan struct{})
	return &sharedListener{l.accepted, l.addr, closed, sync.OnceValue(func() error {
		close(closed)
		return nil
	})}
}

// Accept implements net.Listener.
func (l *sharedListener) Accept() (net.Conn, error) {
	select {
	case a := <-l.accepted:
		return a.conn, a.err
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Addr implements net.Listener.
func (l *sharedListener) Addr() net.Addr { return l.addr }

// Close implements net.Listener.
func (l *sharedListener) Close() error { return l.close() }
