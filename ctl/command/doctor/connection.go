// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"keelson.io/keelson/internal/pemfile"
)

// checkConnections examines the clocks and the certificates of the members, and the client's certificate.
func (c *clusterChecker) checkConnections(ctx context.Context) {
	config, err := c.Connection.ClientTLS()
	if err != nil {
		c.add(finding{levelError, "certificate", "", err.Error(), "Correct --cacert, --cert and --key."})
		return
	}
	found := make([][]finding, len(c.Members))
	c.each(len(c.Members), func(i int) {
		p := c.Members[i]
		if p.status != nil {
			found[i] = append(found[i], checkClock(ctx, p, config))
		}
		if config == nil {
			return
		}
		urls := p.peerURLs
		if p.Role != roleUnknown { // otherwise the certificate is another member's
			urls = append([]string{p.Endpoint}, urls...)
		}
		for _, url := range urls {
			if host, address, secure := hostOf(url); secure || url == p.Endpoint {
				chain, err := c.presented(ctx, config, address)
				if err == nil {
					f := examineChain(chain, host, time.Now())
					f.Of = p.Name + " at " + address
					found[i] = append(found[i], f)
				} // otherwise the member's state says why, or the peer port is not open to this machine
			}
		}
	})
	for _, f := range found {
		c.add(f...)
	}
	if c.Connection.TLS.CertFile != "" {
		if pair, err := pemfile.ReadKeyPair(c.Connection.TLS.CertFile, c.Connection.TLS.KeyFile); err == nil {
			f := expiry(pair.Leaf, time.Now())
			f.Of = c.Connection.TLS.CertFile
			c.add(f)
		}
	}
}

// Limits of clocks. etcd's members warn of each other's at one second.
const (
	clockSamples = 6
	clockRange   = time.Second
)

// checkClock compares a member's clock with this machine's by the dates of HTTP answers. They have whole seconds, so
// several answers within a second narrow the difference down.
func checkClock(ctx context.Context, p *probedMember, config *tls.Config) finding {
	f := finding{Level: levelOK, Check: "clock", Of: p.Name}
	transport, base := reachHTTP(cmp.Or(p.httpURL, p.Endpoint), config, 0)
	defer transport.CloseIdleConnections()
	least, most := -time.Duration(1<<62), time.Duration(1<<62) // of the member's clock before this one's
	for range clockSamples {
		before, date, after, err := askDate(ctx, transport, base+"/version")
		if err != nil {
			return finding{levelWarning, f.Check, p.Name, "not checked, because " + httpFailure(err), nameHTTP}
		}
		least, most = max(least, date.Sub(after)), min(most, date.Add(time.Second).Sub(before))
		select {
		case <-time.After(time.Second / clockSamples):
		case <-ctx.Done():
		}
	}
	switch {
	case least > clockRange:
		f.Text = fmt.Sprintf("at least %v ahead of this machine's clock", least.Round(time.Millisecond))
	case most < -clockRange:
		f.Text = fmt.Sprintf("at least %v behind this machine's clock", (-most).Round(time.Millisecond))
	default:
		f.Text = "within a second of this machine's clock"
		return f
	}
	f.Level = levelWarning
	f.Do = "Synchronise the clocks of all machines, for example with chrony. Certificates and Kubernetes Leases depend on them."
	return f
}

// askDate returns the date of an answer, and the times before and after it.
func askDate(ctx context.Context, transport *http.Transport, url string) (before, date, after time.Time, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return before, date, after, err
	}
	before = time.Now()
	response, err := transport.RoundTrip(request)
	if err != nil {
		return before, date, after, err
	}
	after = time.Now()
	if err := response.Body.Close(); err != nil {
		return before, date, after, err
	}
	date, err = http.ParseTime(response.Header.Get("Date"))
	return before, date, after, err
}

// presented returns the certificates that a server presents, its own first, whether they are valid or not.
func (c *clusterChecker) presented(ctx context.Context, config *tls.Config, address string) ([]*x509.Certificate, error) {
	config = config.Clone()
	config.InsecureSkipVerify = true
	ctx, cancel := context.WithTimeout(ctx, c.Connection.DialTimeout)
	defer cancel()
	conn, err := (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return conn.(*tls.Conn).ConnectionState().PeerCertificates, nil
}

// examineChain examines the time of each certificate of a chain, and the names in the first. Whether the client trusts
// the authority, the member's state shows.
func examineChain(chain []*x509.Certificate, host string, now time.Time) finding {
	worst := expiry(chain[0], now)
	for _, cert := range chain[1:] {
		if f := expiry(cert, now); slices.Index(severity, f.Level) > slices.Index(severity, worst.Level) {
			worst = f
		}
	}
	if err := chain[0].VerifyHostname(host); err != nil && worst.Level != levelError {
		return finding{Level: levelError, Check: certificate, Text: err.Error(),
			Do: "Issue a certificate that lists all names and addresses that clients and other members connect to."}
	}
	return worst
}

const certificate = "certificate"

// A certificate that ends this soon should have been renewed. For one that lives for days or hours, it is the last
// third and the last tenth of its time.
const (
	soon  = 30 * 24 * time.Hour
	today = 7 * 24 * time.Hour
)

// expiry says how long a certificate is valid.
func expiry(cert *x509.Certificate, now time.Time) finding {
	left, whole := cert.NotAfter.Sub(now), cert.NotAfter.Sub(cert.NotBefore)
	f := finding{Level: levelOK, Check: certificate, Text: fmt.Sprintf("%s expires in %s", cert.Subject, duration.HumanDuration(left))}
	const renew = "Renew the certificate. With kubeadm, run 'kubeadm certs renew all'. " +
		"keelson loads the new files automatically, but etcd needs a restart to load a new CA."
	switch {
	case left <= 0:
		f.Level, f.Text, f.Do = levelError, fmt.Sprintf("%s expired %s ago", cert.Subject, duration.HumanDuration(-left)), renew
	case now.Before(cert.NotBefore):
		f.Level, f.Do = levelError, "Check the clocks of this machine and of the machine that issued the certificate."
		f.Text = fmt.Sprintf("%s is not valid until %s", cert.Subject, cert.NotBefore.Format(time.RFC3339))
	case left < min(today, whole/10):
		f.Level, f.Do = levelError, renew
	case left < min(soon, whole/3):
		f.Level, f.Do = levelWarning, renew
	}
	return f
}
