// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"sync/atomic"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"

	"keelson.io/keelson/etcdapi/portmux"
	"keelson.io/keelson/metrics"
	"keelson.io/keelson/server/options"
	"keelson.io/keelson/server/tlsinfo"
)

// tlsFiles are the TLS files for clients and for members. The pointer of a side without TLS is nil. It is also nil
// until a member with --auto-tls has generated its certificate.
type tlsFiles struct {
	metrics          *metrics.TLS
	clients, members atomic.Pointer[tlsinfo.Files]
}

// errNoCertificate refuses connections of other members until this member has generated its certificate.
var errNoCertificate = errors.New("this member has no certificate yet")

// shakeMember makes the TLS handshake with another member.
func (f *tlsFiles) shakeMember(ctx context.Context, conn net.Conn) (secure *tls.Conn, offered []string, err error) {
	files := f.members.Load()
	if files == nil {
		return nil, nil, errNoCertificate
	}
	return files.HandshakeOfHost(ctx, conn)
}

// load reads the files that the flags name, except for those that an earlier call has read.
func (f *tlsFiles) load(c *config, logger *zap.Logger) error {
	var faults []error
	for _, side := range []struct {
		name, prefix string
		info         transport.TLSInfo
		to           *atomic.Pointer[tlsinfo.Files]
	}{{"peer", "peer-", c.PeerTLS, &f.members}, {"client", "", c.ClientTLS, &f.clients}} {
		if side.info.Empty() || side.to.Load() != nil {
			continue
		}
		logger.Info("starting with "+side.name+" TLS", zap.String("tls-info", side.info.String()), zap.Strings("cipher-suites", c.CipherSuites))
		files, err := tlsinfo.Load(tlsinfo.Options{
			Info: side.info, Prefix: side.prefix, Logger: logger, Metrics: f.metrics, Clock: clockwork.NewRealClock(),
		})
		side.to.Store(files)
		faults = append(faults, err)
	}
	return errors.Join(faults...)
}

// selfCert generates the certificates of --auto-tls and --peer-auto-tls in the data directory. If the directory has
// them from an earlier start, it reuses them.
func (c *config) selfCert(logger *zap.Logger) error {
	made := func(info *transport.TLSInfo, dir string, urls types.URLs) error {
		var hosts []string
		for _, u := range urls {
			if _, _, err := net.SplitHostPort(u.Host); err == nil { // a socket has no host
				hosts = append(hosts, u.Host)
			}
		}
		made, err := transport.SelfCert(logger, filepath.Join(c.DataDir, "fixtures", dir), hosts, c.SelfSignedCertYears)
		if err != nil {
			return fmt.Errorf("cannot generate self-signed certificates: %w", err)
		}
		made.MinVersion, made.MaxVersion, made.CipherSuites = info.MinVersion, info.MaxVersion, info.CipherSuites
		made.SkipClientSANVerify, made.LocalAddr = info.SkipClientSANVerify, info.LocalAddr
		*info = made
		return nil
	}
	if c.PeerAutoTLS && c.PeerTLS.Empty() {
		if err := made(&c.PeerTLS, "peer", c.ListenPeerURLs); err != nil {
			return err
		}
	}
	if c.ClientAutoTLS && c.ClientTLS.Empty() {
		return made(&c.ClientTLS, "client", c.ClientURLs())
	}
	return nil
}

// questionTLS returns the TLS settings for questions to other members before this member has generated its certificate.
func (c *config) questionTLS() transport.TLSInfo {
	if c.PeerAutoTLS && c.PeerTLS.Empty() {
		return transport.TLSInfo{InsecureSkipVerify: true} // etcd does not verify generated certificates either
	}
	return c.PeerTLS
}

// warnOfTLS logs a warning for each TLS setting that has no effect. The texts are etcd's.
func (c *config) warnOfTLS(logger *zap.Logger) {
	if c.ClientAutoTLS && !c.ClientTLS.Empty() {
		logger.Warn("ignoring client auto TLS since certs given")
	}
	if c.PeerAutoTLS && !c.PeerTLS.Empty() {
		logger.Warn("ignoring peer auto TLS since certs given")
	}
	for _, u := range c.ClientURLs() {
		at := zap.String("client-url", u.String())
		if !options.IsSecure(u) && !c.ClientTLS.Empty() {
			logger.Warn("scheme is http or unix while key and cert files are present; ignoring key and cert files", at)
		}
		if !options.IsSecure(u) && c.ClientTLS.ClientCertAuth {
			logger.Warn("scheme is http or unix while --client-cert-auth is enabled; ignoring client cert auth for this URL", at)
		}
	}
	for _, u := range c.ListenPeerURLs {
		at := zap.String("peer-url", u.String())
		if !options.IsSecure(u) && !c.PeerTLS.Empty() {
			logger.Warn("scheme is HTTP while key and cert files are present; ignoring key and cert files", at)
		}
		if !options.IsSecure(u) && c.PeerTLS.ClientCertAuth {
			logger.Warn("scheme is HTTP while --peer-client-cert-auth is enabled; ignoring client cert auth for this URL", at)
		}
	}
	c.warnOfStrangers(logger)
}

// serveClients serves clients on l until the server stops.
func (n *node) serveClients(l listener) error {
	var handshake portmux.Handshake
	if l.secure {
		handshake = n.tls.clients.Load().Handshake
	}
	switch {
	case l.traffic != "":
		return n.server.ServeOnly(l.traffic, l.socket, handshake)
	case l.secure && l.plain:
		return n.server.ServeEither(l.socket, handshake)
	}
	return n.server.Serve(l.socket, handshake)
}

// serveMetrics serves /metrics and /health on l until the server stops. As in etcd, a client's certificate must name
// the host from which the client connects.
func (n *node) serveMetrics(l listener) error {
	var handshake portmux.Handshake
	if l.secure {
		handshake = n.tls.clients.Load().HandshakeOfHost
	}
	return n.server.ServeMetrics(l.socket, handshake)
}

// watchTLS starts watching the TLS files for changes until ctx ends. After a new CA bundle for members, this member
// reconnects, so that its own connections are verified with the new bundle.
func (n *node) watchTLS(ctx context.Context) {
	if files := n.tls.clients.Load(); files != nil {
		go files.Watch(ctx, func() error { return nil })
	}
	files := n.tls.members.Load()
	if files == nil {
		return
	}
	go files.Watch(ctx, func() error {
		if err := n.peers.Reconnect(); err != nil { // a new certificate may be there before its key
			return fmt.Errorf("cannot reconnect to the other members: %w", err)
		}
		n.logger.Info("reconnected with the other members because of a new CA bundle")
		return nil
	})
}
