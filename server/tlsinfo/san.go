// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package tlsinfo

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"net"
	"slices"
	"strings"
)

// resolver resolves names and addresses. It is implemented by net.Resolver.
type resolver interface {
	LookupAddr(ctx context.Context, addr string) (names []string, err error)
	LookupHost(ctx context.Context, host string) (addrs []string, err error)
}

// checkSAN returns an error if a certificate names hosts and none of them is the host at remote. A host matches by its
// address, by a name that resolves to the address, or by a name to which the address resolves. The rules and texts are
// etcd's.
func checkSAN(ctx context.Context, dns resolver, cert *x509.Certificate, remote string) error {
	if len(cert.IPAddresses) == 0 && len(cert.DNSNames) == 0 {
		return nil
	}
	host, _, err := net.SplitHostPort(remote)
	if err != nil {
		return err
	}
	if len(cert.IPAddresses) > 0 {
		err := cert.VerifyHostname(host)
		if err == nil || len(cert.DNSNames) == 0 {
			return err
		}
	}
	found, err := leadsTo(ctx, dns, cert.DNSNames, host)
	if found {
		return nil
	}
	reason := ""
	if err != nil {
		reason = " (" + err.Error() + ")"
	}
	return fmt.Errorf("tls: %q does not match any of DNSNames %q%s", host, cert.DNSNames, reason)
}

// leadsTo says whether one of the names is a name of host. If not, the error is that of a failed look-up. All look-ups
// run at the same time. Otherwise a look-up that gets no answer would use up the handshake's time, and the look-up that
// finds the host would come too late.
func leadsTo(ctx context.Context, dns resolver, names []string, host string) (found bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type answer struct {
		found bool
		err   error
	}
	exact := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return strings.HasPrefix(name, "*.") })
	answers := make(chan answer, len(exact)+1)
	go func() {
		own, err := dns.LookupAddr(ctx, host)
		answers <- answer{slices.ContainsFunc(own, func(name string) bool { return allowed(names, name) }), err}
	}()
	for _, name := range exact {
		go func() {
			addrs, err := dns.LookupHost(ctx, name)
			answers <- answer{slices.Contains(addrs, host), err}
		}()
	}
	for range cap(answers) {
		a := <-answers
		if a.found {
			return true, nil
		}
		err = cmp.Or(err, a.err)
	}
	return false, err
}

// allowed says whether a host's name is one of names, which may be wildcards.
func allowed(names []string, host string) bool {
	host = strings.TrimSuffix(host, ".")
	return slices.ContainsFunc(names, func(name string) bool {
		suffix, wildcard := strings.CutPrefix(name, "*")
		return wildcard && strings.HasPrefix(suffix, ".") && strings.HasSuffix(host, suffix) || host == name
	})
}
