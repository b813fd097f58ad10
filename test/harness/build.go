// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package harness

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"keelson.io/keelson/test/internal/tools"
)

// Binary names a program that Build can make.
type Binary string

// The programs, each with the package that it is built from, see sources.
const (
	KeelsonServer Binary = "keelson"
	Keelsonctl    Binary = "keelsonctl"
	EtcdServer    Binary = "etcd"
	Etcdctl       Binary = "etcdctl"
	Etcdutl       Binary = "etcdutl"
	// The minor versions before have modules of their own.
	Etcd36Server Binary = "etcd-3.6"
	Etcdutl36    Binary = "etcdutl-3.6"
	Etcd35Server Binary = "etcd-3.5"
	Etcd34Server Binary = "etcd-3.4"
	Jsonnet      Binary = "jsonnet"
	S3Server     Binary = "s3"
	// One program with the client of each version.
	Put35 Binary = "put-3.5"
	Put36 Binary = "put-3.6"
	Put37 Binary = "put-3.7"
	// The previous release is built from the repository's history.
	PreviousKeelsonServer Binary = "keelson-" + PreviousRelease
	PreviousKeelsonctl    Binary = "keelsonctl-" + PreviousRelease
)

// source is a package, and the folder of the module that knows its version: empty for the repository's own. release
// is empty for the files of the checkout.
type source struct{ release, module, path string }

var sources = map[Binary]source{
	KeelsonServer: {path: "./cmd/keelson"},
	Keelsonctl:    {path: "./cmd/keelsonctl"},
	EtcdServer:    {path: "go.etcd.io/etcd/server/v3"},
	Etcdctl:       {path: "go.etcd.io/etcd/etcdctl/v3"},
	Etcdutl:       {path: "go.etcd.io/etcd/etcdutl/v3"},
	Etcd36Server:  {module: "test/harness/etcd/3.6", path: "go.etcd.io/etcd/server/v3"},
	Etcdutl36:     {module: "test/harness/etcd/3.6", path: "go.etcd.io/etcd/etcdutl/v3"},
	Etcd35Server:  {module: "test/harness/etcd/3.5", path: "go.etcd.io/etcd/server/v3"},
	Etcd34Server:  {module: "test/harness/etcd/3.4", path: "go.etcd.io/etcd"},
	Put35:         {module: "test/harness/etcd/3.5", path: "../put/main.go"},
	Put36:         {module: "test/harness/etcd/3.6", path: "../put/main.go"},
	Put37:         {path: "./test/harness/etcd/put"},
	Jsonnet:       {module: "test/harness/jsonnet", path: "github.com/google/go-jsonnet/cmd/jsonnet"},
	S3Server:      {module: "test/s3", path: "."},

	PreviousKeelsonServer: {release: PreviousRelease, path: "./cmd/keelson"},
	PreviousKeelsonctl:    {release: PreviousRelease, path: "./cmd/keelsonctl"},
}

// quick are the programs of the quick tests. Each of the others takes up to minutes to compile.
var quick = []Binary{KeelsonServer, Keelsonctl, EtcdServer, Etcdctl, Etcdutl, S3Server}

// Long skips a test with -short, as "make test" gives it.
func Long(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip(`takes long, or needs git or further programs: "make test-all" runs it`)
	}
}

type buildResult struct {
	once        sync.Once
	path        string
	err         error
	noteSources func() error // acts once
}

// builds has a *buildResult for each Binary that was asked for.
var builds sync.Map

// Build returns the path of an executable, which is built once for each test process. A failed build ends the test. A
// test that needs the previous release or an earlier etcd is a Long one.
func Build(t testing.TB, b Binary) string {
	t.Helper()
	if _, ok := sources[b]; !ok {
		t.Fatalf("harness: no binary is called %q", b)
	}
	if !slices.Contains(quick, b) {
		Long(t)
	}
	if path := tools.Prebuilt(string(b)); path != "" {
		return path
	}
	r := buildOnce(b)
	if r.err != nil {
		t.Fatalf("harness: build %s: %v", b, r.err)
	}
	if err := r.noteSources(); err != nil {
		t.Fatalf("harness: %v", err)
	}
	return r.path
}

