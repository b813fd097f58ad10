// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package buildinfo

import (
	"cmp"
	"fmt"
	"io"
	"regexp"
	"runtime"
	"runtime/debug"
	"time"

	etcdversion "go.etcd.io/etcd/api/v3/version"
)

// Version is keelson's version.
const Version = "0.8.0"

// The Makefile and manifests/release set these through the linker.
var (
	commit string
	date   string
)

// Commit returns the commit that the program was built from. If the linker has not set it, it comes from what the go
// command has recorded. After "go install MODULE@TAG", that is the tag. If nothing is known, it is "not provided".
func Commit() string { return cmp.Or(commit, recorded().commit, "not provided") }

// Date returns the time of that commit in RFC 3339, or "not provided".
func Date() string { return cmp.Or(date, recorded().date, "not provided") }

// origin is the commit of a build, and that commit's time. A field is empty if it is not known.
type origin struct{ commit, date string }

// recorded returns what the go command has recorded about this program.
func recorded() origin {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return origin{}
	}
	return originOf(info)
}

// originOf prefers the record of a checkout, which has the full hash. "go install MODULE@VERSION" has no checkout.
func originOf(info *debug.BuildInfo) origin {
	found := originOfVersion(info.Main.Version)
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			found.commit = s.Value
		case "vcs.time":
			found.date = s.Value
		}
	}
	return found
}

// pseudoVersion matches the end of the version of a commit without a tag, such as v0.5.1-0.20270104093000-de05b9e6c1a2.
var pseudoVersion = regexp.MustCompile(`[-.](\d{14})-([0-9a-f]{12})$`)

func originOfVersion(version string) origin {
	if version == "(devel)" {
		return origin{}
	}
	parts := pseudoVersion.FindStringSubmatch(version)
	if parts == nil {
		return origin{commit: version}
	}
	found := origin{commit: parts[2]}
	if at, err := time.Parse("20060102150405", parts[1]); err == nil {
		found.date = at.Format(time.RFC3339)
	}
	return found
}

// Print writes the program's version, then the lines of etcd's --version, and then the commit's date. For the program
// "etcd", keelson's version comes last instead, because installers read etcd's version from the first line.
func Print(out io.Writer, program string) {
	asEtcd := fmt.Sprintf("etcd Version: %s\nGit SHA: %s\nGo Version: %s\nGo OS/Arch: %s/%s\nCommit Date: %s\n",
		etcdversion.Version, Commit(), runtime.Version(), runtime.GOOS, runtime.GOARCH, Date())
	if program == "etcd" {
		fmt.Fprintf(out, "%skeelson Version: %s\n", asEtcd, Version)
		return
	}
	fmt.Fprintf(out, "%s Version: %s\n%s", program, Version, asEtcd)
}
