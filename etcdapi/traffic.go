// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"errors"
	"io"
	"net"
	"sync"

	"go.uber.org/zap"

	"keelson.io/keelson/etcdapi/portmux"
)

// Serve serves gRPC and HTTP clients on l, from when the server is ready until Stop. With a handshake, clients must use
// TLS. It returns nil after Stop. It may be called for several listeners.
func (s *Server) Serve(l net.Listener, handshake portmux.Handshake) error {
	return s.serve(portmux.New(s.ofClients(l, forHTTP), s.opts.Clock, s.opts.firstBytesTimeout, handshake), announcement(handshake))
}

// ServeEither is Serve for clients with and without TLS.
func (s *Server) ServeEither(l net.Listener, handshake portmux.Handshake) error {
	return s.serve(portmux.NewEither(s.ofClients(l, forHTTP), s.opts.Clock, s.opts.firstBytesTimeout, handshake), servingPlain, servingSecure)
}

// Log lines for each kind of listener, in etcd's words.
const (
	servingPlain  = "serving client traffic insecurely; this is strongly discouraged!"
	servingSecure = "serving client traffic securely"
)

// announcement returns the log line of a listener with a handshake, or without one.
func announcement(handshake portmux.Handshake) string {
	if handshake == nil {
		return servingPlain
	}
	return servingSecure
}

// ofClients returns l with a bounded number of connections, of type *clientConn.
func (s *Server) ofClients(l net.Listener, to purpose) net.Listener {
	return boundedListener{clientListener{l, s.opts.Clock, &s.connections.open}, &s.connections, to}
}

func (s *Server) serve(mux *portmux.Mux, announcements ...string) error {
	if !s.keep(mux) {
		return mux.Close()
	}
	if !s.begin() {
		return nil // Stop has closed the listener
	}
	var serving sync.WaitGroup
	defer serving.Wait()
	var grpcErr, httpErr error
	serving.Go(func() { grpcErr = s.grpc.Serve(boundedListener{mux.GRPC(), &s.connections, forGRPC}) })
	serving.Go(func() { httpErr = s.http.Serve(mux.HTTP()) })
	for _, text := range announcements {
		s.opts.Logger.Info(text, zap.String("traffic", "grpc+http"), zap.String("address", mux.GRPC().Addr().String()))
	}
	err := mux.Serve()
	serving.Wait()
	return s.serveError(errors.Join(err, grpcErr, httpErr))
}

// begin waits until the cluster knows this member, and announces that clients are served. It returns false if the
// server stops before.
func (s *Server) begin() bool {
	select {
	case <-s.published:
	case <-s.stop.Done():
		return false
	}
	s.serving.Do(func() { close(s.ready) })
	s.opts.Logger.Info("ready to serve client requests")
	return true
}

// ServeMetrics serves /metrics and the health checks on l until Stop. With a handshake, clients must use TLS.
func (s *Server) ServeMetrics(l net.Listener, handshake portmux.Handshake) error {
	l = portmux.Listen(s.ofClients(l, forMetrics), s.opts.Clock, s.opts.firstBytesTimeout, handshake)
	return s.serveError(s.observe.Serve(l))
}

// serveError returns err, but nil after Stop, which causes such errors.
func (s *Server) serveError(err error) error {
	if s.stop.Err() != nil {
		return nil
	}
	return err
}

// keep notes a listener that Stop must close. It returns false if Stop was called already.
func (s *Server) keep(open io.Closer) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stop.Err() != nil {
		return false
	}
	s.open = append(s.open, open)
	return true
}

// Traffic is the kind of traffic of a listener that does not serve both gRPC and HTTP.
type Traffic string

// The kinds of traffic.
const (
	OnlyGRPC Traffic = "grpc"
	OnlyHTTP Traffic = "http"
)

// ServeOnly is Serve for one kind of traffic, so it does not inspect the first bytes of a connection. With a handshake,
// clients must use TLS.
func (s *Server) ServeOnly(traffic Traffic, l net.Listener, handshake portmux.Handshake) error {
	to := forHTTP
	if traffic == OnlyGRPC {
		to = forGRPC
	}
	l = portmux.Listen(s.ofClients(l, to), s.opts.Clock, s.opts.firstBytesTimeout, handshake)
	l = &onceListener{Listener: l} // both Stop and the serving server close it
	if !s.keep(l) {
		return l.Close()
	}
	if !s.begin() {
		return nil // Stop has closed the listener
	}
	s.opts.Logger.Info(announcement(handshake), zap.String("traffic", string(traffic)), zap.String("address", l.Addr().String()))
	if traffic == OnlyGRPC {
		return s.serveError(s.grpc.Serve(l))
	}
	return s.serveError(s.onlyHTTP.Serve(l))
}

// onceListener can be closed more than once.
type onceListener struct {
	net.Listener
	once sync.Once
	err  error
}

// Close implements net.Listener.
func (l *onceListener) Close() error {
	l.once.Do(func() { l.err = l.Listener.Close() })
	return l.err
}
