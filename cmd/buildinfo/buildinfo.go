// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package buildinfo

import (
	"cmp"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"

	etcdversion "go.etcd.io/etcd/api/v3/version"
)

// Version is keelson's version.
const Version = "0.6.0"

// The Makefile and manifests/release set these through the linker.
var (
	commit string
	date   string
)

// Commit returns the commit that the program was built from. If the linker has set none, it is the commit that the go
// command records, or "not provided" if the go command records none.
func Commit() string { return cmp.Or(commit, setting("vcs.revision"), "not provided") }

// Date returns the time of that commit in RFC 3339, or "not provided".
func Date() string { return cmp.Or(date, setting("vcs.time"), "not provided") }

// setting returns what the go command has recorded about the build, or "".
func setting(key string) string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return ""
	}
	for _, s := range info.Settings {
		if s.Key == key {
			return s.Value
		}
	}
	return ""
}

// Print writes the versions in the form of etcd's --version, one per line, and then the commit's date.
func Print(out io.Writer, program string) {
	fmt.Fprintf(out, "%s Version: %s\netcd Version: %s\nGit SHA: %s\nGo Version: %s\nGo OS/Arch: %s/%s\nCommit Date: %s\n",
		program, Version, etcdversion.Version, Commit(), runtime.Version(), runtime.GOOS, runtime.GOARCH, Date())
}
