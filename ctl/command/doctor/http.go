// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/procfs"

	"keelson.io/keelson/internal/cmdline"
)

// reachHTTP returns a transport for a URL or an endpoint, and the URL to which paths are added. dialLimit may be 0.
func reachHTTP(endpoint string, config *tls.Config, dialLimit time.Duration) (transport *http.Transport, base string) {
	dialer := &httpDialer{Dialer: net.Dialer{Timeout: dialLimit}, config: config}
	transport = &http.Transport{DialContext: dialer.plain, DialTLSContext: dialer.secure}
	scheme, address, found := strings.Cut(endpoint, "://")
	switch {
	case !found && config != nil:
		return transport, "https://" + endpoint
	case !found:
		return transport, "http://" + endpoint
	case scheme == "unix" || scheme == "unixs":
		dialer.socket = address
		return transport, strings.Replace(scheme, "unix", "http", 1) + "://localhost"
	}
	return transport, strings.TrimSuffix(endpoint, "/")
}

// nameHTTP is the advice for a member whose HTTP was not found.
const nameHTTP = "If the member runs with --listen-client-http-urls, doctor needs that address. " +
	"Run doctor as root on the member's machine, or pass the member's configuration with --settings."

// httpFailure says why a request to a member by HTTP has failed. It follows "because".
func httpFailure(err error) string {
	if errors.Is(err, errOnlyGRPC) {
		return "the member's client URL serves only gRPC, not HTTP"
	}
	return "the HTTP request to the member failed: " + plain(err.Error())
}

// otherURLs returns where a member may serve HTTP if its endpoint serves only gRPC. No request tells that, so they come
// from this machine. Members of other machines are asked at the same ports. Their metrics show who has answered.
func (c *clusterChecker) otherURLs(p *probedMember) []string {
	local := localURLs(p)
	if local != nil {
		return local
	}
	var urls []string
	for _, other := range c.Members {
		local = append(local, localURLs(other)...)
	}
	if c.Settings != nil {
		urls = c.Settings.HTTPEndpoints()
	}
	host, _, _ := hostOf(p.Endpoint)
	for _, text := range slices.Concat(urls, local) {
		if moved := withHost(text, host); !slices.Contains(urls, moved) {
			urls = append(urls, moved)
		}
	}
	return urls
}

// withHost returns a URL with another host. That of a socket stays as it is.
func withHost(text, host string) string {
	u, err := url.Parse(text)
	if err != nil || host == "" || !strings.HasPrefix(u.Scheme, "http") {
		return text
	}
	u.Host = net.JoinHostPort(host, u.Port())
	return u.String()
}

// localURLs returns the URLs for HTTP of the process on this machine that has a member's endpoint.
func localURLs(p *probedMember) (urls []string) {
	processes, _ := procfs.AllProcs() // without /proc there is none
	i := slices.IndexFunc(processes, func(process procfs.Proc) bool { return hasEndpoint(process, p.Endpoint) })
	if i < 0 {
		return nil
	}
	host, _, _ := hostOf(p.Endpoint)
	for _, text := range urlsOf(processes[i], "listen-client-http-urls", "listen-metrics-urls") {
		if own, _, _ := hostOf(text); net.ParseIP(own).IsUnspecified() {
			text = withHost(text, host)
		}
		urls = append(urls, text)
	}
	return urls
}

// hasEndpoint says whether a process is a server that listens on an endpoint, or advertises it.
func hasEndpoint(process procfs.Proc, endpoint string) bool {
	args, _ := process.CmdLine() // what can't be read is no server
	if len(args) == 0 || !slices.Contains([]string{"keelson", "etcd"}, filepath.Base(args[0])) {
		return false
	}
	urls := urlsOf(process, "listen-client-urls", "advertise-client-urls")
	return slices.ContainsFunc(urls, func(text string) bool { return text == endpoint || strings.HasSuffix(text, "://"+endpoint) })
}

func urlsOf(process procfs.Proc, flags ...string) (urls []string) {
	for _, flag := range flags {
		if list, _ := settingOf(process, flag, true); list != "" {
			urls = append(urls, cmdline.Split(list)...)
		}
	}
	return urls
}
