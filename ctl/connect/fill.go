// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package connect

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"keelson.io/keelson/ctl/fill"
)

// FindSettings reads the settings of this machine's member if no server answers without them.
func (c *Connection) FindSettings(ctx context.Context, f *fill.Filler) {
	if f.Member == nil && len(f.UsualFiles()) > 0 && c.Fails(ctx) {
		f.FindOrWarn()
	}
}

// FillEndpoints fills --endpoints, and the files for TLS that the endpoints need.
func (c *Connection) FillEndpoints(f *fill.Filler) error {
	if err := c.ReadEnvironment(); err != nil { // the flags of its environment variables then count as given
		return err
	}
	if _, unknown := f.Member.FindEndpoint(); unknown != nil && !f.Given(endpointsFlag) {
		return f.AskForFlag(endpointsFlag, unknown)
	}
	return c.FillEndpointsIfKnown(f)
}

// FillEndpointsIfKnown is FillEndpoints for a command that can do without a member.
func (c *Connection) FillEndpointsIfKnown(f *fill.Filler) error {
	if err := c.ReadEnvironment(); err != nil {
		return err
	}
	if err := f.Set(endpointsFlag, f.Member.Endpoint()); err != nil {
		return err
	}
	return fillTLS(f, c.Endpoints)
}

// FillTLS fills the files for TLS, for a command that names its server without --endpoints.
func (c *Connection) FillTLS(f *fill.Filler, server string) error {
	if err := c.ReadEnvironment(); err != nil {
		return err
	}
	return fillTLS(f, []string{server})
}

// FillTLSIfURL is FillTLS for the value of a flag that may also be something else, such as a directory.
func (c *Connection) FillTLSIfURL(f *fill.Filler, value string) error {
	if !strings.HasPrefix(value, "https://") {
		return nil
	}
	return c.FillTLS(f, value)
}

// fillTLS fills the files for TLS if all servers use TLS. With any such file, a server without TLS is out of reach.
func fillTLS(f *fill.Filler, servers []string) error {
	plain := func(server string) bool {
		if !strings.Contains(server, "://") {
			server = f.Member.Endpoint()
		}
		return !strings.HasPrefix(server, "https://") && !strings.HasPrefix(server, "unixs://")
	}
	if slices.ContainsFunc(servers, plain) {
		return nil
	}
	if err := f.TakeFile("cacert", "trusted-ca-file", f.Member.ClientTLS.TrustedCAFile); err != nil || f.Given("cert", "key") {
		return err
	}
	pair, err := f.Member.ClientPair()
	if err != nil { // the server's answer may say more, for example that its own certificate has expired
		f.Warn(fmt.Sprintf("cannot find a usable client certificate in the member's settings: %v. Pass --cert and --key", err))
	}
	return errors.Join(f.Set("cert", pair.Cert), f.Set("key", pair.Key))
}
