// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// completer is what kubectl runs to complete the plugin's arguments.
const completer = "#!/bin/sh\nexec kubectl keelson __complete \"$@\"\n"

// pluginName returns the name of the plugin's archive without its extension, which is also the folder in the archive.
func (r *release) pluginName(p platform) string {
	return fmt.Sprintf("kubectl-keelson-%s-%s", r.version, p)
}

// pluginArchive packs the kubectl plugin without symbolic links, because krew rejects an archive that has one.
func (r *release) pluginArchive(p platform) error {
	entries := []entry{
		{name: "kubectl-keelson", mode: 0o755, from: filepath.Join(r.folder(p), "keelsonctl")},
		{name: "kubectl_complete-keelson", mode: 0o755, text: completer},
	}
	return r.writeArchive(r.pluginName(p), append(entries, r.licenceEntries(p)...))
}

const krewHead = `apiVersion: krew.googlecontainertools.github.com/v1alpha2
kind: Plugin
metadata:
  name: keelson
spec:
  version: v%s
  homepage: https://keelson.io
  shortDescription: Undo mistakes in a cluster that runs on keelson
  description: |
    Restores deleted objects, reverts changes, and shows who has changed what,
    from the history that the datastore keelson keeps.
  caveats: |
    The cluster needs keelson's history service, unless keelson runs in Pods
    and you have the permission to exec in them.
    The builds for macOS are untested.
  platforms:
`

const krewPlatform = `  - selector:
      matchLabels: {os: %s, arch: %s}
    uri: %q
    sha256: "%x"
    files:
    - {from: "%s/*", to: .}
    bin: kubectl-keelson
`

// krewManifest writes the file from which krew installs the plugin. krew requires it to be named after the plugin.
func (r *release) krewManifest() error {
	manifest := fmt.Appendf(nil, krewHead, r.version)
	for _, p := range platforms() {
		file := r.pluginName(p) + ".tar.gz"
		sum, err := r.sum(file)
		if err != nil {
			return err
		}
		if r.downloads != "" {
			file = strings.TrimSuffix(r.downloads, "/") + "/" + file
		}
		manifest = fmt.Appendf(manifest, krewPlatform, p.system, p.arch, file, sum, r.pluginName(p))
	}
	return os.WriteFile(filepath.Join(r.out, "keelson.yaml"), manifest, 0o644)
}
