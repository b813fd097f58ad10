// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

func (f *filler) hasEndpoints() bool { return f.has("endpoints") && !f.asksLate }

// asksMember says whether the command connects to --endpoints.
func (f *filler) asksMember() bool {
	if !f.hasEndpoints() || f.given("snapshot") {
		return false
	}
	if !f.given("data-dir") {
		return true
	}
	// A command with --snapshot reads only one source. Others, such as doctor, also connect if endpoints are named.
	return f.env.Connection.NamesEndpoints() && !f.has("snapshot")
}

// connection fills --endpoints and the files for TLS.
func (f *filler) connection(args []string) error {
	if !f.has("cacert") {
		return nil
	}
	// A command without --endpoints may name a server in place of a directory.
	servers := []string{cmp.Or(f.text("above"), f.text("from"))}
	switch {
	case f.onNode:
		servers = args
	case f.restarts() && f.has("from"):
		servers = []string{f.m.Endpoint()}
	case !f.hasEndpoints():
		if !strings.HasPrefix(servers[0], "https://") {
			return nil
		}
	case f.has("snapshot") && f.given("snapshot", "data-dir"):
		return nil
	}
	return f.reach(servers, f.hasEndpoints())
}

// lateConnection is cli.Env.FindMember.
func (f *filler) lateConnection(ctx context.Context) {
	if f.m == nil && len(f.usualFiles()) > 0 && f.env.Connection.Fails(ctx) {
		f.findOrWarn()
	}
	if f.m == nil {
		return
	}
	if err := f.reach(nil, true); err != nil {
		f.env.Warn(err.Error())
	}
}

// reach fills the files for TLS that some servers need, or else --endpoints and theirs.
func (f *filler) reach(servers []string, byEndpoints bool) error {
	c := &f.env.Connection
	if err := c.ReadEnvironment(); err != nil { // the flags of its environment variables then count as given
		return err
	}
	own, unknown := f.m.FindEndpoint()
	if byEndpoints {
		if unknown != nil && !f.given("endpoints") && f.asksMember() {
			return f.askForFlag("endpoints", unknown)
		}
		if err := f.set("endpoints", own); err != nil {
			return err
		}
		servers = c.Endpoints
	}
	// With any file for TLS, a server without TLS is out of reach.
	plain := func(server string) bool {
		if !strings.Contains(server, "://") {
			server = own
		}
		return !strings.HasPrefix(server, "https://") && !strings.HasPrefix(server, "unixs://")
	}
	if slices.ContainsFunc(servers, plain) {
		return nil
	}
	return f.certificates()
}

func (f *filler) certificates() error {
	if err := f.takeFile("cacert", "trusted-ca-file", f.m.ClientTLS.TrustedCAFile); err != nil || f.given("cert", "key") {
		return err
	}
	pair, err := f.m.ClientPair()
	if err != nil { // the server's answer may say more, for example that its own certificate has expired
		f.env.Warn(fmt.Sprintf("cannot find a usable client certificate in the member's settings: %v. Pass --cert and --key", err))
	}
	return errors.Join(f.set("cert", pair.Cert), f.set("key", pair.Key))
}
