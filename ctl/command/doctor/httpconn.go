// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"strings"
	"sync"
)

var (
	errOnlyGRPC = errors.New("the port serves only gRPC")
	errNotHTTP  = errors.New("the response is not HTTP")
)

// httpDialer makes the connections of an http.Transport.
type httpDialer struct {
	net.Dialer
	config *tls.Config // nil for the defaults
	socket string      // replaces each address, unless it is empty
}

func (d *httpDialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if d.socket != "" {
		return d.DialContext(ctx, "unix", d.socket)
	}
	return d.DialContext(ctx, network, address)
}

func (d *httpDialer) plain(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := d.dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return newHTTPConn(conn), nil
}

func (d *httpDialer) secure(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := d.dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	config := cmp.Or(d.config.Clone(), new(tls.Config))
	config.ServerName, _, _ = hostOf(address)
	secured := tls.Client(conn, config)
	if err := secured.HandshakeContext(ctx); err != nil {
		_ = conn.Close() // it has carried no request
		return nil, err
	}
	return newHTTPConn(secured), nil
}

// httpConn turns a response in another protocol into a plain error, because net/http would quote the raw bytes. It also
// delays reading until the request is sent: a gRPC server speaks first, and net/http would log its early bytes.
type httpConn struct {
	net.Conn
	mayRead   chan struct{} // closed by the first Write, or by Close
	allowRead func()
	isHTTP    bool
}

func newHTTPConn(conn net.Conn) *httpConn {
	mayRead := make(chan struct{})
	return &httpConn{Conn: conn, mayRead: mayRead, allowRead: sync.OnceFunc(func() { close(mayRead) })}
}

// Write implements net.Conn.
func (c *httpConn) Write(data []byte) (int, error) {
	defer c.allowRead()
	return c.Conn.Write(data)
}

// Close implements net.Conn.
func (c *httpConn) Close() error {
	defer c.allowRead()
	return c.Conn.Close()
}

// Read implements net.Conn. Errors: errOnlyGRPC, errNotHTTP, and those of the connection.
func (c *httpConn) Read(data []byte) (int, error) {
	const (
		version  = "HTTP/"
		typeAt   = 3 // in the header of a frame of HTTP/2
		settings = 4 // the type of a server's first frame
	)
	<-c.mayRead
	n, err := c.Conn.Read(data)
	switch {
	case c.isHTTP || n == 0:
	case strings.HasPrefix(version, string(data[:min(n, len(version))])):
		c.isHTTP = true
	case n > typeAt && data[0] == 0 && data[typeAt] == settings:
		return 0, errOnlyGRPC
	default:
		return 0, errNotHTTP
	}
	return n, err
}
