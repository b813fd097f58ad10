// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"path/filepath"
	"slices"
)

// The usual files. A person who stops kubeadm's Pod moves its manifest beside the kubelet's directory.
const (
	packagesFile = "/etc/default/keelson"
	KubeadmFile  = "/etc/kubernetes/manifests/etcd.yaml"
	movedFile    = "/etc/kubernetes/etcd.yaml"
)

// The usual units. After a takeover, a drop-in makes that of etcd start keelson.
const (
	KeelsonUnit = "keelson.service"
	etcdUnit    = "etcd.service"
)

// Find returns the usual files that exist below a root: the units that were taken over or else the file of keelson's
// packages, and that of kubeadm. It adds the unit of etcd if that is in use, beside a unit that was taken over or
// without any other settings. In a member's container, it returns containerFile.
func Find(root string) (files []string) {
	m := machine(root)
	if file := m.path(containerFile); isOwnContainer(file) {
		return []string{file}
	}
	packaged := m.path(packagesFile)
	takenOver := m.takenOver()
	files = takenOver
	if len(files) == 0 && exists(packaged) && !onlyComments(packaged) {
		files = append(files, packaged)
	}
	manifests := []string{Locate(m.path(KubeadmFile)), m.path(movedFile)}
	if i := slices.IndexFunc(manifests, exists); i >= 0 {
		files = append(files, manifests[i])
	}
	etcd := m.unitFile(etcdUnit)
	etcdInUse := m.isEnabled(etcdUnit) || exists(m.path(DropIn(etcdUnit, ProgramDropIn)))
	etcdInUse = etcdInUse && etcd != "" && CheckFile(etcd) == nil // a masked unit is a device
	// The takeover of another unit, such as etcd-events.service, leaves etcd.service a member of its own.
	mayBeMember := len(files) == 0 || (len(takenOver) > 0 && !slices.Contains(files, etcd))
	if etcdInUse && mayBeMember {
		return append(files, etcd)
	}
	if len(files) == 0 && exists(packaged) { // it comes last, because a node may have the package only for keelsonctl
		return []string{packaged}
	}
	return files
}

func onlyComments(file string) bool {
	text, err := readRegular(file)
	return err == nil && !firstLine.Match(text)
}

// isEnabled says whether another unit wants or requires a unit.
func (root machine) isEnabled(name string) bool {
	for _, kind := range []string{"*.wants", "*.requires"} {
		if links, _ := filepath.Glob(filepath.Join(root.path("/etc/systemd/system"), kind, name)); len(links) > 0 {
			return true
		}
	}
	return false
}
