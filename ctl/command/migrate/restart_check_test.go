// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"fmt"
	"strings"
	"testing"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/host"
	"keelson.io/keelson/ctl/settings"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/internal/buildinfo"
	"keelson.io/keelson/server/options"
)

func TestWarnsOfLastEtcd35(t *testing.T) {
	for _, test := range []struct {
		agreed   string
		members  int
		versions map[string]string
		want     string
	}{
		{"3.5.0", 3, map[string]string{"a": "3.5.21", "b": "3.7.5", "c": "3.6.1"}, "because it is the last"},
		{"3.5.0", 3, map[string]string{"a": "3.5.21", "b": "3.7.5", "c": "3.5.21"}, "this member is not the last"},
		{"3.5.0", 3, nil, "unless a member that could not be checked"},
		{"3.5.0", 1, nil, ""},
		{"3.6.0", 3, nil, ""},
	} {
		var said strings.Builder
		s := &swap{
			migration: &migration{Env: &cli.Env{Streams: cli.Streams{Err: &said}}, program: host.Program{Kind: datadir.Keelson}},
			node:      &host.Node{Settings: &settings.Member{Config: &options.Config{Name: "a"}}},
		}
		s.warnOfLastEtcd35(test.agreed, test.members, test.versions)
		if got := said.String(); !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("%+v: %q", test, got)
		}
	}
}

// TestOlderKeelson wants a downgrade to be possible, but no older keelson on a store that this keelsonctl writes.
func TestOlderKeelson(t *testing.T) {
	for _, test := range []struct {
		upgrade bool
		version string
		refusal string
	}{
		{true, buildinfo.Version, ""},
		{true, "0.7.0", ""},
		{true, "0.6.0", "as far as 0.7.0"},
		{false, buildinfo.Version, ""},
		{false, "0.7.0", "older than this keelsonctl"},
	} {
		s := &swap{migration: &migration{program: host.Program{Kind: datadir.Keelson}}, upgrade: test.upgrade}
		err := s.checkVersion(&host.Trial{KeelsonVersion: test.version})
		if (err == nil) != (test.refusal == "") || !strings.Contains(fmt.Sprint(err), test.refusal) {
			t.Errorf("%+v: %v", test, err)
		}
	}
}
