// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"errors"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// discoveryProxy is a value of --discovery-fallback that etcd no longer supports.
const discoveryProxy = "proxy"

// discoveryOptions configure the discovery service, another cluster through which the initial members find each other.
func (c *Config) discoveryOptions() []option {
	c.Discovery.Secure = &clientv3.SecureConfig{}
	c.Discovery.Auth = &clientv3.AuthConfig{}
	d := &c.Discovery
	secure := c.Discovery.Secure
	auth := c.Discovery.Auth
	const at = "discovery-config.client."
	return []option{
		{name: "discovery-token", key: "discovery-config.token", value: value(&d.Token, ""), help: "Token of the cluster in the discovery service."},
		{name: "discovery-endpoints", key: at + "endpoints", value: textList(&d.Endpoints), address: true, help: "Endpoints of the discovery service, separated by commas. The service is another etcd or keelson cluster."},
		{name: "discovery-dial-timeout", key: at + "dial-timeout", value: value(&d.DialTimeout, 2*time.Second), help: "Timeout for connecting to the discovery service."},
		{name: "discovery-request-timeout", key: at + "request-timeout", value: value(&d.RequestTimeout, 5*time.Second), help: "Timeout for a request to the discovery service."},
		{name: "discovery-keepalive-time", key: at + "keepalive-time", value: value(&d.KeepAliveTime, 2*time.Second), help: "Idle time after which the discovery service is pinged."},
		{name: "discovery-keepalive-timeout", key: at + "keepalive-timeout", value: value(&d.KeepAliveTimeout, 6*time.Second), help: "How long to wait for the discovery service to answer a ping."},
		{name: "discovery-insecure-transport", key: at + "secure.insecure-transport", value: value(&secure.InsecureTransport, true), help: "Connect to the discovery service without TLS."},
		{name: "discovery-insecure-skip-tls-verify", key: at + "secure.insecure-skip-tls-verify", value: value(&secure.InsecureSkipVerify, false), help: "Do not verify the discovery service's certificate. Use this only for tests."},
		{name: "discovery-cert", key: at + "secure.cert", value: value(&secure.Cert, ""), help: "Client certificate for the discovery service."},
		{name: "discovery-key", key: at + "secure.key", value: value(&secure.Key, ""), help: "Private key for --discovery-cert."},
		{name: "discovery-cacert", key: at + "secure.cacert", value: value(&secure.Cacert, ""), help: "CA bundle that verifies the discovery service's certificate."},
		{name: "discovery-user", key: at + "auth.username", value: value(&auth.Username, ""), help: "User name for the discovery service."},
		{name: "discovery-password", key: at + "auth.password", value: value(&auth.Password, ""), unlogged: true, secret: true, help: "Password for --discovery-user."},
		{name: noFlag, key: at + "max-request-bytes", value: value(&d.MaxCallSendMsgSize, 0)},
		{name: noFlag, key: at + "max-recv-bytes", value: value(&d.MaxCallRecvMsgSize, 0)},
		{name: noFlag, key: at + "secure.server-name", value: value(&secure.ServerName, "")},
		{name: noFlag, key: at + "auth.token", value: value(&auth.Token, ""), secret: true},
		{name: "discovery-fallback", key: noKey, value: oneOf(&c.DiscoveryFallback, "exit", discoveryProxy), help: "What to do if discovery fails. Only 'exit' is supported, because etcd 3.6 removed 'proxy'."},
	}
}

// checkDiscovery returns an error if the flags name more than one way to find the initial members, or configure one
// way incompletely. The texts are etcd's.
func (c *Config) checkDiscovery() error {
	ways := 0
	for _, way := range []bool{c.Given["initial-cluster"], c.DiscoverySRV != "", len(c.Discovery.Endpoints) > 0} {
		if way {
			ways++
		}
	}
	empty := slices.ContainsFunc(c.Discovery.Endpoints, func(e string) bool { return strings.TrimSpace(e) == "" })
	return errors.Join(
		faultIf(ways > 1, "multiple discovery or bootstrap flags are set. "+
			`Choose one of "initial-cluster", "discovery-endpoints" or "discovery-srv"`),
		faultIf((c.Discovery.Token != "") != (len(c.Discovery.Endpoints) > 0), "both --discovery-token and --discovery-endpoints must be set"),
		faultIf(empty, "--discovery-endpoints must not contain empty endpoints"),
		faultIf(c.DiscoveryFallback == discoveryProxy, "v2 proxy is deprecated, and --discovery-fallback can't be configured as %q", discoveryProxy),
		faultIf(len(c.Discovery.Endpoints) > 0 && c.InitialClusterState == ClusterExisting,
			"discovery URL should not be set when joining existing initial cluster"),
	)
}
