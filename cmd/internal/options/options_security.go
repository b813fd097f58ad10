// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"golang.org/x/crypto/bcrypt"

	"keelson.io/keelson/etcdapi/authority"
)

// Sections of the configuration file for certificates.
const (
	clientTLSKey = "client-transport-security."
	peerTLSKey   = "peer-transport-security."
)

func (c *Config) securityOptions() []option {
	return append([]option{
		{name: "cert-file", key: clientTLSKey + "cert-file", value: value(&c.ClientTLS.CertFile, ""), help: "Certificate that this member presents to clients, for https and unixs URLs."},
		{name: "key-file", key: clientTLSKey + "key-file", value: value(&c.ClientTLS.KeyFile, ""), help: "Key of --cert-file."},
		{name: "client-cert-file", key: clientTLSKey + "client-cert-file", value: value(&c.ClientTLS.ClientCertFile, ""), help: "Checked but not used: keelson opens no client connection to itself."},
		{name: "client-key-file", key: clientTLSKey + "client-key-file", value: value(&c.ClientTLS.ClientKeyFile, ""), help: "Key of --client-cert-file."},
		{name: "client-cert-auth", key: clientTLSKey + "client-cert-auth", value: value(&c.ClientTLS.ClientCertAuth, false), help: "Refuse clients without a certificate."},
		{name: "client-crl-file", key: noKey, value: value(&c.ClientTLS.CRLFile, ""), help: "Revocation list for clients' certificates, DER or PEM."},
		{name: "client-cert-allowed-hostname", key: clientTLSKey + "allowed-hostname", value: textList(&c.ClientTLS.AllowedHostnames), help: "Host names, of which a client's certificate must have one."},
		{name: noFlag, key: clientTLSKey + "allowed-cn", value: textList(&c.ClientTLS.AllowedCNs)},
		{name: noFlag, key: clientTLSKey + "skip-client-san-verification", value: value(&c.ClientTLS.SkipClientSANVerify, false)},
		{name: "trusted-ca-file", key: clientTLSKey + "trusted-ca-file", value: value(&c.ClientTLS.TrustedCAFile, ""), help: "CA bundle that verifies clients' certificates. Clients without a certificate are refused."},
		{name: "auto-tls", key: clientTLSKey + "auto-tls", value: value(&c.ClientAutoTLS, false), help: "Generate the certificate that this member presents to clients."},
		{name: "self-signed-cert-validity", value: value(&c.SelfSignedCertYears, 1), help: "Years for which the certificates of --auto-tls and --peer-auto-tls are valid."},
		{name: "cipher-suites", value: textList(&c.CipherSuites), help: "Cipher suites of TLS 1.2, separated by commas; empty: the secure ones of Go."},
		{name: "tls-min-version", value: value(&c.TLSMinVersion, "TLS1.2"), help: "Lowest version of TLS: TLS1.2 or TLS1.3."},
		{name: "tls-max-version", value: value(&c.TLSMaxVersion, ""), help: "Highest version of TLS; empty: the newest."},
	}, c.peerSecurityOptions()...)
}

func (c *Config) peerSecurityOptions() []option {
	return []option{
		{name: "peer-cert-file", key: peerTLSKey + "cert-file", value: value(&c.PeerTLS.CertFile, ""), help: "Certificate that this member presents to other members."},
		{name: "peer-key-file", key: peerTLSKey + "key-file", value: value(&c.PeerTLS.KeyFile, ""), help: "Key of --peer-cert-file."},
		{name: "peer-client-cert-file", key: peerTLSKey + "client-cert-file", value: value(&c.PeerTLS.ClientCertFile, ""), help: "Certificate for connections that this member opens to others; empty: --peer-cert-file."},
		{name: "peer-client-key-file", key: peerTLSKey + "client-key-file", value: value(&c.PeerTLS.ClientKeyFile, ""), help: "Key of --peer-client-cert-file."},
		{name: "peer-client-cert-auth", key: peerTLSKey + "client-cert-auth", value: value(&c.PeerTLS.ClientCertAuth, false), help: "Refuse members whose certificate is missing or not signed by the trusted CA."},
		{name: "peer-trusted-ca-file", key: peerTLSKey + "trusted-ca-file", value: value(&c.PeerTLS.TrustedCAFile, ""), help: "CA bundle that verifies other members' certificates."},
		{name: "peer-auto-tls", key: peerTLSKey + "auto-tls", value: value(&c.PeerAutoTLS, false), help: "Generate the certificate that this member presents to other members."},
		{name: "peer-crl-file", key: noKey, value: value(&c.PeerTLS.CRLFile, ""), help: "Revocation list for members' certificates, DER or PEM."},
		{name: "peer-cert-allowed-cn", key: peerTLSKey + "allowed-cn", value: textList(&c.PeerTLS.AllowedCNs), help: "Common names, of which a member's certificate must have one."},
		{name: "peer-cert-allowed-hostname", key: peerTLSKey + "allowed-hostname", value: textList(&c.PeerTLS.AllowedHostnames), help: "Host names, of which a member's certificate must have one."},
		{name: "peer-skip-client-san-verification", key: peerTLSKey + "skip-client-san-verification", value: value(&c.PeerTLS.SkipClientSANVerify, false), help: "Do not check that a member's certificate names the member's address."},
	}
}

func (c *Config) authOptions() []option {
	return []option{
		{name: "auth-token", value: value(&c.AuthToken, authority.SimpleToken), help: "Type of tokens, with its options: simple, or jwt,sign-method=...,pub-key=...,priv-key=...,ttl=..."},
		{name: "bcrypt-cost", value: value(&c.BcryptCost, uint(bcrypt.DefaultCost)), help: "Cost of hashing passwords, 4 to 31."},
		{name: "auth-token-ttl", value: value(&c.AuthTokenTTL, 300), help: "Seconds for which a simple token is valid after its last use."},
	}
}
