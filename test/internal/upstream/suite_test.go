// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"keelson.io/keelson/test/harness"
)

var (
	serverName = flag.String("server", "", "server on which the suites run: keelson or etcd")
	only       = flag.String("only", "", `tests to run within a suite, as for "go test -run"`)
	memoryGiB  = flag.Int("memory-gib", 8, "memory limit of each process of a suite")
)

// suite is a package of tests in another project's module.
type suite struct {
	module string // the directory of the go.mod that pins it, from the root of the repository
	path   string // the import path
	edits  []edit
}

// run is a suite that is built, in the network namespace in which it will run.
type run struct {
	t       *testing.T
	suite   suite
	server  harness.Kind
	dir     string // in which the suite runs, and finds its files
	program string
	bin     string // has etcd, etcdctl and etcdutl
	results string
}

// isolated builds the suite, and calls test in a network namespace.
func (s suite) isolated(t *testing.T, test func(*run)) {
	if *serverName == "" {
		t.Skip(`takes long: "make test-upstream" runs it`)
	}
	server, known := map[string]harness.Kind{"keelson": harness.Keelson, "etcd": harness.Etcd}[*serverName]
	if !known {
		t.Fatalf("set SERVER to keelson or etcd, not to %q", *serverName)
	}
	// harness.Isolated would skip the test, and that would look like a success.
	if _, err := exec.LookPath("ip"); err != nil || os.Getuid() != 0 {
		t.Fatal("run this as root, with Debian's package iproute2: each suite needs a network namespace")
	}
	r := s.build(t, server) // the namespace has no access to the module proxy
	if harness.Isolated(t) {
		harness.NewNetwork(t)
		test(r)
	}
}

func (s suite) build(t *testing.T, server harness.Kind) *run {
	module, out := inCheckout(t, s.module), inCheckout(t, "bin/upstream")
	if s.edits != nil {
		module = edited(t, module, s.edits)
	}
	r := &run{
		t: t, suite: s, server: server,
		dir: command(t, module, "go", "list", "-f", "{{.Dir}}", s.path),
		// A client's default field manager is the name of its program, and tests expect the one that "go test" gives.
		program: filepath.Join(out, s.name()+".test"),
		bin:     t.TempDir(),
		results: filepath.Join(out, server.String(), t.Name()),
	}
	// With the tag e2e, etcd's suites start programs, and no server within their own process.
	command(t, module, "go", "test", "-c", "-vet=off", "-tags=e2e,grpcnotrace", "-o", r.program, s.path)
	programs := map[string]harness.Binary{
		"etcd": harness.Binary(server.String()), "etcdctl": harness.Etcdctl, "etcdutl": harness.Etcdutl,
	}
	for name, program := range programs {
		check(t, os.Symlink(harness.Build(t, program), filepath.Join(r.bin, name)))
	}
	return r
}

func (s suite) name() string { return path.Base(s.path) }

// execute runs the suite with further flags, and reports its result.
func (r *run) execute(flags ...string) {
	t := r.t
	check(t, os.RemoveAll(r.results))
	check(t, os.MkdirAll(r.results, 0o755))
	log, err := os.Create(filepath.Join(r.results, "output.txt"))
	check(t, err)
	defer func() { check(t, log.Close()) }()
	// The name of t.TempDir is too long for the paths of Unix sockets.
	tmp, err := os.MkdirTemp("", "up")
	check(t, err)
	defer func() { check(t, os.RemoveAll(tmp)) }()

	excluded, err := excludedOf(exclusions, r.suite.name())
	check(t, err)
	if *only != "" {
		flags = append(flags, "-test.run="+*only)
	}
	cmd := exec.CommandContext(t.Context(), "unshare", slices.Concat(
		[]string{"--pid", "--mount-proc", "--kill-child"},
		[]string{"prlimit", fmt.Sprint("--data=", *memoryGiB<<30)},
		[]string{r.program, "-test.v", "-test.timeout=90m", "-test.skip=" + skipPattern(excluded)},
		flags,
	)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = r.dir, log, log
	cmd.Env = append(harness.CleanEnviron(), "PATH="+r.bin+":"+os.Getenv("PATH"), "TMPDIR="+tmp, "RESULTS_DIR="+r.results)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	exit := cmd.Run()

	output, err := os.ReadFile(log.Name())
	check(t, err)
	result := resultOf(string(output))
	t.Logf("%s on %s: %s; %d excluded", r.suite.path, r.server, result, len(excluded))
	if err := result.verdict(exit); err != nil {
		t.Errorf("see %s: %v", log.Name(), err)
	}
}

func inCheckout(t *testing.T, name string) string {
	root, err := harness.Root()
	check(t, err)
	return filepath.Join(root, name)
}

// command runs a program in a directory, and returns what it prints.
func command(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	var messages bytes.Buffer
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir, cmd.Stderr = dir, &messages
	output, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, &messages)
	}
	return strings.TrimSpace(string(output))
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
