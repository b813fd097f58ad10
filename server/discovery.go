// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package server

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/srv"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3discovery"
	"go.uber.org/zap"

	"keelson.io/keelson/server/options"
)

// discover gets the list of members from DNS or from a discovery service, if the flags name one.
func (c *config) discover(ctx context.Context, logger *zap.Logger) error {
	switch {
	case c.DiscoverySRV != "":
		return c.discoverByDNS()
	case len(c.Discovery.Endpoints) > 0:
		return c.discoverByService(ctx, logger)
	}
	return nil
}

// discoverByDNS gets the list of members from the SRV records of --discovery-srv.
func (c *config) discoverByDNS() error {
	var members []string
	var failed error
	for _, service := range []struct{ scheme, name string }{{"https", "etcd-server-ssl"}, {"http", "etcd-server"}} {
		name := service.name
		if c.DiscoverySRVName != "" {
			name += "-" + c.DiscoverySRVName
		}
		found, err := srv.GetCluster(service.scheme, name, c.Name, c.DiscoverySRV, c.InitialAdvertisePeerURLs)
		if err != nil {
			failed = fmt.Errorf("--discovery-srv=%s: %w", c.DiscoverySRV, err)
		}
		members = append(members, found...)
	}
	if len(members) == 0 {
		return failed
	}
	c.InitialCluster = strings.Join(members, ",")
	if strings.Contains(c.InitialCluster, "https://") && c.PeerTLS.TrustedCAFile == "" {
		c.PeerTLS.ServerName = c.DiscoverySRV
	}
	return nil
}

// discoverByService registers this member with the discovery service and waits until all members of the new cluster are
// registered. The discovery token is also the cluster's token.
func (c *config) discoverByService(ctx context.Context, logger *zap.Logger) error {
	secure := c.Discovery.Secure
	if err := errors.Join(options.CheckPlainPEM("--discovery-cert", secure.Cert), options.CheckPlainPEM("--discovery-key", secure.Key),
		options.CheckPlainPEM("--discovery-cacert", secure.Cacert)); err != nil {
		return err
	}
	c.InitialClusterToken = c.Discovery.Token
	self, err := c.cluster().Identity(ctx)
	if err != nil {
		return err
	}
	type found struct {
		members string
		err     error
	}
	done := make(chan found, 1)
	logger.Info("Bootstrapping cluster using v3 discovery.")
	// JoinCluster takes no context. If ctx ends, the goroutine runs until the process ends.
	go func() {
		members, err := v3discovery.JoinCluster(logger, &c.Discovery, types.ID(self.MemberID), c.InitialCluster)
		done <- found{members, err}
	}()
	select {
	case f := <-done:
		if f.err != nil {
			return fmt.Errorf("failed to join discovery cluster (%w)", f.err)
		}
		c.InitialCluster = f.members
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
