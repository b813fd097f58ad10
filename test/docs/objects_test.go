// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package docs

import (
	"os"
	"testing"

	"keelson.io/keelson/test/harness"
	"keelson.io/keelson/test/internal/guide"
	"keelson.io/keelson/test/objects"
)

// kubectl stands for the real one. In test/e2e, it creates the objects, and its plugin connects through kube-apiserver.
const kubectl = `#!/bin/sh
if [ "$1" = keelson ]; then
	shift
	exec keelsonctl "$@"
fi
grep -q '^kind: Namespace'
`

// encryptionConfig is kube-apiserver's file with a key that no object of the test has.
const encryptionConfig = `apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers:
  - aescbc: {keys: [{name: new, secret: MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=}]}
`

// askAboutObjects runs the commands that need no kube-apiserver. TestUndoManual in test/e2e runs the others.
func askAboutObjects(t *testing.T, g *guide.Page) {
	c := startControlPlane(t, harness.Keelson, 1)
	n := c.nodes[0]
	objects.Fill(t, n.server.Client(t))
	if _, err := n.server.Client(t).Delete(t.Context(), objects.Encrypted); err != nil { // nobody has the key
		t.Fatal(err)
	}
	n.write("/etc/kubernetes/encryption.yaml", encryptionConfig)
	if err := os.WriteFile(n.path("/bin/kubectl"), []byte(kubectl), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, heading := range []string{
		"Look at an object", "Print the manifests", "Revert many objects",
		"Who changed what", "Find objects that need attention",
		"Read backups", "Encrypted objects",
	} {
		c.follow(g, heading)
	}
	n.server.Stop()
	c.follow(g, "Read a stopped member")
}
