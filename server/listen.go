// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package server

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"runtime"
	"slices"
	"syscall"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"
	"go.uber.org/zap"

	"keelson.io/keelson/etcdapi"
	"keelson.io/keelson/server/options"
)

// listener is an open port or socket. The server that serves it also closes it. The type does not embed net.Listener,
// so that no server can take a listener and ignore its other fields.
type listener struct {
	socket  net.Listener
	secure  bool            // connections begin with a TLS handshake
	plain   bool            // connections without TLS are served too
	traffic etcdapi.Traffic // what clients may send; empty: everything
}

// listeners are all listeners of a node.
type listeners struct{ clients, scrapers, members []listener }

// listen opens all listeners. On an error it closes those that it has opened.
func (c *config) listen(logger *zap.Logger) (l listeners, err error) {
	defer func() {
		if err != nil {
			l.close()
		}
	}()
	traffic, urls, both := etcdapi.Traffic(""), c.ListenClientURLs, map[string]bool{}
	if len(c.ListenClientHTTPURLs) > 0 {
		traffic = etcdapi.OnlyGRPC
	} else {
		urls, both = foldSchemes(urls)
	}
	if l.clients, err = c.listenOn(l.clients, logger, urls, traffic); err != nil {
		return l, err
	}
	for i, u := range urls {
		if both[address(u)] {
			l.clients[i].secure, l.clients[i].plain = true, true
		}
	}
	if l.clients, err = c.listenOn(l.clients, logger, c.ListenClientHTTPURLs, etcdapi.OnlyHTTP); err != nil {
		return l, err
	}
	if l.scrapers, err = c.listenOn(nil, logger, c.ListenMetricsURLs, ""); err != nil {
		return l, err
	}
	l.members, err = c.listenOn(nil, logger, c.ListenPeerURLs, "",
		transport.WithTimeout(rafthttp.ConnReadTimeout, rafthttp.ConnWriteTimeout), endSilent)
	return l, err
}

// endSilent makes the system end a member's connection if sent data are not acknowledged within the write timeout. By
// itself, the timeout ends only writes that wait for a full buffer. After the network had lost all packets, members
// would wait for the system's next attempt to send, for up to two minutes. Connections inherit the option from their
// listener, except for those of Multipath TCP. With --socket-reuse-port or --socket-reuse-address, etcd's package
// ignores all this.
func endSilent(o *transport.ListenerOptions) {
	const userTimeout = 0x12 // TCP_USER_TIMEOUT
	if runtime.GOOS != "linux" {
		return
	}
	o.ListenConfig.SetMultipathTCP(false)
	o.ListenConfig.Control = func(_, _ string, socket syscall.RawConn) error {
		var refused error
		err := socket.Control(func(fd uintptr) {
			refused = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, userTimeout, int(rafthttp.ConnWriteTimeout.Milliseconds()))
		})
		return errors.Join(err, refused)
	}
}

// foldSchemes returns one URL for each address, and the addresses that have a URL with TLS and another without TLS.
func foldSchemes(urls types.URLs) (once types.URLs, both map[string]bool) {
	first, both := map[string]bool{}, map[string]bool{} // by address: isSecure of the first URL
	for _, u := range urls {
		secure, known := first[address(u)]
		if known && secure != options.IsSecure(u) {
			both[address(u)] = true
			continue
		}
		first[address(u)] = options.IsSecure(u)
		once = append(once, u)
	}
	return once, both
}

// address returns what a listener of the URL is bound to.
func address(u url.URL) string {
	if options.IsSocket(u) {
		return "unix:" + socketPath(u)
	}
	return u.Host
}

// listenOn opens a listener for each URL and appends it to the open ones.
func (c *config) listenOn(
	to []listener, logger *zap.Logger, urls types.URLs, traffic etcdapi.Traffic, opts ...transport.ListenerOption,
) ([]listener, error) {
	if !c.Sockets.Empty() {
		opts = append(opts, transport.WithSocketOpts(&c.Sockets))
	}
	for _, u := range urls {
		var l net.Listener
		var err error
		if options.IsSocket(u) {
			l, err = listenSocket(socketPath(u))
		} else {
			// The TLS handshake is made by package portmux.
			l, err = transport.NewListenerWithOpts(u.Host, "http", opts...)
		}
		if err != nil {
			return to, fmt.Errorf("listen on %s: %w", u.String(), err)
		}
		to = append(to, listener{socket: loggedListener{l, logger}, secure: options.IsSecure(u), traffic: traffic})
	}
	return to, nil
}

// loggedListener logs why connections can't be accepted, for example for want of file descriptors. Servers don't report
// that, but try again.
type loggedListener struct {
	net.Listener
	logger *zap.Logger
}

// Accept implements net.Listener.
func (l loggedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil && !errors.Is(err, net.ErrClosed) {
		l.logger.Warn("cannot accept a connection", zap.Stringer("address", l.Addr()), zap.Error(err))
	}
	return conn, err
}

// socketPath is the file of a socket: unix:///run/k.sock names /run/k.sock, and
// unix://k.sock a file in the working directory.
func socketPath(u url.URL) string { return u.Host + u.Path }

// listenSocket listens on a Unix socket. It removes a socket that a killed process has left behind. If the file is in
// use or is no socket, listenSocket returns an error.
func listenSocket(path string) (net.Listener, error) {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return net.Listen("unix", path)
	case err != nil:
		return nil, err
	case info.Mode().Type() != os.ModeSocket:
		return nil, errors.New("the file already exists and is not a socket")
	}
	conn, err := net.Dial("unix", path)
	if err == nil {
		return nil, errors.Join(syscall.EADDRINUSE, conn.Close())
	}
	if !errors.Is(err, syscall.ECONNREFUSED) {
		return nil, err
	}
	if err := os.Remove(path); err != nil {
		return nil, err
	}
	return net.Listen("unix", path)
}

// close closes all listeners. Listeners that a server has closed already are no error.
func (l listeners) close() {
	for _, open := range slices.Concat(l.clients, l.scrapers, l.members) {
		_ = open.socket.Close()
	}
}
