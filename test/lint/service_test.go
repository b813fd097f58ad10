// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package lint

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/coreos/go-systemd/v22/unit"
)

// TestServiceIsAlwaysRestarted checks that systemd starts keelson again however often it has failed. The section
// matters: systemd ignores StartLimitIntervalSec outside of [Unit].
func TestServiceIsAlwaysRestarted(t *testing.T) {
	root, err := Root()
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(root, "manifests", "systemd", "keelson.service"))
	if err != nil {
		t.Fatal(err)
	}
	options, err := unit.DeserializeOptions(bytes.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	settings := map[string]string{}
	for _, o := range options {
		settings["["+o.Section+"] "+o.Name] = o.Value // the last one counts
	}
	for name, want := range map[string]string{"[Unit] StartLimitIntervalSec": "0", "[Service] Restart": "always"} {
		if got := settings[name]; got != want {
			t.Errorf("keelson.service has %s=%q: make it %q, or systemd gives up on the service", name, got, want)
		}
	}
}
