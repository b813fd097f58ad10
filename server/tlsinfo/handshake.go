// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package tlsinfo

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"

	"go.uber.org/zap"
)

// Handshake makes the TLS handshake with a client. It returns the secure connection and the application protocols that
// the client offered. A refused client is logged, as in etcd. The caller closes conn after an error.
func (f *Files) Handshake(ctx context.Context, conn net.Conn) (secure *tls.Conn, offered []string, err error) {
	h := &hello{Conn: conn}
	secure = tls.Server(h, f.front)
	if err := secure.HandshakeContext(ctx); err != nil {
		f.rejected(secure, err)
		return nil, nil, err
	}
	return secure, h.offered, nil
}

// HandshakeOfHost makes the handshake and checks that the client's certificate names the host from which the client
// connects, if it names any host. etcd requires this of other members and of clients that read metrics. Clients of a
// Unix socket have no host and are not checked.
func (f *Files) HandshakeOfHost(ctx context.Context, conn net.Conn) (secure *tls.Conn, offered []string, err error) {
	secure, offered, err = f.Handshake(ctx, conn)
	if err != nil || f.opts.Info.SkipClientSANVerify || conn.RemoteAddr().Network() == "unix" {
		return secure, offered, err
	}
	if certs := secure.ConnectionState().PeerCertificates; len(certs) > 0 {
		if err := checkSAN(ctx, net.DefaultResolver, certs[0], conn.RemoteAddr().String()); err != nil {
			f.rejected(secure, err)
			return nil, nil, err
		}
	}
	return secure, offered, nil
}

// hello is a connection that records the protocols that the client offered.
type hello struct {
	net.Conn
	offered []string
}

func (f *Files) greet(info *tls.ClientHelloInfo) (*tls.Config, error) {
	info.Conn.(*hello).offered = info.SupportedProtos
	return f.newest(), nil
}

// rejected logs why a client was refused. The messages are etcd's.
func (f *Files) rejected(conn *tls.Conn, err error) {
	log, message := f.opts.Logger.Warn, "rejected connection on client endpoint"
	if errors.Is(err, io.EOF) {
		log = f.opts.Logger.Debug // the client closed the connection, as port checks do
	}
	if f.opts.Prefix != "" {
		message = "rejected connection on peer endpoint"
	}
	state := conn.ConnectionState()
	fields := []zap.Field{zap.String("remote-addr", conn.RemoteAddr().String()), zap.String("server-name", state.ServerName)}
	if len(state.PeerCertificates) > 0 {
		cert := state.PeerCertificates[0]
		ips := make([]string, len(cert.IPAddresses))
		for i, ip := range cert.IPAddresses {
			ips[i] = ip.String()
		}
		fields = append(fields, zap.Strings("ip-addresses", ips), zap.Strings("dns-names", cert.DNSNames))
	}
	log(message, append(fields, zap.Error(err))...)
}
