// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package binaries

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"

	"keelson.io/keelson/test/internal/tools"
)

// Environment variables that change where binaries come from.
const (
	EnvCache         = "KEELSON_E2E_CACHE"          // folder of built control planes
	EnvKubernetes    = "KEELSON_E2E_KUBERNETES"     // another minor to build, "1.35", or Installed
	EnvKeelsonBinary = "KEELSON_E2E_KEELSON_BINARY" // ready-made keelson
	EnvEtcdBinary    = "KEELSON_E2E_ETCD_BINARY"    // ready-made etcd
)

// Installed, as the value of EnvKubernetes, takes the control plane from the PATH or through micromamba. It is built
// only if the machine has neither.
const Installed = "installed"

// Each minor has a go.mod below the folder kubernetes, which pins the version of kubernetesModule.
const (
	kubernetesModule = "k8s.io/kubernetes"
	defaultMinor     = "1.37"
)

// Kubernetes is a built control plane.
type Kubernetes struct {
	Version           string // e.g. "v1.37.3"
	APIServer         string // paths of the programs
	ControllerManager string
	Scheduler         string
	Kubectl           string
}

// Minor returns the minor version, such as 37.
func (k Kubernetes) Minor() (minor int) {
	_, _ = fmt.Sscanf(k.Version, "v1.%d", &minor) // the go command or kube-apiserver has told it
	return minor
}

// Builder builds into folders. The zero value is not usable; see New.
type Builder struct {
	moduleDir string       // test/e2e
	repoDir   string       // the repository's root, a module of its own
	cacheDir  string       // built control planes, by version
	say       func(string) // told what takes long
}

// New finds the module and the repository from the current directory. say is
// told, in one line each, of steps that take long.
func New(ctx context.Context, say func(string)) (*Builder, error) {
	goMod, err := output(ctx, ".", "go", "env", "GOMOD")
	if err != nil {
		return nil, err
	}
	moduleDir := filepath.Dir(goMod)
	if filepath.Base(moduleDir) != "e2e" {
		return nil, fmt.Errorf("run this inside the test/e2e module: the go command's module is %q", goMod)
	}
	cacheDir := os.Getenv(EnvCache)
	if cacheDir == "" {
		userCache, err := os.UserCacheDir()
		if err != nil {
			return nil, fmt.Errorf("no cache folder (set %s): %w", EnvCache, err)
		}
		cacheDir = filepath.Join(userCache, "keelson-e2e")
	}
	return &Builder{
		moduleDir: moduleDir,
		repoDir:   filepath.Join(moduleDir, "..", ".."),
		cacheDir:  cacheDir,
		say:       say,
	}, nil
}

// RepoDir is the root of the repository.
func (b *Builder) RepoDir() string { return b.repoDir }

// Kubernetes returns the control plane that EnvKubernetes names, building what the
// cache does not hold.
func (b *Builder) Kubernetes(ctx context.Context) (Kubernetes, error) {
	if os.Getenv(EnvKubernetes) == Installed {
		k, err := installed(ctx)
		if !errors.Is(err, tools.ErrMissing) {
			return k, err
		}
	}
	r, err := b.release(ctx)
	if err != nil {
		return Kubernetes{}, err
	}
	k := Kubernetes{
		Version:           r.version,
		APIServer:         filepath.Join(r.dir, "kube-apiserver"),
		ControllerManager: filepath.Join(r.dir, "kube-controller-manager"),
		Scheduler:         filepath.Join(r.dir, "kube-scheduler"),
	}
	wanted := []string{k.APIServer, k.ControllerManager, k.Scheduler}
	if k.Kubectl, err = exec.LookPath("kubectl"); err != nil {
		k.Kubectl = filepath.Join(r.dir, "kubectl")
		wanted = append(wanted, k.Kubectl)
	}
	return k, b.ensure(ctx, r, wanted)
}

// installed returns a control plane that needs no build.
func installed(ctx context.Context) (Kubernetes, error) {
	paths, err := tools.Kubernetes.Find(ctx)
	if err != nil {
		return Kubernetes{}, err
	}
	k := Kubernetes{APIServer: paths[0], ControllerManager: paths[1], Scheduler: paths[2], Kubectl: paths[3]}
	version, err := output(ctx, ".", k.APIServer, "--version")
	k.Version = strings.TrimPrefix(version, "Kubernetes ")
	return k, err
}

// Program returns the path of another of Kubernetes' programs, "kubeadm" or "kubelet", of the same version and cache as
// the control plane that is built.
func (b *Builder) Program(ctx context.Context, name string) (string, error) {
	r, err := b.release(ctx)
	if err != nil {
		return "", err
	}
	path := filepath.Join(r.dir, name)
	return path, b.ensure(ctx, r, []string{path})
}

// release is a version of Kubernetes.
type release struct {
	version   string
	moduleDir string // has the go.mod that names the version
	dir       string // of the built programs
}

func (b *Builder) release(ctx context.Context) (release, error) {
	minor := os.Getenv(EnvKubernetes)
	if minor == "" || minor == Installed {
		minor = defaultMinor
	}
	r := release{moduleDir: filepath.Join(b.moduleDir, "kubernetes", minor)}
	if _, err := os.Stat(filepath.Join(r.moduleDir, "go.mod")); err != nil {
		return r, fmt.Errorf("%s=%s is not among the folders of %s", EnvKubernetes, minor, filepath.Dir(r.moduleDir))
	}
	var err error
	if r.version, err = output(ctx, r.moduleDir, "go", "list", "-m", "-f", "{{.Version}}", kubernetesModule); err != nil {
		return r, err
	}
	name := strings.Join([]string{"kubernetes", r.version, runtime.Version(), runtime.GOOS, runtime.GOARCH}, "-")
	r.dir = filepath.Join(b.cacheDir, name)
	return r, nil
}

