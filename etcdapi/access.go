// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"go.etcd.io/etcd/pkg/v3/httputil"
	"go.uber.org/zap"
)

// anyOf is the entry that makes a list accept every name.
const anyOf = "*"

// listed reports whether a list accepts a name. An empty list accepts every name.
func listed(list []string, name string) bool {
	return len(list) == 0 || slices.Contains(list, anyOf) || slices.Contains(list, name)
}

// controlAccess checks HTTP requests of clients before they reach next. A request without TLS must be for a host of the
// whitelist. Otherwise a web page could make its own name resolve to this server, and the browser would let it read the
// answers (CVE-2018-5702). The gateway refuses certificates that name a user, because its requests can't carry them.
// Web pages of the listed CORS origins may read the answers. The gateway refuses other pages: a browser sends some of
// their writes without asking the server first, and lets them read from websockets.
func (e *endpoints) controlAccess(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if host := httputil.GetHostname(r); r.TLS == nil && !listed(e.opts.HostWhitelist, host) {
			e.opts.Logger.Warn("rejecting HTTP request to prevent DNS rebinding attacks", zap.String("host", host))
			http.Error(w, unrecognizedHost(host), http.StatusMisdirectedRequest)
			return
		}
		if e.wouldIgnoreUser(r) {
			http.Error(w, "CommonName of client sending a request against gateway will be ignored and not used as expected", http.StatusBadRequest)
			return
		}
		origin := r.Header.Get("Origin")
		admitted := listed(e.opts.CORS, origin) || listed(e.opts.CORS, origin+usualPort(origin))
		if listed(e.opts.CORS, anyOf) {
			allowOrigin(w.Header(), anyOf)
		} else if admitted {
			allowOrigin(w.Header(), origin)
		}
		if r.Method == http.MethodOptions {
			w.WriteHeader(http.StatusOK)
			return
		}
		if origin != "" && !admitted && toGateway(r) {
			http.Error(w, fmt.Sprintf("--cors does not list the origin %s of this web page", origin), http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// wouldIgnoreUser reports whether a request to the gateway comes with a certificate that names a user. The gateway
// would not pass that user on.
func (e *endpoints) wouldIgnoreUser(r *http.Request) bool {
	return r.TLS != nil && toGateway(r) && e.gateway != nil && e.auth.CertificatesAreUsers() && commonName(*r.TLS) != ""
}

func toGateway(r *http.Request) bool {
	return strings.HasPrefix(r.URL.Path, gatewayPath) || strings.HasPrefix(r.URL.Path, gatewayBetaPath)
}

// usualPort returns the port that browsers leave out of an origin. --cors needs one, as in etcd.
func usualPort(origin string) string {
	switch scheme, _, _ := strings.Cut(origin, "://"); scheme {
	case "http":
		return ":80"
	case "https":
		return ":443"
	}
	return ""
}

// commonName returns the common name of a client's certificate, empty if no certificate was verified.
func commonName(state tls.ConnectionState) string {
	if len(state.VerifiedChains) == 0 || len(state.VerifiedChains[0]) == 0 {
		return ""
	}
	return state.VerifiedChains[0][0].Subject.CommonName
}

func allowOrigin(header http.Header, origin string) {
	header.Add("Access-Control-Allow-Methods", "POST, GET, OPTIONS, PUT, DELETE")
	header.Add("Access-Control-Allow-Origin", origin)
	header.Add("Access-Control-Allow-Headers", "accept, content-type, authorization")
}

// unrecognizedHost is etcd's answer to a request for a host that is not listed.
func unrecognizedHost(host string) string {
	return fmt.Sprintf(`
etcd received your request, but the Host header was unrecognized.

To fix this, choose one of the following options:
- Enable TLS, then any HTTPS request will be allowed.
- Add the hostname you want to use to the whitelist in settings.
  - e.g. etcd --host-whitelist %q

This requirement has been added to help prevent "DNS Rebinding" attacks (CVE-2018-5702).
`, host)
}
