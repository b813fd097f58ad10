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
		{name: "key-file", key: clientTLSKey + "key-file", value: value(&c.ClientTLS.KeyFile, ""), help: "Private key for --cert-file."},
		{name: "client-cert-file", key: clientTLSKey + "client-cert-file", value: value(&c.ClientTLS.ClientCertFile, ""), help: "Checked but not used, because keelson opens no client connection to itself."},
		{name: "client-key-file", key: clientTLSKey + "client-key-file", value: value(&c.ClientTLS.ClientKeyFile, ""), help: "Private key for --client-cert-file."},
		{name: "client-cert-auth", key: clientTLSKey + "client-cert-auth", value: value(&c.ClientTLS.ClientCertAuth, false), help: "Reject clients without a certificate."},
		{name: "client-crl-file", key: noKey, value: value(&c.ClientTLS.CRLFile, ""), help: "Revocation list for client certificates, in DER or PEM format."},
		{name: "client-cert-allowed-hostname", key: clientTLSKey + "allowed-hostname", value: textList(&c.ClientTLS.AllowedHostnames), help: "Allowed host names. A client's certificate must contain one of them."},
		{name: noFlag, key: clientTLSKey + "allowed-cn", value: textList(&c.ClientTLS.AllowedCNs)},
		{name: noFlag, key: clientTLSKey + "skip-client-san-verification", value: value(&c.ClientTLS.SkipClientSANVerify, false)},
		{name: "trusted-ca-file", key: clientTLSKey + "trusted-ca-file", value: value(&c.ClientTLS.TrustedCAFile, ""), help: "CA bundle that verifies client certificates. If it is set, clients without a certificate are rejected."},
		{name: "auto-tls", key: clientTLSKey + "auto-tls", value: value(&c.ClientAutoTLS, false), help: "Generate the certificate that this member presents to clients."},
		{name: "self-signed-cert-validity", value: value(&c.SelfSignedCertYears, 1), help: "Validity of the certificates that --auto-tls and --peer-auto-tls generate, in years."},
		{name: "cipher-suites", value: textList(&c.CipherSuites), help: "Cipher suites for TLS 1.2, separated by commas. If empty, Go's secure defaults are used."},
		{name: "tls-min-version", value: value(&c.TLSMinVersion, "TLS1.2"), help: "Minimum TLS version: TLS1.2 or TLS1.3."},
		{name: "tls-max-version", value: value(&c.TLSMaxVersion, ""), help: "Maximum TLS version. If empty, the newest version is allowed."},
	}, c.peerSecurityOptions()...)
}

func (c *Config) peerSecurityOptions() []option {
	return []option{
		{name: "peer-cert-file", key: peerTLSKey + "cert-file", value: value(&c.PeerTLS.CertFile, ""), help: "Certificate that this member presents to other members."},
		{name: "peer-key-file", key: peerTLSKey + "key-file", value: value(&c.PeerTLS.KeyFile, ""), help: "Private key for --peer-cert-file."},
		{name: "peer-client-cert-file", key: peerTLSKey + "client-cert-file", value: value(&c.PeerTLS.ClientCertFile, ""), help: "Certificate for connections that this member opens to other members. If empty, --peer-cert-file is used."},
		{name: "peer-client-key-file", key: peerTLSKey + "client-key-file", value: value(&c.PeerTLS.ClientKeyFile, ""), help: "Private key for --peer-client-cert-file."},
		{name: "peer-client-cert-auth", key: peerTLSKey + "client-cert-auth", value: value(&c.PeerTLS.ClientCertAuth, false), help: "Reject members whose certificate is missing or not signed by the trusted CA."},
		{name: "peer-trusted-ca-file", key: peerTLSKey + "trusted-ca-file", value: value(&c.PeerTLS.TrustedCAFile, ""), help: "CA bundle that verifies other members' certificates."},
		{name: "peer-auto-tls", key: peerTLSKey + "auto-tls", value: value(&c.PeerAutoTLS, false), help: "Generate the certificate that this member presents to other members."},
		{name: "peer-crl-file", key: noKey, value: value(&c.PeerTLS.CRLFile, ""), help: "Revocation list for members' certificates, in DER or PEM format."},
		{name: "peer-cert-allowed-cn", key: peerTLSKey + "allowed-cn", value: textList(&c.PeerTLS.AllowedCNs), help: "Allowed common names. A member's certificate must contain one of them."},
		{name: "peer-cert-allowed-hostname", key: peerTLSKey + "allowed-hostname", value: textList(&c.PeerTLS.AllowedHostnames), help: "Allowed host names. A member's certificate must contain one of them."},
		{name: "peer-skip-client-san-verification", key: peerTLSKey + "skip-client-san-verification", value: value(&c.PeerTLS.SkipClientSANVerify, false), help: "Do not check that a member's certificate contains the member's address."},
	}
}

func (c *Config) authOptions() []option {
	return []option{
		{name: "auth-token", value: value(&c.AuthToken, authority.SimpleToken), help: "Token type and its options: simple, or jwt,sign-method=...,pub-key=...,priv-key=...,ttl=..."},
		{name: "bcrypt-cost", value: value(&c.BcryptCost, uint(bcrypt.DefaultCost)), help: "bcrypt cost for hashing passwords, from 4 to 31."},
		{name: "auth-token-ttl", value: value(&c.AuthTokenTTL, 300), help: "How long a simple token stays valid after its last use, in seconds."},
	}
}
