// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package node

import (
	_ "embed"
	"strings"
	"testing"

	"keelson.io/keelson/test/internal/guide"
	"keelson.io/keelson/test/internal/rig"
)

//go:embed testdata/debian13.sh
var debian13Script string

// TestDebian13 runs the package on a current system, with its own kernel and cgroup v2. The other nodes have the
// cgroups of the machine that runs the tests. The script gets the manual's commands as files.
func TestDebian13(t *testing.T) {
	t.Parallel()
	packages := guide.Read(t, "docs/install.md").Steps(t, "Packages")
	migration := guide.Read(t, "docs/migrate.md").Steps(t, "etcd as a service")
	rig.RunInVM(t, debian13Script, map[string]string{
		"install-keelson": strings.Join(packages[0], "\n"),
		"start-keelson":   strings.Join(packages[1], "\n"),
		"take-over":       strings.Join(migration[0], "\n"),
		"roll-back":       strings.Join(migration[1], "\n"),
	})
}
