// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"net/url"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/tlsutil"
	"go.etcd.io/etcd/client/pkg/v3/transport"
)

// Security has the TLS settings for connections with clients and with other members.
type Security struct {
	ClientTLS, PeerTLS           transport.TLSInfo
	ClientAutoTLS, PeerAutoTLS   bool
	SelfSignedCertYears          uint
	CipherSuites                 []string
	TLSMinVersion, TLSMaxVersion string
}

// maxCertYears is the longest validity that a time.Duration can hold. transport.SelfCert does not notice an overflow,
// and would make a certificate that has already expired.
const maxCertYears = uint(math.MaxInt64 / (365 * 24 * time.Hour))

// checkTLS returns an error for each TLS setting that can't be served. It also copies the versions and cipher suites to
// the settings of both sides. Where etcd has an error for a fault, the text is etcd's.
func (c *Config) checkTLS() error {
	var faults []error
	fault := func(err error) { faults = append(faults, err) }
	fault(c.checkProtocol())
	fault(checkPair("", c.ClientTLS, c.ClientAutoTLS))
	fault(checkPair("peer-", c.PeerTLS, c.PeerAutoTLS))
	if c.ClientAutoTLS || c.PeerAutoTLS {
		fault(faultIf(c.SelfSignedCertYears == 0, "--self-signed-cert-validity: selfSignedCertValidity is invalid,it should be greater than 0"))
		fault(faultIf(c.SelfSignedCertYears > maxCertYears, "--self-signed-cert-validity=%d is above the maximum of %d years",
			c.SelfSignedCertYears, maxCertYears))
	}
	if c.ClientTLS.Empty() && !c.ClientAutoTLS {
		for _, u := range c.ClientURLs() {
			if IsSecure(u) {
				fault(fmt.Errorf("TLS key/cert (--cert-file, --key-file) must be provided for client url %s with HTTPS scheme", u.String()))
			}
		}
		for _, u := range c.ListenMetricsURLs {
			if IsSecure(u) {
				fault(fmt.Errorf("client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure url (%s)", u.String()))
			}
		}
	}
	if c.PeerTLS.Empty() && !c.PeerAutoTLS {
		for _, u := range c.ListenPeerURLs {
			if IsSecure(u) {
				fault(fmt.Errorf("cannot listen on TLS for %s: KeyFile and CertFile are not presented (--peer-key-file, --peer-cert-file)", u.Host))
			}
		}
	}
	return errors.Join(faults...)
}

// checkProtocol checks the versions and cipher suites of TLS.
func (c *Config) checkProtocol() error {
	lowest, err := tlsutil.GetTLSVersion(c.TLSMinVersion)
	if err != nil {
		return fmt.Errorf("--tls-min-version: %w", err)
	}
	highest, err := tlsutil.GetTLSVersion(c.TLSMaxVersion)
	if err != nil {
		return fmt.Errorf("--tls-max-version: %w", err)
	}
	if highest != 0 && lowest > highest {
		return fmt.Errorf("--tls-min-version, --tls-max-version: min version (%s) is greater than max version (%s)", c.TLSMinVersion, c.TLSMaxVersion)
	}
	if lowest == tls.VersionTLS13 && len(c.CipherSuites) > 0 {
		return errors.New("--cipher-suites: cipher suites cannot be configured when only TLS1.3 is enabled")
	}
	suites, err := tlsutil.GetCipherSuites(c.CipherSuites)
	if err != nil {
		return fmt.Errorf("--cipher-suites: %w", err)
	}
	for _, info := range []*transport.TLSInfo{&c.ClientTLS, &c.PeerTLS} {
		info.MinVersion = lowest
		info.MaxVersion = highest
		info.CipherSuites = suites
	}
	return nil
}

// checkPair checks the files of one side, clients or members. etcd ignores silently some settings beside --auto-tls;
// here they are an error.
func checkPair(prefix string, info transport.TLSInfo, auto bool) error {
	var faults []error
	fault := func(bad bool, format string, args ...any) {
		if bad {
			faults = append(faults, fmt.Errorf("--"+prefix+format, args...))
		}
	}
	fault((info.CertFile == "") != (info.KeyFile == ""),
		"cert-file, --%skey-file: KeyFile and CertFile must both be present[key: %v, cert: %v]", prefix, info.KeyFile, info.CertFile)
	fault((info.ClientCertFile == "") != (info.ClientKeyFile == ""),
		"client-cert-file, --%sclient-key-file: ClientKeyFile and ClientCertFile must both be present or both absent: key: %v, cert: %v]",
		prefix, info.ClientKeyFile, info.ClientCertFile)
	selfSigned := auto && info.Empty() // the member generates its certificate, and asks nobody for one
	restricted := info.CRLFile != "" || len(info.AllowedCNs)+len(info.AllowedHostnames) > 0
	fault(info.ClientCertAuth && info.TrustedCAFile == "" && !selfSigned, "client-cert-auth needs --%strusted-ca-file", prefix)
	fault(restricted && info.TrustedCAFile == "" && !selfSigned,
		"trusted-ca-file is missing. Without it, no client is asked for a certificate, so allowed names and revocation "+
			"lists have no effect")
	fault(len(info.AllowedCNs) > 0 && len(info.AllowedHostnames) > 0,
		"cert-allowed-cn, --%scert-allowed-hostname: AllowedCNs and AllowedHostnames are mutually exclusive (cns=%q, hostnames=%q)",
		prefix, info.AllowedCNs, info.AllowedHostnames)
	verifiesClients := restricted || info.ClientCertAuth || info.TrustedCAFile != ""
	fault(selfSigned && verifiesClients,
		"auto-tls accepts every client. To verify client certificates, set --%scert-file and --%skey-file", prefix, prefix)
	return errors.Join(faults...)
}

// IsSecure says whether a URL needs TLS.
func IsSecure(u url.URL) bool { return u.Scheme == "https" || u.Scheme == "unixs" }
