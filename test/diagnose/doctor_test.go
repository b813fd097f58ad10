// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package diagnose

import (
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"

	"keelson.io/keelson/test/harness"
)

// examination is what doctor prints as JSON.
type examination struct {
	Members  []struct{ Name, Server, Role, Hash string }
	Findings []struct{ Level, Check, Of, Text, Do string }
}

// find returns the text of the first finding of a check with a level, or with any if the level is empty.
func (e examination) find(check, level string) string {
	for _, f := range e.Findings {
		if f.Check == check && (level == "" || f.Level == level) {
			return f.Of + " " + f.Text
		}
	}
	return ""
}

// examine runs doctor, which must end with an exit code.
func examine(t *testing.T, code int, args ...string) examination {
	t.Helper()
	out, errs, got := run(t, append([]string{"doctor", "-o", "json"}, args...)...)
	if got != code {
		t.Errorf("doctor %v: exit code %d, want %d\n%s%s", args, got, code, out, errs)
	}
	return decode[examination](t, out)
}

// TestDirectory examines the directory of a member that runs, and ends doctor while it writes.
func TestDirectory(t *testing.T) {
	t.Parallel()
	server := harness.Start(t, harness.Keelson, harness.Options{})
	examined := examine(t, 0, "--data-dir", server.DataDir())
	for _, check := range []string{"disk sync", "free space", "access rights", "memory", "open files"} {
		if examined.find(check, "") == "" {
			t.Errorf("no finding about %s", check)
		}
	}
	if len(examined.Members) > 0 {
		t.Errorf("doctor has looked at %v without --endpoints", examined.Members)
	}
	for tries := 1; !killWriting(t, server.DataDir()); tries++ {
		if tries == 100 {
			t.Fatal("doctor was never seen writing")
		}
	}
	if left, err := filepath.Glob(filepath.Join(server.DataDir(), "member", "wal", "doctor-*")); len(left) > 0 || err != nil {
		t.Errorf("doctor has left %v, %v", left, err)
	}
	if err := os.Chmod(server.DataDir(), 0o755); err != nil {
		t.Fatal(err)
	}
	if examined := examine(t, 0, "--data-dir", server.DataDir()); examined.find("access rights", "warning") == "" {
		t.Error("doctor does not mind that all users can read the Secrets")
	}
	if _, errs, code := run(t, "doctor", "--data-dir", server.DataDir()+"/missing"); code != 2 || !strings.Contains(errs, "no such file") {
		t.Errorf("a directory that does not exist: exit code %d, %s", code, errs)
	}
}

// killWriting starts doctor and kills it while it writes its file. It returns false if doctor ended earlier.
func killWriting(t *testing.T, dataDir string) bool {
	t.Helper()
	cmd := command(t, "doctor", "--data-dir", dataDir)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = cmd.Wait() }() // fails after a kill
	for {
		files, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", cmd.Process.Pid))
		if err != nil {
			t.Fatal(err)
		}
		if len(files) == 0 {
			return false
		}
		for _, f := range files {
			name, _ := os.Readlink(f) // fails if the file was closed since
			if !strings.Contains(name, "/doctor-") {
				continue
			}
			if info, err := os.Stat(f); err == nil && info.Size() > 0 {
				return cmd.Process.Signal(unix.SIGKILL) == nil
			}
		}
		time.Sleep(time.Millisecond)
	}
}

// TestCertificate examines a member whose certificate has expired, so that no client connects.
func TestCertificate(t *testing.T) {
	t.Parallel()
	authority := harness.NewAuthority(t, "ca")
	pair := authority.Issue(harness.Leaf{CN: "member", Hosts: []string{"127.0.0.1"}, Ends: time.Now().Add(-time.Minute)})
	server := harness.Start(t, harness.Keelson, harness.Options{
		TLS:  &tls.Config{InsecureSkipVerify: true},
		Args: []string{"--cert-file=" + pair.CertFile, "--key-file=" + pair.KeyFile},
	})
	_, errs, code := run(t, "doctor", "--endpoints", server.URL(), "--cacert", authority.File())
	if code != 2 || !strings.Contains(errs, "certificate has expired") || !strings.Contains(errs, "renew") {
		t.Errorf("an expired certificate: exit code %d, %s", code, errs)
	}
}

// TestLearner examines a learner that has caught up.
func TestLearner(t *testing.T) {
	t.Parallel()
	members := harness.StartMembers(t, harness.Keelson, 1, harness.Options{}, nil)
	learner := members.Add(t, "learner", func(c clientv3.Cluster, peerURL string) error {
		_, err := c.MemberAddAsLearner(t.Context(), []string{peerURL})
		return err
	})
	if examined := examine(t, 1, "--endpoints", members[0].Endpoint()); examined.find("quorum", "ok") == "" || examined.find("member", "error") == "" {
		t.Errorf("a learner that has not started: %+v", examined)
	}
	learner.Run()
	for deadline := time.Now().Add(timeout); ; time.Sleep(20 * time.Millisecond) {
		out, _, _ := run(t, "doctor", "--endpoints", members[0].Endpoint(), "-o", "json") // it may not answer yet
		examined := decode[examination](t, out)
		if strings.Contains(examined.find("learner", "ok"), "100%") && strings.Contains(out, "etcdctl member promote") {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("the learner does not catch up: %+v", examined)
		}
	}
}
