// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package rig

import (
	"context"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"
	"testing"

	"keelson.io/keelson/test/harness"
	"keelson.io/keelson/test/internal/tools"
)

// distVariable names the directory with the files of "make release".
const distVariable = "KEELSON_DIST"

// KubernetesVersion is that of the nodes, and of tools.Kubernetes.
const KubernetesVersion = "v1.34.3"

// programs are what a node has besides Debian's packages.
var programs = []tools.Package{
	tools.Kubernetes,
	{Specs: tools.Kubernetes.Specs, Programs: []string{"kubelet", "kubeadm", "kube-proxy"}},
	tools.MinIO,
	tools.Helm,
}

// machine is the computer that runs the tests.
var machine struct {
	once sync.Once
	err  error // why the preparation has failed

	checkout string
	dist     string
	base     string // the files with which a node begins
	clusters string // has a directory for each cluster of this process
}

// Main runs the tests of a package. Their nodes are removed even if the process is killed.
func Main(m *testing.M) {
	flag.Parse()
	if !wanted() {
		m.Run()
		return
	}
	if err := runGuarded(m); err != nil {
		fmt.Fprintln(os.Stderr, "rig:", err)
		os.Exit(1)
	}
}

// wanted says whether the tests on nodes were asked for. If so, none is skipped: that would look like a success.
func wanted() bool { return !testing.Short() && os.Getenv(distVariable) != "" }

func runGuarded(m *testing.M) error {
	if err := lack(); err != nil {
		return err
	}
	release, err := guard()
	if err != nil {
		return err
	}
	m.Run()
	return release()
}

// lack says what the machine lacks for a node.
func lack() error {
	if runtime.GOARCH != "amd64" || os.Getuid() != 0 {
		return errors.New("a node needs root on amd64")
	}
	for _, program := range []string{"runc", "mmdebstrap", "jq", "ip", "micromamba", "qemu-system-x86_64", "mkfs.ext4"} {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("a node needs %s: see CONTRIBUTING.md", program)
		}
	}
	if out, err := exec.CommandContext(context.Background(), "unshare", "--mount", "--net", "--cgroup", "true").CombinedOutput(); err != nil {
		return fmt.Errorf("a node needs namespaces: %w: %s", err, out)
	}
	return nil
}

// guard makes the directory of the clusters, and starts a process that removes them when this one has ended.
func guard() (release func() error, err error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return nil, err
	}
	cache = filepath.Join(cache, "keelson-node")
	if err := os.MkdirAll(cache, 0o700); err != nil {
		return nil, err
	}
	if machine.checkout, err = harness.Root(); err != nil {
		return nil, err
	}
	if machine.clusters, err = os.MkdirTemp(cache, "run-"); err != nil {
		return nil, err
	}
	cmd := host(context.Background(), "guard", machine.clusters)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // so that Ctrl-C does not end it
	input, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	return func() error {
		if err := errors.Join(input.Close(), cmd.Wait()); err != nil {
			return fmt.Errorf("remove the nodes in %s: %w", machine.clusters, err)
		}
		return nil
	}, nil
}

func script(name string) string {
	return filepath.Join(machine.checkout, "test/internal/rig/testdata", name)
}

// host returns a call of the script that boots, enters and removes nodes.
func host(ctx context.Context, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, script("host"), args...)
}

func run(cmd *exec.Cmd) error {
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	return nil
}

func skipUnlessWanted(t testing.TB) {
	t.Helper()
	if !wanted() {
		t.Skip(`needs the files of a release: run "make test-node"`)
	}
}

// prepare builds the base if the cache lacks it.
func prepare(t testing.TB) {
	t.Helper()
	skipUnlessWanted(t)
	machine.once.Do(func() {
		machine.err = errors.New("the preparation of the nodes has failed in another test")
		machine.dist = findDist(t)
		machine.base = buildBase(t)
		machine.err = nil
	})
	if machine.err != nil {
		t.Fatal(machine.err)
	}
}

func findDist(t testing.TB) string {
	t.Helper()
	dist := os.Getenv(distVariable)
	if !filepath.IsAbs(dist) {
		dist = filepath.Join(machine.checkout, dist)
	}
	if _, err := os.Stat(filepath.Join(dist, Package)); err != nil {
		t.Fatalf(`set %s to the directory that "make release" has written: %v`, distVariable, err)
	}
	return dist
}

// buildBase returns the directory with the files with which a node begins.
func buildBase(t testing.TB) string {
	t.Helper()
	inputs := fmt.Append(nil, programs)
	for _, file := range []string{script("base"), script("image"), filepath.Join(machine.checkout, "test/harness/etcd/3.6/go.mod")} {
		inputs = append(inputs, read(t, file)...)
	}
	return cached(t, "base", inputs, func(dir string) {
		args := []string{dir, KubernetesVersion, harness.Build(t, harness.Etcd36Server)}
		for _, p := range programs {
			paths, err := p.Install(t.Context())
			must(t, err)
			args = append(args, paths...)
		}
		must(t, run(exec.CommandContext(t.Context(), script("base"), args...)))
	})
}

// cached returns a directory of the cache, and calls build if it is missing. The directory's name has a hash of the
// inputs, so a change of them leads to a new build.
func cached(t testing.TB, name string, inputs []byte, build func(dir string)) string {
	t.Helper()
	hash := sha256.Sum256(inputs)
	dir := filepath.Join(filepath.Dir(machine.clusters), fmt.Sprintf("%s-%x", name, hash[:6]))

	lock, err := os.Create(dir + ".lock")
	must(t, err)
	defer func() { _ = lock.Close() }() // nothing was written
	must(t, syscall.Flock(int(lock.Fd()), syscall.LOCK_EX))
	if _, err := os.Stat(dir); err == nil {
		return dir
	}
	partial := dir + ".partial"
	must(t, os.RemoveAll(partial))
	build(partial)
	must(t, os.Rename(partial, dir))
	return dir
}

func read(t testing.TB, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	must(t, err)
	return content
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// lasting returns a context that also serves the cleanup of a test.
func lasting(t testing.TB) context.Context {
	t.Helper()
	return context.WithoutCancel(t.Context())
}
