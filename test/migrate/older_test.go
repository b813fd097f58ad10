// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/test/harness"
)

// The releases whose recordings have a store of an older schema.
const (
	schema2Release = "62ea2f1"
	schema3Release = "71c6e10"
)

// TestGiveBackOlderStore rolls back to etcd from a store that this release has never opened.
func TestGiveBackOlderStore(t *testing.T) {
	t.Parallel()
	for _, commit := range []string{schema2Release, schema3Release} {
		for _, end := range []string{"stopped", "killed"} {
			t.Run(commit+"/"+end, func(t *testing.T) {
				t.Parallel()
				ctx := limited(t)
				recording := harness.Recording(t, commit)
				dir := filepath.Join(recording, end)
				keelsonctl(ctx, t, "migrate", "undo", "--from="+dir, "--etcd-version=3.7")

				etcd := harness.Start(t, harness.Etcd, harness.Options{DataDir: dir})
				if diff := cmp.Diff(recordedContent(t, recording, end), keysAndHash(ctx, t, etcd)); diff != "" {
					t.Errorf("etcd has other data than the release had: (-release +etcd)\n%s", diff)
				}
				write(t, etcd, object("ConfigMap", "after"))
			})
		}
	}
}

// recordedContent returns what a release has answered about the keys and the hash of a data directory in its recording.
func recordedContent(t *testing.T, recording, dir string) []string {
	t.Helper()
	var answers struct{ Content map[string][]string }
	text, err := os.ReadFile(filepath.Join(recording, "answers.json"))
	if err == nil {
		err = json.Unmarshal(text, &answers)
	}
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(answers.Content[dir], func(line string) bool {
		return !strings.HasPrefix(line, `"/`) && !strings.HasPrefix(line, "cluster ")
	})
}

// keysAndHash describes a server's keys, and the hash of all their versions, in the format of a recording.
func keysAndHash(ctx context.Context, t *testing.T, s *harness.Server) (lines []string) {
	t.Helper()
	c := s.Client(t)
	all, err := c.Get(ctx, "/", clientv3.WithPrefix())
	if err != nil {
		t.Fatal(err)
	}
	for _, kv := range all.Kvs {
		lines = append(lines, fmt.Sprintf("%q %d %d %d %x", kv.Key, kv.CreateRevision, kv.ModRevision, kv.Version, sha256.Sum256(kv.Value)))
	}
	hash, err := c.HashKV(ctx, s.Endpoint(), 0)
	if err != nil {
		t.Fatal(err)
	}
	return append(lines, fmt.Sprint("cluster ", hash.Header.ClusterId, hash.Header.Revision, hash.CompactRevision, hash.Hash))
}

// TestBackToOlderKeelson goes back from a release whose schema is newer. The older one must say how, and lose nothing.
func TestBackToOlderKeelson(t *testing.T) {
	t.Parallel()
	newer := buildNewer(t)
	s := harness.Start(t, harness.Keelson, harness.Options{Name: "m1"})
	put(t, s, 30, 20)
	want := historyOf(t, s)
	s.Stop()
	raiseSchema(t, datadir.New(s.DataDir(), "").Store())

	s.Run()
	<-s.Exited()
	s.Expect(1)
	if !strings.Contains(s.Log(), "roll back its upgrade by running its 'keelsonctl migrate undo --etcd-version 3.7'") {
		t.Errorf("the older keelson does not name the way back:\n%s", s.Log())
	}
	undo := exec.CommandContext(t.Context(), newer, "migrate", "undo", "--from="+s.DataDir(), "--etcd-version=3.7")
	if output, err := undo.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	s.Restart()
	if got := historyOf(t, s); got != want {
		t.Errorf("the older keelson has %v, and the newer one had %v", got, want)
	}
}

// buildNewer returns the operator's tool of a release whose schema has the next number.
func buildNewer(t *testing.T) string {
	t.Helper()
	root, err := harness.Root()
	if err != nil {
		t.Fatal(err)
	}
	dir, schema := t.TempDir(), filepath.Join(root, "sqlstore/sqldb/schema.go")
	text, err := os.ReadFile(schema)
	if err != nil {
		t.Fatal(err)
	}
	changed, overlay := filepath.Join(dir, "schema.go"), filepath.Join(dir, "overlay.json")
	const number = "const SchemaVersion = "
	harness.WriteFile(t, changed, []byte(strings.Replace(string(text), number, number+"1 + ", 1)))
	replace, err := json.Marshal(map[string]any{"Replace": map[string]string{schema: changed}})
	if err != nil {
		t.Fatal(err)
	}
	harness.WriteFile(t, overlay, replace)
	build := exec.CommandContext(t.Context(), "make", "build", "BIN="+dir, "PROGRAMS=./cmd/keelsonctl")
	build.Dir, build.Env = root, append(os.Environ(), "GOFLAGS="+os.Getenv("GOFLAGS")+" -overlay="+overlay)
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	return filepath.Join(dir, "keelsonctl")
}

// raiseSchema gives a store the next number of a schema, as the start of a newer release does.
func raiseSchema(t *testing.T, path string) {
	t.Helper()
	const lowestByte = 63 // of PRAGMA user_version
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	text[lowestByte]++
	harness.WriteFile(t, path, text)
}
