// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"keelson.io/keelson/test/harness"
)

func TestVariablesAsFilesHaveThem(t *testing.T) {
	ca, other := harness.NewAuthority(t, "ca"), harness.NewAuthority(t, "other")
	pair, both := ca.Issue(harness.Leaf{CN: "client"}), ca.Pool()
	both.AppendCertsFromPEM(other.PEM())
	harness.WriteFile(t, ca.File(), slices.Concat([]byte("\ufeff"), ca.PEM(), []byte("\ufeff"), other.PEM()))
	for name, value := range map[string]string{
		"ENDPOINTS": "\"a:1, https://b:2,\"\r", "DIAL_TIMEOUT": "4s\r", "USER": "root: 'p' \r",
		"CACERT": ca.File() + "\r", "CERT": "'" + pair.CertFile + "'", "KEY": " " + pair.KeyFile,
	} {
		t.Setenv("ETCDCTL_"+name, value)
	}
	var c connection
	c.addFlags(pflag.NewFlagSet("", pflag.ContinueOnError))
	if err := c.readEnvironment(); err != nil || !slices.Equal(c.endpoints, []string{"a:1", "https://b:2"}) || c.user != "root: 'p' " {
		t.Fatalf("%q as %q: %v", c.endpoints, c.user, err)
	}
	if config, err := c.clientTLS(); err != nil || !config.RootCAs.Equal(both) {
		t.Errorf("the bundle is not read whole: %v", err)
	}
	harness.WriteFile(t, ca.File(), slices.Concat(ca.PEM()[:100], []byte("\n"), other.PEM()))
	if _, err := c.clientTLS(); err == nil || !strings.Contains(err.Error(), "--cacert") {
		t.Errorf("a cut bundle: %v", err)
	}
}

func TestArgumentsAsShellsPassThem(t *testing.T) {
	if code, _, errs := run(t, "version", "-o", "json\r"); code != 0 {
		t.Errorf("a carriage return: %s", errs)
	}
	if code, _, errs := run(t, "snapshot", "restore", "a.db", "--data-dir=~/data"); code == 0 || !strings.Contains(errs, "not expanded ~") {
		t.Errorf("a tilde: %s", errs)
	}
}

func TestErrorsShowNoSecret(t *testing.T) {
	const secret = "hunter2"
	dir := t.TempDir()
	lines := [][]string{
		{"-user=root:" + secret}, {"-uroot:" + secret}, {"-Ap" + secret}, {"---password=" + secret}, {"--password " + secret}, {"--pasword=" + secret},
		{"--endpoints=http://root:" + secret + "@127.0.0.1:1"}, {"--endpoints=root:" + secret + "@127.0.0.1:1"},
		{"--endpoints=127.0.0.1:1", "--cert=c", "--key=-----BEGIN PRIVATE KEY-----\n" + secret},
		{"--data-dir=postgres://root:" + secret + "@127.0.0.1/k3s"},
	}
	for i, key := range []string{"*" + secret, "!!int " + secret, "{{" + secret + "}}", "[" + secret + "]", secret + "!", "{~: " + secret + "}"} {
		path := filepath.Join(dir, string(rune('a'+i)))
		text := "kind: EncryptionConfiguration\nresources:\n- providers:\n  - aescbc:\n      keys:\n      - name: k\n        secret: " + key
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		lines = append(lines, []string{"--data-dir", dir, "--encryption-config", path})
	}
	for _, args := range lines {
		if code, out, errs := run(t, append([]string{"get", "pods"}, args...)...); code == 0 || strings.Contains(out+errs, secret[1:]) {
			t.Errorf("%q: exit code %d: %s%s", args, code, out, errs)
		}
	}
}
