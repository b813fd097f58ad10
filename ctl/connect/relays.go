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

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// Relays reach the members through their Pods. They replace the endpoints and the flags for TLS.
type Relays interface {
	// Start returns an endpoint for each Pod as soon as one relay runs. The first endpoint is that of this relay, and
	// user is the common name of the certificate with which this relay connects.
	Start(ctx context.Context) (endpoints []string, user string, err error)
	// Await waits until each relay runs or has failed, and returns the endpoints of those that run.
	Await(ctx context.Context) (endpoints []string)
	// Dial opens a connection to a member. It restarts a relay whose connection has broken.
	Dial(ctx context.Context, endpoint string) (net.Conn, error)
}

// DirectFlags are the flags that Relays replace.
var DirectFlags = []string{endpointsFlag, "cacert", "cert", "key", "insecure-transport", "insecure-skip-tls-verify"}

// connectThroughRelays is Connect for a Connection with Relays.
func (c *Connection) connectThroughRelays(ctx context.Context) (client *clientv3.Client, err error) {
	if c.Endpoints, c.CommonName, err = c.Relays.Start(ctx); err != nil {
		return nil, err
	}
	config := c.config(ctx)
	// The name of a Pod is not a valid host in HTTP.
	config.DialOptions = append(config.DialOptions, grpc.WithContextDialer(c.Relays.Dial), grpc.WithAuthority("keelson"))
	if c.user != "" {
		return c.logIn(config)
	}
	if client, err = clientv3.New(config); err != nil {
		return nil, err
	}
	if err := c.checkPodUser(ctx, client); err != nil {
		return nil, errors.Join(err, client.Close())
	}
	return client, nil
}

// checkPodUser returns an error if the member has authentication, and does not know the Pod's certificate. Otherwise
// the user would only read "permission denied", about a certificate that they have never seen.
func (c *Connection) checkPodUser(ctx context.Context, client *clientv3.Client) error {
	pod := c.Endpoints[0]
	conn, err := client.Dial(pod)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }() // it has only asked
	ctx, cancel := context.WithTimeout(ctx, c.DialTimeout+c.CommandTimeout)
	defer cancel()
	auth := pb.NewAuthClient(conn)
	status, err := auth.AuthStatus(ctx, &pb.AuthStatusRequest{})
	if !status.GetEnabled() && !Refused(err) {
		return nil // the next request reports any other error
	}
	_, err = auth.UserGet(ctx, &pb.AuthUserGetRequest{Name: c.CommonName})
	switch {
	case c.CommonName != "" && errors.Is(rpctypes.Error(err), rpctypes.ErrUserNotFound):
		return fmt.Errorf("authentication is enabled, but the datastore has no user %q, which is the name in the certificate of "+
			"the Pod %s. Log in as another user with --user, or read docs/kubectl-plugin.md#authentication before you create the missing user",
			c.CommonName, pod)
	case c.CommonName == "", Refused(err):
		return fmt.Errorf("authentication is enabled, but the Pod %s has no client certificate that the member takes as a user. "+
			"Pass a user of the datastore with --user", pod)
	}
	return nil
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
