// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdwal

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/test/harness"
)

func TestMain(m *testing.M) { harness.Main(m, harness.Keelsonctl, harness.EtcdServer, harness.Etcdutl) }

const configMaps = "/registry/configmaps/default/"

func configMap(name, color string) string {
	return fmt.Sprintf(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":%q,"namespace":"default"},"data":{"color":%q}}`, name, color)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// operator runs keelsonctl in a directory, which also gets its temporary files.
type operator struct {
	t             *testing.T
	dir, endpoint string
}

func (o *operator) path(name string) string { return filepath.Join(o.dir, name) }

func (o *operator) command(line string) *exec.Cmd {
	cmd := exec.CommandContext(o.t.Context(), harness.Build(o.t, harness.Keelsonctl), strings.Fields(line)...)
	cmd.Dir = o.dir
	cmd.Env = append(harness.CleanEnviron(), "TZ=UTC", "TMPDIR="+o.dir, "ETCDCTL_ENDPOINTS="+o.endpoint, "ETCDCTL_COMMAND_TIMEOUT=1m")
	return cmd
}

// run wants an exit code, and texts in either output. A text after "!" must be missing.
func (o *operator) run(line string, code int, wants ...string) (out, errs string) {
	o.t.Helper()
	var stdout, stderr strings.Builder
	cmd := o.command(line)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	err := cmd.Run()
	both := stderr.String() + stdout.String()
	if cmd.ProcessState.ExitCode() != code {
		o.t.Fatalf("keelsonctl %s: %v, want the exit code %d\n%s", line, err, code, both)
	}
	for _, want := range wants {
		if text, unwanted := strings.CutPrefix(want, "!"); strings.Contains(both, text) == unwanted {
			o.t.Errorf("keelsonctl %s: want %q\n%s", line, want, both)
		}
	}
	return stdout.String(), stderr.String()
}

// giveBack starts an etcd on a restored directory.
func (o *operator) giveBack(kind harness.Kind, name string) *clientv3.Client {
	o.t.Helper()
	o.run("migrate undo --from "+name, 0)
	return harness.Start(o.t, kind, harness.Options{DataDir: o.path(name)}).Client(o.t)
}

func saveSnapshot(ctx context.Context, client *clientv3.Client, path string) error {
	body, err := client.Snapshot(ctx)
	if err != nil {
		return err
	}
	content, err := io.ReadAll(body)
	return errors.Join(err, body.Close(), os.WriteFile(path, content, 0o600))
}

// retry repeats a request until the cluster has a leader again.
func retry(t *testing.T, request func(context.Context) error) {
	t.Helper()
	for end := time.Now().Add(2 * time.Minute); ; <-time.After(20 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		err := request(ctx)
		cancel()
		if err == nil || time.Now().After(end) {
			check(t, err)
			return
		}
	}
}

// fillSegment makes etcd begin a new segment. The transactions fail, so the store stays small.
func fillSegment(t *testing.T, client *clientv3.Client) {
	t.Helper()
	ballast := clientv3.OpPut("ballast", strings.Repeat("x", 1<<20))
	for range 62 {
		retry(t, func(ctx context.Context) error {
			_, err := client.Txn(ctx).Else(ballast).Commit()
			return err
		})
	}
}
