// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package host

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"keelson.io/keelson/ctl/settings"
)

// PatchesDir is where the manual puts patches. kubeadm does not record which directory it was given.
const PatchesDir = "/etc/kubernetes/patches"

var flagName = regexp.MustCompile(`--[\w-]+`)

// OwnPatches returns the patches for etcd's Pod that mention keelson, or have a flag that etcd lacks.
func OwnPatches(dir string) []string {
	all, _ := filepath.Glob(filepath.Join(dir, "etcd*")) // the pattern is valid
	return slices.DeleteFunc(all, func(path string) bool {
		content, _ := settings.ReadFile(path) // kubeadm could not read it either
		text := string(content)
		isOwn := strings.Contains(text, "keelson") || slices.ContainsFunc(flagName.FindAllString(text, -1), isOwnFlag)
		return !isOwn
	})
}
