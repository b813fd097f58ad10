// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshots

import (
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"keelson.io/keelson/test/agekey"
	"keelson.io/keelson/test/harness"
)

const plainSecret = "a value that only the key may show"

// plainCopies returns the files below a directory that have plainSecret. Files may come and go meanwhile.
func plainCopies(dir string) (paths []string) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error { // it returns no error
		if data, _ := os.ReadFile(path); bytes.Contains(data, []byte(plainSecret)) {
			paths = append(paths, path)
		}
		return nil
	})
	return paths
}

// killAtCopy kills a command as soon as it has a Secret in a directory.
func killAtCopy(t *testing.T, cmd *exec.Cmd, dir string) {
	t.Helper()
	var out bytes.Buffer
	cmd.Stdout = &out
	cmd.Stderr = &out
	must(t, cmd.Start())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = cmd.Wait() // it is killed, which is an error
	}()
	defer func() {
		_ = cmd.Process.Kill() // it may have ended
		<-ended
	}()
	eventually(t, "a plain copy", func() bool {
		select {
		case <-ended:
			t.Fatalf("%s has ended by itself:\n%s", cmd, &out)
		default:
		}
		return len(plainCopies(dir)) > 0
	})
}

// stall sends an answer without its last byte, and waits for the end of the client.
func stall(w http.ResponseWriter, r *http.Request, server http.Handler) {
	answer := httptest.NewRecorder()
	server.ServeHTTP(answer, r)
	maps.Copy(w.Header(), answer.Header())
	w.WriteHeader(answer.Code)
	_, _ = w.Write(answer.Body.Bytes()[:max(answer.Body.Len()-1, 0)]) // the client may be gone
	_ = http.NewResponseController(w).Flush()
	<-r.Context().Done()
}

// TestKilledReadersOfEncryptedBackups kills commands that have decrypted a Secret into --temp-dir. The next command
// must leave that directory empty.
func TestKilledReadersOfEncryptedBackups(t *testing.T) {
	t.Parallel()
	harness.Build(t, harness.Keelsonctl) // a failed build must end this test, not a subtest
	var stalls atomic.Bool
	s := startGated(t, func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if stalls.Load() && r.Method == http.MethodGet && strings.Contains(r.URL.Path, ".db") {
			stall(w, r, server)
		} else {
			server.ServeHTTP(w, r)
		}
	})
	identity := s.storeEncryptedSecrets()
	latest := gatedPlace + "/latest"
	count := []string{"sql", "--snapshot=" + latest, "SELECT 1"}
	for name, test := range map[string]struct {
		args   []string
		stalls bool
	}{
		"sql in its download": {count, true},
		"sql in its query": {[]string{
			"sql", "--snapshot=" + latest, "WITH RECURSIVE up (n) AS (VALUES (0) UNION ALL SELECT n + 1 FROM up) SELECT max(n) FROM up",
		}, false},
		"get":         {[]string{"get", "secrets", "--snapshot=" + latest}, true},
		"verify":      {[]string{"snapshot", "verify", latest}, true},
		"a dry run":   {[]string{"snapshot", "restore", latest, "--dry-run"}, true},
		"a rehearsal": {[]string{"snapshot", "rehearse", gatedPlace}, true},
	} {
		t.Run(name, func(t *testing.T) {
			temp := t.TempDir()
			flags := []string{"--identity=" + identity, "--temp-dir=" + temp}
			stalls.Store(test.stalls)
			killAtCopy(t, s.ctl(s.credentials, append(test.args, flags...)...), temp)
			stalls.Store(false)
			if out, err := s.ctl(s.credentials, append(count, flags...)...).CombinedOutput(); err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			if left, err := os.ReadDir(temp); len(left) > 0 || err != nil {
				t.Errorf("%v stays, with a Secret in %q: %v", left, plainCopies(temp), err)
			}
		})
	}
}

// storeEncryptedSecrets fills the bucket with a backup of many Secrets, so that a part of a download has some. It
// returns the file of the private key.
func (g *gated) storeEncryptedSecrets() (identity string) {
	g.Helper()
	key, err := agekey.Generate()
	must(g.T, err)
	identity = filepath.Join(g.TempDir(), "identity")
	swapFile(g.T, identity, key.String())
	member := harness.Start(g.T, harness.Keelson, harness.Options{})
	client := member.Client(g.T)
	for i := range 50 {
		_, err := client.Put(g.Context(), fmt.Sprint("/registry/secrets/shop/s", i), plainSecret+harness.Noise(20<<10))
		must(g.T, err)
	}
	member.Stop() // so that the first snapshot has them all
	member.WithArgs(append(g.flags(g.direct()), "--snapshot-encrypt-to="+key.Recipient().String())...).Restart()
	g.members = harness.Members{member}
	g.intervals(1)
	member.Stop()
	return identity
}
