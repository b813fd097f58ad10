// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestArgumentsAsShellsPassThem(t *testing.T) {
	if code, _, errs := run(t, "version", "-o", "json\r"); code != 0 {
		t.Errorf("a carriage return: %s", errs)
	}
	if code, _, errs := run(t, "snapshot", "restore", "a.db", "--data-dir=~/data"); code == 0 || !strings.Contains(errs, "did not expand the ~") {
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

// TestMistypedLocations checks that no command takes a mistyped URL for a directory, or shows a password in it.
func TestMistypedLocations(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, location := range []string{"s3:/typo/prod", "s3:typo", "s3//typo", "gs://bkt", "https://k:HUSH@host/bkt", "s3://k:HUSH/x@bkt", "s3:/k:HUSH@bkt"} {
		for _, args := range [][]string{{"save", location, "--endpoints=127.0.0.1:1"}, {"ls", location}, {"prune", location, "--keep=1"}, {"verify", location + "/latest"}} {
			code, _, errs := run(t, append([]string{"snapshot", "--s3-endpoint=127.0.0.1:1"}, args...)...)
			if code != 1 || !strings.Contains(errs, "s3://BUCKET/PREFIX") || strings.Contains(errs, "HUSH") {
				t.Errorf("%v: exit code %d: %s", args, code, errs)
			}
		}
	}
	if left, err := os.ReadDir("."); err != nil || len(left) > 0 {
		t.Errorf("%v is left: %v", left, err)
	}
}
