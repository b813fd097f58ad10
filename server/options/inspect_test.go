// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

// parse is Parse with the variables of the test.
func parse(args []string, out io.Writer) (*Config, error) { return Parse(args, os.Environ(), out) }

// TestInspect gives settings that only another machine can have.
func TestInspect(t *testing.T) {
	t.Setenv("ETCD_NAME", "of-this-process")
	read := func(path string) ([]byte, error) {
		if path != "/in/the/pod.yaml" {
			return nil, os.ErrNotExist
		}
		return []byte(`{data-dir: "~/data", listen-peer-urls: "http://0.0.0.0:7", auth-token: "jwt,sign-method=HS256,priv-key=/no/key",
			snapshot-schedule: "@daily", snapshot-s3-endpoint: "127.0.0.1:1", snapshot-s3-bucket: bkt, snapshot-s3-credentials-file: /no/file}`), nil
	}
	c, err := Inspect(nil, []string{"ETCD_CONFIG_FILE=/in/the/pod.yaml"}, read)
	if err != nil {
		t.Fatal(err)
	}
	if c.Name != defaultName || c.InitialAdvertisePeerURLs.String() != defaultPeerURLs || !c.Given["data-dir"] || c.Given["name"] {
		t.Errorf("parsed %+v", c)
	}
	for _, arg := range []string{"--help", "--version", "stray", "--config-file=/another"} {
		if _, err := Inspect([]string{arg}, nil, read); err == nil {
			t.Errorf("%s is accepted", arg)
		}
	}
}

// TestInspectKeepsFaultsApart gives settings with which keelson does not start, and of which some can be used.
func TestInspectKeepsFaultsApart(t *testing.T) {
	args := []string{"--of-another-etcd", "7", "--name=n1", "--listen-peer-urls=nowhere"}
	found, err := Inspect(args, []string{"ETCD_MAX_WALS=many", "ETCD_DATA_DIR=/data"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if found.Name != "n1" || found.DataDir != "/data" || found.Texts["listen-peer-urls"] != "nowhere" {
		t.Errorf("%s in %s, from %q", found.Name, found.DataDir, found.Texts)
	}
	if got := slices.Sorted(maps.Keys(found.Invalid)); !slices.Equal(got, []string{"listen-peer-urls", "max-wals"}) {
		t.Errorf("invalid are %q", got)
	}
	if found.Fault == nil || !strings.Contains(found.Fault.Error(), "-of-another-etcd") {
		t.Errorf("the fault is %v", found.Fault)
	}
}
