// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package connect

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// Relays reach the members through their Pods. They replace the endpoints and the flags for TLS.
type Relays interface {
	// Start returns the endpoints of one store's Pods. The relay of the first endpoint runs, and connects as user.
	Start(ctx context.Context) (endpoints []string, user PodUser, err error)
	// Await waits until each relay runs or has failed, and returns the endpoints of those that run.
	Await(ctx context.Context) (endpoints []string)
	// Dial opens a connection to a member. It restarts a relay whose connection has broken.
	Dial(ctx context.Context, endpoint string) (net.Conn, error)
}

// NoRelayError says why no relay could be started.
type NoRelayError struct{ cause error }

// Error implements error.
func (e *NoRelayError) Error() string { return e.cause.Error() }

// Unwrap returns the cause.
func (e *NoRelayError) Unwrap() error { return e.cause }

// DirectFlags are the flags that Relays replace.
var DirectFlags = []string{endpointsFlag, "cacert", "cert", "key", "insecure-transport", "insecure-skip-tls-verify"}

// PodUser is who a relay is for its member, unless the caller logs in with --user.
type PodUser struct {
	// Name is the common name of the Pod's certificate. It is empty if there is no certificate.
	Name string `json:"user"`
	// IsUnknown says that authentication is enabled, and that no user has this name.
	IsUnknown bool `json:"isUnknown,omitempty"`
	// IsAnonymous says that authentication is enabled, and that the member takes no name from the certificate.
	IsAnonymous bool `json:"isAnonymous,omitempty"`
}

// check returns an error if the member would reject the user. Otherwise the caller would only read "permission denied",
// about a certificate that they have never seen.
func (u PodUser) check(pod string) error {
	switch {
	case u.IsUnknown:
		return fmt.Errorf("authentication is enabled, but the datastore has no user %q, which is the name in the certificate of "+
			"the Pod %s. Log in as another user with --user, or read docs/kubectl-plugin.md#authentication before you create the missing user",
			u.Name, pod)
	case u.IsAnonymous:
		return fmt.Errorf("authentication is enabled, but the Pod %s has no client certificate that the member takes as a user. "+
			"Pass a user of the datastore with --user", pod)
	}
	return nil
}

// connectThroughRelays is Connect for a Connection with Relays.
func (c *Connection) connectThroughRelays(ctx context.Context) (*clientv3.Client, error) {
	if c.user != "" && !strings.Contains(c.user, ":") && c.password == "" {
		return nil, errors.New("--user names a user of the datastore, and needs a password. Pass --user name:password, or add " +
			"--password. To use another user of the kubeconfig, select a context with --context")
	}
	endpoints, user, err := c.Relays.Start(ctx)
	if err != nil {
		return nil, &NoRelayError{err}
	}
	c.Endpoints = endpoints
	c.CommonName = user.Name
	config := c.config(ctx)
	// The name of a Pod is not a valid host in HTTP.
	config.DialOptions = append(config.DialOptions, grpc.WithContextDialer(c.Relays.Dial), grpc.WithAuthority("keelson"))
	if c.user != "" {
		return c.logIn(config)
	}
	if err := user.check(endpoints[0]); err != nil {
		return nil, err
	}
	return clientv3.New(config)
}

// Dialer returns a function that opens a connection to the first endpoint, with TLS if the flags ask for it. A relay
// passes the bytes of a gRPC client through such a connection.
func (c *Connection) Dialer() (func(context.Context) (net.Conn, error), error) {
	if err := c.ReadEnvironment(); err != nil {
		return nil, err
	}
	config, err := c.ClientTLS()
	if err != nil {
		return nil, err
	}
	scheme, address, hasScheme := strings.Cut(c.Endpoints[0], "://")
	if !hasScheme {
		address = c.Endpoints[0]
	}
	network := "tcp"
	if scheme == "unix" || scheme == "unixs" {
		network = "unix"
	}
	address = strings.TrimSuffix(address, "/")
	plain := &net.Dialer{Timeout: c.DialTimeout + c.CommandTimeout}
	dial := plain.DialContext
	if config != nil && scheme != "http" && scheme != "unix" {
		config.NextProtos = []string{"h2"}
		dial = (&tls.Dialer{NetDialer: plain, Config: config}).DialContext
	}
	return func(ctx context.Context) (net.Conn, error) { return dial(ctx, network, address) }, nil
}
