// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package settings

import "path/filepath"

// Package host leaves files with these names on a machine. They are here because settings are found by them.
const (
	// StoppedSuffix follows the kubelet's directory in the name of that for the manifests of stopped Pods.
	StoppedSuffix = ".stopped"
	// ProgramDropIn gives a unit another program. Its name comes after that of "systemctl edit", so that it counts.
	ProgramDropIn = "zz-keelson.conf"
)

// DropIn returns the path of a unit's drop-in.
func DropIn(unit, name string) string { return filepath.Join("/etc/systemd/system", unit+".d", name) }

// Locate returns where a file of settings is now. A manifest moves when its Pod is stopped, and a command
// that was interrupted is repeated with the same --settings.
func Locate(file string) string {
	absolute, err := filepath.Abs(file)
	if err != nil || exists(file) {
		return file
	}
	stopped := filepath.Join(filepath.Dir(absolute)+StoppedSuffix, filepath.Base(absolute))
	if exists(stopped) {
		return stopped
	}
	return file
}

// ReadFile reads a regular file that is no larger than settings are.
func ReadFile(path string) ([]byte, error) { return readRegular(path) }

// Args returns the arguments that the member's program gets.
func (m *Member) Args() []string { return m.process.args }

// IsServer says whether the settings of a unit that starts a program can be read as the member's.
func IsServer(program string) bool { return machine("/").isServer(program) }
