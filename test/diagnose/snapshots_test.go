// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package diagnose

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"keelson.io/keelson/test/harness"
)

// awaitFinding runs doctor until it has a finding about snapshots with a level and a text.
func awaitFinding(t *testing.T, server *harness.Server, level, text string) {
	t.Helper()
	for deadline := time.Now().Add(timeout); ; {
		out, _, _ := run(t, "doctor", "--endpoints", server.Endpoint(), "-o", "json")
		examined := decode[examination](t, out)
		for _, f := range examined.Findings {
			if f.Check == "snapshots" && f.Level == level && strings.Contains(f.Text, text) {
				return
			}
		}
		if time.Now().After(deadline) {
			t.Fatalf("there is no %s with %q: %+v", level, text, examined)
		}
	}
}

func TestMissingBucket(t *testing.T) {
	t.Parallel()
	s3 := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusNotFound)
		_, _ = io.WriteString(w, "<Error><Code>NoSuchBucket</Code></Error>") // the client has its own error
	}))
	defer s3.Close()
	server := harness.New(t, harness.Keelson, harness.Options{
		Args: []string{"--snapshot-schedule=@hourly", "--snapshot-s3-endpoint=" + s3.URL, "--snapshot-s3-bucket=bkt"},
		Env:  []string{"AWS_ACCESS_KEY_ID=key", "AWS_SECRET_ACCESS_KEY=secret"},
	})
	server.Run()
	awaitDoctor(t, at(server), "start", "error", "cannot confirm that the cluster is new", "NoSuchBucket")
	server.Kill()
	server.WithArgs("--snapshot-on-empty-start=found").Restart()
	awaitFinding(t, server, "error", "the bucket does not exist")
}

// TestLostData starts a member without its data beside its snapshots: with its former cluster id, and with another one.
func TestLostData(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	server := harness.Start(t, harness.Keelson, harness.Options{})
	if _, err := server.Client(t).Put(t.Context(), "/registry/pods/default/p", "pod"); err != nil {
		t.Fatal(err)
	}
	server.Stop()
	args := []string{"--snapshot-schedule=@every 24h", "--snapshot-dir=" + dir, "--snapshot-on-empty-start=found"}
	server.WithArgs(args...).Restart()
	awaitFinding(t, server, "ok", "the newest snapshot is")
	server.Stop()
	if err := os.RemoveAll(server.DataDir()); err != nil {
		t.Fatal(err)
	}
	server.Restart()
	awaitFinding(t, server, "error", "has lost its data")
	awaitFinding(t, server, "error", "the cluster is empty")
	other := harness.Start(t, harness.Keelson, harness.Options{Args: args})
	awaitFinding(t, other, "error", "the cluster is empty")
}

// TestForcedMember sets --force-new-cluster in each way, and examines the member from outside and on its machine.
func TestForcedMember(t *testing.T) {
	t.Parallel()
	for _, way := range []string{"flags", "variable", "file"} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			first := harness.Start(t, harness.Keelson, harness.Options{})
			first.Stop()
			options := harness.Options{DataDir: first.DataDir()}
			file := filepath.Join(t.TempDir(), "config.yaml")
			switch way {
			case "flags":
				options.Args = []string{"--force-new-cluster"}
			case "variable":
				options.Env = []string{"ETCD_FORCE_NEW_CLUSTER=true"}
			case "file":
				options.Args = []string{"--config-file", file}
			}
			server := harness.New(t, harness.Keelson, options)
			text := "force-new-cluster: true\ndata-dir: " + server.DataDir() + "\nlisten-peer-urls: " + server.PeerURL() +
				"\nlisten-client-urls: " + server.URL() + "\nadvertise-client-urls: " + server.URL()
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			server.Restart()
			if examined := examine(t, 0, "--endpoints", server.Endpoint()); examined.find("force-new-cluster", "warning") == "" {
				t.Errorf("from outside: %+v", examined)
			}
			if examined := examine(t, 0, "--data-dir", server.DataDir()); !strings.Contains(examined.find("force-new-cluster", "warning"), way) {
				t.Errorf("on its machine: %+v", examined)
			}
		})
	}
}
