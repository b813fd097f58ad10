// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"

	"keelson.io/keelson/ctl/settings"
	"keelson.io/keelson/etcdapi/peerapi"
	"keelson.io/keelson/server/start"
)

// askPeerLimit bounds a question to a member. It is above the time of an election.
const askPeerLimit = 3 * time.Second

// peers asks members as the member of this node would.
type peers struct {
	*peerapi.Client
	own []string // the peer URLs of this node's member
}

func newPeers(m *settings.Member) (*peers, error) {
	tls := &m.PeerTLS
	cert, certErr := m.Path(cmp.Or(tls.ClientCertFile, tls.CertFile))
	key, keyErr := m.Path(cmp.Or(tls.ClientKeyFile, tls.KeyFile))
	caFile, caErr := m.Path(tls.TrustedCAFile)
	if err := cmp.Or(certErr, keyErr, caErr); err != nil {
		return nil, fmt.Errorf("cannot determine the paths of the peer certificates from the settings in %s: %w. "+
			"Stop and start the member manually",
			m.File, err)
	}
	// Members with --peer-auto-tls have no certificate in their settings, and don't verify each other.
	files := transport.TLSInfo{CertFile: cert, KeyFile: key, TrustedCAFile: caFile, InsecureSkipVerify: cert == ""}
	t, err := transport.NewTransport(files, askPeerLimit)
	if err != nil {
		return nil, fmt.Errorf("cannot load the peer certificates that are configured in %s: %w", m.File, err)
	}
	t.Proxy = nil
	p := &peers{Client: peerapi.NewClient(t)}
	if m.Given["initial-advertise-peer-urls"] {
		p.own = m.InitialAdvertisePeerURLs.StringSlice()
	}
	for _, u := range m.ListenPeerURLs {
		if ip := net.ParseIP(u.Hostname()); ip.IsUnspecified() {
			u.Host = net.JoinHostPort("127.0.0.1", u.Port())
		}
		if !slices.Contains(p.own, u.String()) {
			p.own = append(p.own, u.String())
		}
	}
	return p, nil
}

// firstAnswer asks one member at its URLs, until one answers.
func firstAnswer[T any](ctx context.Context, urls []string, ask func(context.Context, string) (T, error)) (answer T, err error) {
	err = errors.New("the member has no peer URL")
	for _, url := range urls {
		ctx, cancel := context.WithTimeout(ctx, askPeerLimit)
		answer, err = ask(ctx, url)
		cancel()
		if err == nil {
			break
		}
	}
	return answer, err
}

// serves returns nil if this node's member has done a linearizable read.
func (p *peers) serves(ctx context.Context) error {
	_, err := firstAnswer(ctx, p.own, p.NewestCluster)
	return err
}

// listens returns nil if this node's member has opened its peer port.
func (p *peers) listens(ctx context.Context) error { return Accepts(ctx, p.own) }

// Accepts returns nil if something listens at one of a member's URLs.
func Accepts(ctx context.Context, urls []string) error {
	_, err := firstAnswer(ctx, urls, func(ctx context.Context, text string) (bool, error) {
		u, err := url.Parse(text)
		if err != nil {
			return false, err
		}
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", u.Host)
		if err != nil {
			return false, err
		}
		return true, conn.Close()
	})
	return err
}

// waitsFor returns why this node's member waits for a person at its start, or nil.
func (p *peers) waitsFor(ctx context.Context) *start.Reason {
	process, err := firstAnswer(ctx, p.own, func(ctx context.Context, url string) (start.Process, error) {
		return start.Ask(ctx, p.Client, url)
	})
	if err != nil || process.Reason == nil || process.Reason.Advice == "" {
		return nil
	}
	return process.Reason
}
