// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
)

// containerFile has the command line of a container's first process. In a member's container, no other file has the
// settings.
const containerFile = "/proc/1/cmdline"

// isOwnContainer says whether a file is containerFile, its process is a member, and that sees the same files as
// keelsonctl. A container of "kubectl debug" shares only the processes.
func isOwnContainer(file string) bool {
	if !strings.HasSuffix(file, containerFile) {
		return false
	}
	text, readErr := readRegular(file)
	its, itsErr := os.Stat(filepath.Join(filepath.Dir(file), "root"))
	ours, oursErr := os.Stat("/")
	if errors.Join(readErr, itsErr, oursErr) != nil {
		return false
	}
	program := filepath.Base(splitAtZeros(text)[0])
	return serverName.MatchString(program) && os.SameFile(its, ours)
}

// fromContainer reads what the kernel has recorded of the member's process.
func fromContainer(file string, commandLine []byte) (*Member, error) {
	dir := filepath.Dir(file)
	environ, err := readRegular(filepath.Join(dir, "environ"))
	if err != nil {
		return nil, err
	}
	p := newProcess()
	if p.workingDir, err = os.Readlink(filepath.Join(dir, "cwd")); err != nil {
		return nil, err
	}
	words := splitAtZeros(commandLine)
	p.program = words[0]
	p.args = words[1:]
	for _, entry := range splitAtZeros(environ) {
		if name, value, found := strings.Cut(entry, "="); found {
			p.variables[name] = value
		}
	}
	m := &Member{process: p}
	return m, m.inspect(m.readConfiguration)
}

// splitAtZeros returns at least one word. The kernel ends each with a zero byte.
func splitAtZeros(text []byte) []string {
	return strings.Split(strings.TrimSuffix(string(text), "\x00"), "\x00")
}
