// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"os"
	"path/filepath"
	"slices"
)

// The usual files. During a restore or a recovery, kubeadm's manifest is beside its folder, so that the Pod does not
// run.
const (
	packagesFile = "/etc/default/keelson"
	kubeadmFile  = "/etc/kubernetes/manifests/etcd.yaml"
	movedFile    = "/etc/kubernetes/etcd.yaml"
)

// Find returns the usual files that exist below a root: that of keelson's packages, and that of kubeadm.
func Find(root string) (files []string) {
	missing := func(path string) bool {
		_, err := os.Stat(path)
		return err != nil
	}
	manifests := slices.DeleteFunc([]string{filepath.Join(root, kubeadmFile), filepath.Join(root, movedFile)}, missing)
	// A node of kubeadm may have the package only for keelsonctl.
	if file := filepath.Join(root, packagesFile); !missing(file) && (len(manifests) == 0 || !onlyComments(file)) {
		files = append(files, file)
	}
	if len(manifests) > 0 {
		files = append(files, manifests[0])
	}
	return files
}

func onlyComments(file string) bool {
	text, err := readFile(file)
	return err == nil && !firstLine.Match(text)
}