// ensure builds those of the programs that the release's folder lacks. Two processes never build the same: the second
// waits for the first.
func (b *Builder) ensure(ctx context.Context, r release, programs []string) error {
	if err := os.MkdirAll(r.dir, 0o755); err != nil {
		return err
	}
	lock, err := os.Create(filepath.Join(r.dir, "lock"))
	if err != nil {
		return err
	}
	defer lock.Close() // ends the lock
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return err
	}
	var packages []string
	for _, path := range programs {
		if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) {
			packages = append(packages, kubernetesModule+"/cmd/"+filepath.Base(path))
		} else if err != nil {
			return err
		}
	}
	if len(packages) == 0 {
		return nil
	}
	b.say(fmt.Sprintf("compiling Kubernetes %s into %s. On two cores, this takes 5 to 10 minutes, but only the first time.",
		r.version, r.dir))
	if os.Getenv(EnvKubernetes) == Installed {
		b.say("to avoid the wait, press Ctrl-C and install micromamba, which downloads Kubernetes from conda-forge. " +
			"Or put these programs into your PATH: " + strings.Join(tools.Kubernetes.Programs, ", "))
	}
	return b.build(ctx, buildSpec{
		moduleDir: r.moduleDir, outDir: r.dir, packages: packages, linkFlags: kubernetesLinkFlags(r.version),
	})
}

// kubernetesLinkFlags sets what kubectl version and /version report; the module
// itself carries only a placeholder.
func kubernetesLinkFlags(version string) string {
	const pkg = "k8s.io/component-base/version."
	parts := strings.SplitN(strings.TrimPrefix(version, "v"), ".", 3)
	flags := []string{"-s", "-w", "-X", pkg + "gitVersion=" + version, "-X", pkg + "gitTreeState=clean"}
	if len(parts) == 3 {
		flags = append(flags, "-X", pkg+"gitMajor="+parts[0], "-X", pkg+"gitMinor="+parts[1])
	}
	return strings.Join(flags, " ")
}

// Keelson builds cmd/keelson of the repository into dir and returns its path,
// or the ready-made binary that the environment names.
func (b *Builder) Keelson(ctx context.Context, dir string) (string, error) {
	if ready := os.Getenv(EnvKeelsonBinary); ready != "" {
		return ready, nil
	}
	return b.made(ctx, dir, "keelson")
}

// Keelsonctl builds cmd/keelsonctl of the repository into dir and returns its path.
func (b *Builder) Keelsonctl(ctx context.Context, dir string) (string, error) {
	return b.made(ctx, dir, "keelsonctl")
}

// Etcd builds etcd's server, of the version in the repository's go.mod, into dir
// and returns its path, or the ready-made binary that the environment names.
func (b *Builder) Etcd(ctx context.Context, dir string) (string, error) {
	if ready := os.Getenv(EnvEtcdBinary); ready != "" {
		return ready, nil
	}
	if path := tools.Prebuilt("etcd"); path != "" {
		return path, nil
	}
	return filepath.Join(dir, "etcd"), b.build(ctx, buildSpec{
		moduleDir: b.repoDir, outDir: dir, packages: []string{"go.etcd.io/etcd/server/v3"}, outName: "etcd",
	})
}

// made builds a program of the repository into dir, as its users do, unless make has built the program for all tests.
func (b *Builder) made(ctx context.Context, dir, name string) (string, error) {
	path := filepath.Join(dir, name)
	if prebuilt := tools.Prebuilt(name); prebuilt != "" {
		return path, link(prebuilt, path)
	}
	_, err := output(ctx, b.repoDir, "make", "build", "BIN="+dir, "PROGRAMS=./cmd/"+name)
	return path, err
}

// link creates a symbolic link to a program, unless an earlier call has done so.
func link(program, path string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	err := os.Symlink(program, path)
	if errors.Is(err, os.ErrExist) {
		return nil
	}
	return err
}

type buildSpec struct {
	moduleDir string
	outDir    string
	packages  []string
	outName   string // for a single package whose path does not end in the name wanted
	linkFlags string
}

// build compiles into a temporary folder beside the target and renames, so that
// a build that is interrupted, or runs twice at once, never leaves half a
// program behind.
func (b *Builder) build(ctx context.Context, spec buildSpec) error {
	if err := os.MkdirAll(spec.outDir, 0o755); err != nil {
		return err
	}
	tmp, err := os.MkdirTemp(spec.outDir, "building-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(tmp)
	out := tmp + string(filepath.Separator)
	if spec.outName != "" {
		out = filepath.Join(tmp, spec.outName)
	}
	args := []string{"build", "-o", out}
	if spec.linkFlags != "" {
		args = append(args, "-ldflags", spec.linkFlags)
	}
	if _, err := output(ctx, spec.moduleDir, "go", append(args, spec.packages...)...); err != nil {
		return err
	}
	built, err := os.ReadDir(tmp)
	if err != nil {
		return err
	}
	for _, file := range built {
		if err := os.Rename(filepath.Join(tmp, file.Name()), filepath.Join(spec.outDir, file.Name())); err != nil {
			return err
		}
	}
	return nil
}

// output runs a command in dir and returns its standard output, trimmed.
func output(ctx context.Context, dir, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = dir
	// A newer Kubernetes may need a newer Go. Its go.mod names the version, and the go command downloads it.
	cmd.Env = append(cmd.Environ(), "GOTOOLCHAIN=auto")
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("%s %s (in %s): %w\n%s", name, strings.Join(args, " "), dir, err, stderr.Bytes())
	}
	return strings.TrimSpace(stdout.String()), nil
}
