// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package connect

import (
	"errors"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestReason(t *testing.T) {
	for text, want := range map[string]string{
		`rpc error: code = Unavailable desc = connection error: desc = "transport: Error while dialing: dial tcp 10.0.0.1:2379: connect: connection refused"`: "connection refused",
		"rpc error: code = PermissionDenied desc = etcdserver: permission denied":                                                                             "etcdserver: permission denied",
		`rpc error: code = Unavailable desc = connection error: desc = "error reading server preface: remote error: tls: certificate required"`:               "remote error: tls: certificate required",
	} {
		if got := Reason(errors.New(text)); got != want {
			t.Errorf("%s\nbecomes %q, want %q", text, got, want)
		}
	}
}

// TestConnectionFromEnvironment covers that a flag wins over its variable, and that a bad variable is named.
func TestConnectionFromEnvironment(t *testing.T) {
	t.Setenv("ETCDCTL_ENDPOINTS", "a:1,b:2")
	t.Setenv("ETCDCTL_DIAL_TIMEOUT", "3s")
	var c Connection
	cmd := new(cobra.Command)
	other := new(cobra.Command)
	c.AddFlags(cmd.Flags())
	c.AddFlags(other.Flags()) // all commands get the flags, and one is run
	if err := cmd.ParseFlags([]string{"--dial-timeout=4s"}); err != nil {
		t.Fatal(err)
	}
	for range 2 { // the second time changes nothing
		if err := c.ReadEnvironment(); err != nil {
			t.Fatal(err)
		}
	}
	if strings.Join(c.Endpoints, " ") != "a:1 b:2" || c.DialTimeout.Seconds() != 4 {
		t.Errorf("endpoints %v, dial timeout %v", c.Endpoints, c.DialTimeout)
	}
	const closed = "127.0.0.1:1" // nobody listens there
	if _, err := c.Connect(t.Context(), closed); err == nil || !strings.HasPrefix(err.Error(), closed+": ") {
		t.Errorf("a command that names %s has connected elsewhere: %v", closed, err)
	}
	t.Setenv("ETCDCTL_COMMAND_TIMEOUT", "soon")
	if err := c.ReadEnvironment(); err == nil || !strings.Contains(err.Error(), "ETCDCTL_COMMAND_TIMEOUT") {
		t.Errorf("a bad variable: %v", err)
	}
}
