// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/test/kmstest"
)

// TestReopen covers a command that opens its source twice. The keys may have come through a pipe, and the user has
// already seen the warnings about the flags.
func TestReopen(t *testing.T) {
	var said strings.Builder
	var flags Flags
	cmd := &cobra.Command{}
	flags.AddFlags(&cli.Env{Streams: cli.Streams{Err: &said}}, cmd)
	flags.AddTimeline(cmd)
	location := t.TempDir()
	plugin := kmstest.New(t)
	config := plugin.Config("secrets")
	if err := cmd.ParseFlags([]string{"--snapshot", location, "--wal-dir", "/wal", "--encryption-config", config}); err != nil {
		t.Fatal(err)
	}
	first, err := flags.Open(t.Context(), Options{})
	if err != nil {
		t.Fatal(err)
	}
	if err := first.Source.Close(); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(config); err != nil {
		t.Fatal(err)
	}

	second, err := first.Reopen(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = second.Source.Close() }()
	if second.Kind != Location || second.Name != location || !second.IsBackup() {
		t.Errorf("the source is %+v, want the backup location %s", second, location)
	}
	if !second.Keys.HasPluginFor(plugin.Sealer()("/registry/secrets/shop/password", "content")) {
		t.Error("the keys are lost")
	}
	if n := strings.Count(said.String(), "--wal-dir is ignored"); n != 1 {
		t.Errorf("the warning was printed %d times:\n%s", n, &said)
	}
}
