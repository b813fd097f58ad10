// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"
)

// platform is a system and an architecture by Go's names, with the packages of the programs that are built for it.
type platform struct {
	system, arch string
	programs     []string
}

// linux has all programs. etcd's tools are for the image only; keelson's go.mod has their version.
func linux(arch string) platform {
	return platform{"linux", arch, []string{"./cmd/keelson", "./cmd/keelsonctl", "go.etcd.io/etcd/etcdctl/v3", "go.etcd.io/etcd/etcdutl/v3"}}
}

// macOS only has keelsonctl, for use as a plugin of kubectl.
func macOS(arch string) platform { return platform{"darwin", arch, []string{"./cmd/keelsonctl"}} }

// platforms returns all that a release is built for.
func platforms() (all []platform) {
	for _, arch := range architectures {
		all = append(all, linux(arch), macOS(arch))
	}
	return all
}

func (p platform) String() string { return p.system + "-" + p.arch }

// folder returns the folder of the programs for a platform.
func (r *release) folder(p platform) string { return filepath.Join(r.out, p.String()) }

// bin returns the folder of the programs for Linux on an architecture.
func (r *release) bin(arch string) string { return r.folder(linux(arch)) }

// build compiles the programs and collects the licences of what is in them.
func (r *release) build(p platform) error {
	const stamp = "-X keelson.io/keelson/internal/buildinfo."
	_, err := r.goCommand(p, "build", "-trimpath", "-buildvcs=false", "-o="+r.folder(p)+"/",
		"-ldflags=-s -w -buildid= "+stamp+"commit="+r.commit+" "+stamp+"date="+r.date.Format(time.RFC3339))
	if err != nil {
		return fmt.Errorf("build for %s: %w", p, err)
	}
	return r.licences(p)
}

// goCommand runs the go command on the programs, free of what a user's settings could change in the result.
func (r *release) goCommand(p platform, args ...string) (string, error) {
	cmd := exec.Command("go", slices.Concat(args, []string{"-tags=" + r.tags}, p.programs)...)
	cmd.Dir = r.root
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS="+p.system, "GOARCH="+p.arch,
		"GOAMD64=v1", "GOARM64=v8.0", "GOEXPERIMENT=", "GOFIPS140=off", "GOFLAGS=", "GOWORK=off")
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	return string(out), err
}

// readVersions asks the new server for its version and for that of the compatible etcd.
func (r *release) readVersions() error {
	out, err := exec.Command(filepath.Join(r.bin(runtime.GOARCH), "keelson"), "--version").Output()
	if err != nil {
		return fmt.Errorf("ask keelson for its version: %w", err)
	}
	for line := range strings.Lines(string(out)) {
		switch name, value, _ := strings.Cut(strings.TrimSpace(line), " Version: "); name {
		case "keelson":
			r.version = value
		case "etcd":
			r.etcdVersion = value
		}
	}
	if r.version == "" || r.etcdVersion == "" {
		return fmt.Errorf("keelson --version does not tell both versions:\n%s", out)
	}
	return nil
}
