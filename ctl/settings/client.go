// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"slices"

	"keelson.io/keelson/internal/pemfile"
	"keelson.io/keelson/server/options"
)

// Endpoint returns the URL at which a client on this machine reaches the member. It is empty if the settings don't
// say: FindEndpoint tells why.
func (m *Member) Endpoint() string {
	endpoint, _ := m.FindEndpoint()
	return endpoint
}

// FindEndpoint is Endpoint with an error. It prefers an address on which the member listens: an advertised one may be a
// load balancer, or out of date.
func (m *Member) FindEndpoint() (string, error) {
	const listen = "listen-client-urls"
	const advertise = "advertise-client-urls"
	listening := m.knownURLs(listen, m.ListenClientURLs)
	advertised := m.knownURLs(advertise, m.AdvertiseClientURLs)
	if m.partial && !m.Given[listen] {
		listening = nil // the unit may have the flag
	}
	for _, u := range listening {
		if local, ok := m.localURL(u); ok {
			return local, nil
		}
	}
	switch {
	case m.Given[advertise] && len(advertised) > 0:
		return advertised[0].String(), nil
	case len(listening) > 0 && m.sharesNetwork() && !options.IsSocket(listening[0]):
		local, _ := m.localURL(listening[0]) // the handshake will say what is wrong with the certificate
		return local, nil
	}
	if err := m.Known(listen, advertise); err != nil {
		return "", err
	}
	if m.Given[listen] || m.ClientTLS.CertFile != "" {
		return "", errors.New("none of the member's client URLs is reachable from this machine")
	}
	return advertised[0].String(), nil
}

// knownURLs returns those URLs of a flag that the settings decide.
func (m *Member) knownURLs(flag string, urls []url.URL) []url.URL {
	if m.found.Invalid[flag] != nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(urls), func(u url.URL) bool { return isUnknown(u.Host + u.Path) })
}

func (m *Member) sharesNetwork() bool { return m.pod == nil || m.pod.hostNetwork }

// HTTPEndpoints returns the URLs at which a client on this machine gets /metrics from a member that serves only gRPC at
// its endpoint.
func (m *Member) HTTPEndpoints() (endpoints []string) {
	urls := slices.Concat(m.knownURLs("listen-client-http-urls", m.ListenClientHTTPURLs), m.knownURLs("listen-metrics-urls", m.ListenMetricsURLs))
	for _, u := range urls {
		if local, ok := m.localURL(u); ok {
			endpoints = append(endpoints, local)
		}
	}
	return endpoints
}

// localURL returns how this machine reaches a URL on which the member listens, if a client can.
func (m *Member) localURL(u url.URL) (string, bool) {
	if options.IsSocket(u) {
		path, err := m.Path(u.Host + u.Path)
		return "unix://" + path, err == nil && !options.IsSecure(u)
	}
	if !m.sharesNetwork() {
		return "", false
	}
	if address, err := netip.ParseAddr(u.Hostname()); err == nil && address.IsUnspecified() {
		u.Host = net.JoinHostPort("127.0.0.1", u.Port())
	}
	return u.String(), !options.IsSecure(u) || m.certifies(u.Hostname())
}

// certifies says whether the member's certificate names a host.
func (m *Member) certifies(host string) bool {
	path, err := m.Path(m.ClientTLS.CertFile)
	if err != nil {
		return false
	}
	text, _ := readRegular(path) // without a text there is no block
	block, _ := pem.Decode(text)
	if block == nil {
		return false
	}
	leaf, err := x509.ParseCertificate(block.Bytes)
	return err == nil && leaf.VerifyHostname(host) == nil
}

// Pair has the paths of a certificate and its key.
type Pair struct{ Cert, Key string }

// ClientPair returns files of this machine that the member accepts from a client. They are empty if it asks for none.
func (m *Member) ClientPair() (Pair, error) {
	caFile, err := m.Path(m.ClientTLS.TrustedCAFile)
	if err != nil || caFile == "" {
		return Pair{}, err
	}
	if err := CheckFile(caFile); err != nil {
		return Pair{}, err
	}
	roots, err := pemfile.ReadPool(caFile)
	if err != nil {
		return Pair{}, err
	}
	var faults []error
	for _, p := range m.pairs(filepath.Dir(caFile)) {
		err := m.accepts(p, roots)
		if err == nil {
			return p, nil
		}
		faults = append(faults, fmt.Errorf("%s: %w", p.Cert, err))
	}
	return Pair{}, errors.Join(errors.New("keelsonctl tried the member's own certificates, but the member would not accept any of them "+
		"as a client certificate"), errors.Join(faults...))
}

// pairs returns the certificates that may do for a client: those that kubeadm and k3s make for clients, which are in
// the directory of the CA, and then the member's own.
func (m *Member) pairs(dir string) (all []Pair) {
	for _, name := range []string{"healthcheck-client", "client"} {
		p := Pair{filepath.Join(dir, name+".crt"), filepath.Join(dir, name+".key")}
		if _, err := os.Stat(p.Cert); err == nil {
			all = append(all, p)
		}
	}
	client := &m.ClientTLS
	peer := &m.PeerTLS
	for _, p := range []Pair{
		{client.ClientCertFile, client.ClientKeyFile}, {client.CertFile, client.KeyFile},
		{peer.ClientCertFile, peer.ClientKeyFile}, {peer.CertFile, peer.KeyFile},
	} {
		cert, certErr := m.Path(p.Cert)
		key, keyErr := m.Path(p.Key)
		if cert != "" && certErr == nil && keyErr == nil {
			all = append(all, Pair{cert, key})
		}
	}
	return all
}

// accepts returns why the member would refuse a client with a certificate, or nil.
func (m *Member) accepts(p Pair, roots *x509.CertPool) error {
	if err := errors.Join(CheckFile(p.Cert), CheckFile(p.Key)); err != nil {
		return err
	}
	pair, err := pemfile.ReadKeyPair(p.Cert, p.Key)
	if err != nil {
		return err
	}
	chain, err := x509.ParseCertificates(slices.Concat(pair.Certificate...))
	if err != nil {
		return err
	}
	leaf := chain[0]
	intermediates := x509.NewCertPool()
	for _, c := range chain[1:] {
		intermediates.AddCert(c)
	}
	_, err = leaf.Verify(x509.VerifyOptions{Roots: roots, Intermediates: intermediates, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
	if err != nil {
		return err
	}
	names := m.ClientTLS.AllowedCNs
	hosts := m.ClientTLS.AllowedHostnames
	has := func(host string) bool { return leaf.VerifyHostname(host) == nil }
	isAllowed := slices.Contains(names, leaf.Subject.CommonName) || slices.ContainsFunc(hosts, has)
	if len(names)+len(hosts) > 0 && !isAllowed {
		return errors.New("the member allows only certain client names, and the certificate has no allowed common name or host name")
	}
	return nil
}
