// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package tlsinfo

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"

	"go.etcd.io/etcd/client/pkg/v3/transport"
)

// serverRules returns a server's configuration without the contents of files. The rules and texts are those of etcd's
// TLSInfo.ServerConfig, which would read the files itself.
func serverRules(info transport.TLSInfo) (*tls.Config, error) {
	rules := &tls.Config{
		MinVersion: cmp.Or(info.MinVersion, tls.VersionTLS12), MaxVersion: info.MaxVersion,
		NextProtos: []string{"h2"}, SessionTicketsDisabled: true,
	}
	if len(info.CipherSuites) > 0 { // an empty list that is not nil would allow none
		rules.CipherSuites = info.CipherSuites
	}
	if info.TrustedCAFile != "" || info.ClientCertAuth {
		rules.ClientAuth = tls.RequireAndVerifyClientCert
	}
	names, hosts := allowedNames(info)
	switch {
	case len(names) > 0 && len(hosts) > 0:
		return nil, errors.New("AllowedCNs and AllowedHostnames are mutually exclusive")
	case len(names)+len(hosts) == 0:
		return rules, nil
	}
	rules.VerifyPeerCertificate = func(_ [][]byte, chains [][]*x509.Certificate) error {
		for _, chain := range chains {
			isFor := func(host string) bool { return chain[0].VerifyHostname(host) == nil }
			if slices.Contains(names, chain[0].Subject.CommonName) || slices.ContainsFunc(hosts, isFor) {
				return nil
			}
		}
		return errors.New("client certificate authentication failed")
	}
	return rules, nil
}
