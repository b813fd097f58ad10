// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/test/harness"
)

const plainText = "PLAIN-TEXT"

// replaceSecrets writes Secrets of many sizes between other objects, encrypts or deletes them, and compacts.
func replaceSecrets(t *testing.T, server *harness.Server) {
	t.Helper()
	kv := pb.NewKVClient(server.Conn(t))
	const secrets = 40
	key := func(i int) string { return fmt.Sprint("/registry/secrets/shop/", i) }
	for i := range secrets {
		mustPut(t, kv, key(i), strings.Repeat(plainText, 1+i*i*i/4))
		mustPut(t, kv, fmt.Sprint("/registry/configmaps/shop/", i), "{}")
	}
	var revision int64
	for i := range secrets / 2 {
		if _, err := kv.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: []byte(key(2 * i))}); err != nil {
			t.Fatal(err)
		}
		revision = mustPut(t, kv, key(2*i+1), "k8s:enc:aescbc:v1:key1:")
	}
	if _, err := kv.Compact(t.Context(), &pb.CompactionRequest{Revision: revision, Physical: true}); err != nil {
		t.Fatal(err)
	}
}

// storeFiles returns the paths of the store's files, and a text that changes with them.
func storeFiles(server *harness.Server) (paths []string, version string) {
	store := filepath.Join(server.DataDir(), "member", "snap", "keelson.db*")
	beside, _ := filepath.Glob(store) // the patterns are valid
	below, _ := filepath.Glob(filepath.Join(store, "*"))
	for _, path := range append(beside, below...) {
		if info, err := os.Stat(path); err == nil && !info.IsDir() {
			paths = append(paths, path)
			version += fmt.Sprintln(info.Size(), info.ModTime())
		}
	}
	return paths, version
}

// plainTextIn returns an error if a file of the store contains a text.
func plainTextIn(server *harness.Server, text string) error {
	paths, _ := storeFiles(server)
	if len(paths) == 0 {
		return errors.New("the store has no files")
	}
	for _, path := range paths {
		f, err := os.OpenFile(path, os.O_RDWR, 0) // a reader would put off checkpoints for seconds after its end
		if errors.Is(err, fs.ErrNotExist) {
			continue // a file of the history has expired
		}
		if err != nil {
			return err
		}
		data, err := io.ReadAll(f)
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
		if n := bytes.Count(data, []byte(text)); n > 0 {
			return fmt.Errorf("%s has the plain text %d times", path, n)
		}
	}
	return nil
}

// awaitErased waits until a running server's files have no plain text. It reads them only after a change, because no
// checkpoint begins while they are open.
func awaitErased(t *testing.T, server *harness.Server, text string) {
	t.Helper()
	var read string
	var err error
	wantSoon(t, "the plain text to leave", func() error {
		if _, version := storeFiles(server); version != read {
			read = version
			err = plainTextIn(server, text)
		}
		return err
	})
}

// TestSecretsLeaveWithLongInterval checks that the erasure waits for no commit of rows, although rows wait for one.
func TestSecretsLeaveWithLongInterval(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	server := harness.Start(t, harness.Keelson, harness.Options{Args: []string{"--backend-batch-interval=1h", harness.KeepNoSecrets}})
	replaceSecrets(t, server)
	mustPut(t, pb.NewKVClient(server.Conn(t)), "/registry/leases/kube-system/a", "waits")
	awaitErased(t, server, plainText)
}

// TestSecretsLeaveTheHistory wants the Secrets that the default has kept to go with secrets=0, without a compaction.
func TestSecretsLeaveTheHistory(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	server := harness.Start(t, harness.Keelson, harness.Options{})
	replaceSecrets(t, server)
	server.Stop()
	if err := plainTextIn(server, plainText); err == nil || !strings.Contains(err.Error(), "keelson.db-history") {
		t.Fatalf("want plain text in the history, and not in the store: %v", err)
	}
	server.WithArgs(harness.KeepNoSecrets).Restart()
	awaitErased(t, server, plainText)
}

// TestSecretsLeaveTheFiles wants no plain text after a compaction, even without a defragmentation.
func TestSecretsLeaveTheFiles(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	server := harness.Start(t, harness.Keelson, harness.Options{Args: []string{harness.KeepNoSecrets}})
	replaceSecrets(t, server)
	awaitErased(t, server, plainText)
	replaceSecrets(t, server)
	server.Stop()
	if err := plainTextIn(server, plainText); err != nil {
		t.Errorf("after a stop: %v", err)
	}

	// Without the place file, a start checks all pages and the sum.
	if err := os.Remove(filepath.Join(server.DataDir(), "member", "snap", "keelson.db-place")); err != nil {
		t.Fatal(err)
	}
	server.Restart()
	server.Stop()
}

// TestRemainsOfOlderReleaseLeave starts on the store of a release that erased nothing.
func TestRemainsOfOlderReleaseLeave(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	const compacted = `"text":"killed` // only in versions that the recorded member has compacted
	server := harness.New(t, harness.Keelson, harness.Options{DataDir: filepath.Join(harness.Recording(t, "71c6e10"), "stopped")})
	if err := plainTextIn(server, compacted); err == nil || !strings.Contains(err.Error(), "keelson.db has") {
		t.Fatalf("want plain text in the recorded store: %v", err)
	}
	server.Restart()
	awaitErased(t, server, compacted)
	server.Kill()
	if err := plainTextIn(server, compacted); err != nil {
		t.Errorf("after a kill: %v", err)
	}
	checkFile(t, server)
}
