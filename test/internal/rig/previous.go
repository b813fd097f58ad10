// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package rig

import (
	"os/exec"
	"testing"

	"keelson.io/keelson/test/harness"
)

// The files of release 0.7.0, and the tag of its image.
const (
	PreviousTag      = "3.7.5-keelson.0.7.0"
	PreviousPackage  = "keelson_0.7.0_amd64.deb"
	PreviousImageTar = "etcd-" + PreviousTag + ".oci.tar"
)

// AddPreviousRelease builds the package and the image of release 0.7.0, and puts them beside those of the current one
// on each node.
func (c *Cluster) AddPreviousRelease(t testing.TB) {
	t.Helper()
	source := harness.Source(t, harness.PreviousRelease)
	server := harness.Build(t, harness.PreviousKeelsonServer)
	tool := harness.Build(t, harness.PreviousKeelsonctl)
	must(t, run(exec.CommandContext(t.Context(), script("previous"), c.Share, source, server, tool)))
	for _, n := range c.Nodes {
		n.Run(t, "ln -s /share/"+PreviousPackage+" /share/"+PreviousImageTar+" .")
	}
}