// Main builds programs, and then runs the tests of a package. A build may take minutes, so it must not begin within a
// test's time limit. A failed build fails only the tests that need its program.
func Main(m *testing.M, programs ...Binary) {
	flag.Parse()
	for _, b := range programs {
		isNeeded := !testing.Short() || slices.Contains(quick, b)
		if isNeeded && tools.Prebuilt(string(b)) == "" {
			buildOnce(b)
		}
	}
	m.Run()
}

func buildOnce(b Binary) *buildResult {
	result, _ := builds.LoadOrStore(b, &buildResult{noteSources: sync.OnceValue(sources[b].note)})
	r := result.(*buildResult)
	r.once.Do(func() { r.path, r.err = build(b) })
	return r
}

// Root returns the directory of the repository's go.mod.
func Root() (string, error) {
	_, file, _, ok := runtime.Caller(0)
	if !ok {
		return "", errors.New("harness: the runtime does not know this source file")
	}
	for dir := filepath.Dir(file); ; {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir, nil
		}
		parent := filepath.Dir(dir)
		if parent == dir {
			return "", fmt.Errorf("harness: no go.mod above %s (built with -trimpath?)", file)
		}
		dir = parent
	}
}

func build(b Binary) (string, error) {
	root, err := Root()
	if err != nil {
		return "", err
	}
	cache, err := cacheDir(root)
	if err != nil {
		return "", err
	}
	out := filepath.Join(cache, string(b))
	cmd := exec.Command("go", "build", "-o", out, sources[b].path)
	if b == KeelsonServer || b == Keelsonctl {
		if os.Getenv("KEELSON_RACE") == "1" { // make reads it, too
			out = filepath.Join(cache, "race", string(b))
		}
		cmd = exec.Command("make", "build", "BIN="+filepath.Dir(out), "PROGRAMS="+sources[b].path)
	}
	if release := sources[b].release; release != "" {
		if root, err = unpack(release); err != nil {
			return "", err
		}
	}
	unlock, err := lockFile(filepath.Join(cache, string(b)+".lock"))
	if err != nil {
		return "", err
	}
	defer unlock()
	cmd.Dir = filepath.Join(root, sources[b].module)
	// With its temporary files on the cache's file system, go build renames the new binary into place. A copy would
	// fail while another process runs the old binary.
	cmd.Env = append(cmd.Environ(), "GOTMPDIR="+cache)
	if text, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w\n%s", err, text)
	}
	return out, nil
}

// cacheDir creates and returns the directory for the binaries of one checkout.
func cacheDir(root string) (string, error) {
	dir := os.Getenv("KEELSON_TEST_CACHE")
	if dir == "" {
		sum := sha256.Sum256([]byte(root))
		dir = filepath.Join(os.TempDir(), "keelson-test-"+strconv.Itoa(os.Getuid()), hex.EncodeToString(sum[:6]))
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", fmt.Errorf("make the binaries' cache: %w", err)
	}
	return dir, nil
}

// note reads the directories of a program's packages and embedded files. The go command records what a test
// opens, and reuses no cached result after a change of that. It records nothing while Main builds.
func (s source) note() error {
	root, err := Root()
	if err != nil || s.release != "" {
		return err
	}
	const format = `{{.Dir}}{{range .EmbedFiles}}{{"\n"}}{{$.Dir}}/{{.}}{{end}}`
	list := exec.Command("go", "list", "-deps", "-f", format, s.path)
	list.Dir = filepath.Join(root, s.module)
	text, err := list.Output()
	if err != nil {
		return fmt.Errorf("list the packages of %s: %w", s.path, err)
	}
	for _, path := range append(strings.Split(string(text), "\n"), filepath.Join(list.Dir, "go.mod"), filepath.Join(root, "Makefile")) {
		if !strings.HasPrefix(path, root) {
			continue
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		f.Close()
	}
	return nil
}

// lockFile takes an exclusive lock. It is released by the returned function, or when the process ends.
func lockFile(path string) (unlock func(), err error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX); err != nil {
		f.Close()
		return nil, fmt.Errorf("lock %s: %w", path, err)
	}
	return func() { f.Close() }, nil
}
