// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package tools

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

// Package is a package of conda-forge, and the programs that the tests need of it.
type Package struct {
	// Specs are what micromamba installs. The first one is NAME=VERSION, and names the directory.
	Specs    []string
	Programs []string
}

// The packages that the tests use.
var (
	Kubernetes = Package{
		Specs:    []string{"kubernetes-server=1.34.3", "kubernetes-client=1.34.3"},
		Programs: []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubectl"},
	}
	Helm  = Package{Specs: []string{"kubernetes-helm=4.2.0"}, Programs: []string{"helm"}}
	MinIO = Package{Specs: []string{"minio-server=2025.01.20.14.49.07"}, Programs: []string{"minio"}}
)

// ErrMissing says that the machine has neither the programs nor micromamba.
var ErrMissing = errors.New("the PATH has neither this program nor micromamba")

// Find returns the paths of the programs, in their order. It installs them if the PATH lacks one.
func (p Package) Find(ctx context.Context) ([]string, error) {
	if paths, err := p.in(""); err == nil {
		return paths, nil
	}
	return p.Install(ctx)
}

// in returns the programs in a directory, or in the PATH if the directory is empty.
func (p Package) in(dir string) (paths []string, err error) {
	for _, program := range p.Programs {
		path, err := exec.LookPath(filepath.Join(dir, program))
		if err != nil {
			return nil, err
		}
		paths = append(paths, path)
	}
	return paths, nil
}

// Install is Find for exactly the versions of the package: the PATH does not count. The programs stay in the user's
// cache.
func (p Package) Install(ctx context.Context) ([]string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return nil, err
	}
	dir := filepath.Join(cache, "keelson-tools", strings.ReplaceAll(p.Specs[0], "=", "-"))
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return nil, err
	}
	lock, err := os.Create(dir + ".lock")
	if err != nil {
		return nil, err
	}
	defer func() { _ = lock.Close() }() // nothing was written
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return nil, err
	}
	// The mark comes last, so that the files of an interrupted installation do not count.
	mark := filepath.Join(dir, "installed")
	if _, err := os.Stat(mark); err != nil {
		if err := errors.Join(os.RemoveAll(dir), p.create(ctx, dir)); err != nil {
			return nil, err
		}
		if err := os.WriteFile(mark, nil, 0o644); err != nil {
			return nil, err
		}
	}
	return p.in(filepath.Join(dir, "bin"))
}

func (p Package) create(ctx context.Context, dir string) error {
	micromamba, err := exec.LookPath("micromamba")
	if err != nil {
		return fmt.Errorf("%s: %w", p.Programs[0], ErrMissing)
	}
	args := append([]string{"create", "--quiet", "--yes", "--prefix", dir, "--override-channels", "--channel", "conda-forge"}, p.Specs...)
	if out, err := exec.CommandContext(ctx, micromamba, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("micromamba can't install %s: %w\n%s", p.Specs[0], err, out)
	}
	return nil
}
