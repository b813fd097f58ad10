// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package restore

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/test/harness"
)

// shipping returns the flags of a member with a WAL archive in a backup location.
func shipping(place string) []string {
	return []string{"--snapshot-dir=" + place, "--snapshot-schedule=@every 1h", "--snapshot-log-interval=100ms", harness.SnapshotEachMiB}
}

func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(time.Minute); !done(); <-tick.C {
		if time.Now().After(deadline) {
			t.Fatal("waited in vain for", what)
		}
	}
}

// awaitFile waits until a file matches a pattern.
func awaitFile(t *testing.T, pattern string) {
	t.Helper()
	await(t, pattern, func() bool {
		found, _ := filepath.Glob(pattern)
		return len(found) > 0
	})
}

func objectJSON(api, kind, namespace, name, metadata, rest string) string {
	return fmt.Sprintf(`{"apiVersion":%q,"kind":%q,"metadata":{"namespace":%q,"name":%q,"uid":"%s-1"%s}%s}`, api, kind, namespace, name, name, metadata, rest)
}

// TestRestoreAt loses three members, and restores a point in time with one command for each.
func TestRestoreAt(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	place := t.TempDir()
	old := harness.StartMembers(t, harness.Keelson, 3, harness.Options{Args: append(shipping(place), harness.KeepNoSecrets)}, nil)
	old.Age(t, place)
	c := old[0].Client(t)
	const secret = "/registry/secrets/default/brief"
	const settings = "/registry/configmaps/default/settings"
	first := put(ctx, t, c, settings, objectJSON("v1", "ConfigMap", "default", "settings", "", `,"data":{"a":"first"}`))
	put(ctx, t, c, settings, objectJSON("v1", "ConfigMap", "default", "settings", "", `,"data":{"a":"second"}`))
	existed := put(ctx, t, c, secret, objectJSON("v1", "Secret", "default", "brief", "", `,"data":{"value":"aHVudGVyMg=="}`))
	if _, err := c.Delete(ctx, secret); err != nil {
		t.Fatal(err)
	}
	put(ctx, t, c, "/registry/minions/old", objectJSON("v1", "Node", "", "old", "", ""))
	whole := put(ctx, t, c, "/registry/namespaces/shop", objectJSON("v1", "Namespace", "", "shop", "", ""))
	put(ctx, t, c, "/registry/namespaces/shop", objectJSON("v1", "Namespace", "", "shop", `,"deletionTimestamp":"2026-01-01T00:00:00Z"`, ""))
	fill(ctx, t, c)
	moment := put(ctx, t, c, pod("last"), "kept")
	want := list(ctx, t, c)
	if _, err := c.Delete(ctx, "/registry/minions/old"); err != nil {
		t.Fatal(err)
	}
	seen := put(ctx, t, c, "/registry/cronjobs/default/nightly", "{}")
	awaitFile(t, filepath.Join(place, "log", fmt.Sprintf("*-%d-2*Z-*", seen)))

	const content = "aHVudGVyMg=="
	for _, args := range [][]string{
		{"undelete", "secret/brief", "--fallback", place, "--endpoints", old[0].Endpoint()},
		{"undelete", "secret/brief", "--snapshot", place},
		{"get", "secret/brief", "-o", "yaml", "--snapshot", place, "--at", fmt.Sprint("rev:", existed)},
	} {
		if out := mustCtl(t, append(args, "--reveal")...); !strings.Contains(out, content) {
			t.Errorf("%v lacks the Secret:\n%s", args, out)
		}
	}
	if code, out, _ := ctl(t, "diff", "cm/settings", "--snapshot", place, "--from", fmt.Sprint("rev:", first)); code != 1 || !strings.Contains(out, "first") || !strings.Contains(out, "second") {
		t.Errorf("the difference is\n%s", out)
	}

	for _, m := range old {
		m.Kill()
	}
	for _, m := range old {
		if err := os.RemoveAll(m.DataDir()); err != nil {
			t.Fatal(err)
		}
		out := mustCtl(t, "snapshot", "restore", place, "--at", fmt.Sprint("rev:", moment), "--name", m.Name(), "--data-dir", m.DataDir())
		t.Log(out)
		out = strings.Join(strings.Fields(out), " ")
		for _, text := range []string{"nodes old deleted", "cronjobs default/nightly created", fmt.Sprintf("restore --at rev:%d.", whole), "Restore each other member with --timeline"} {
			if !strings.Contains(out, text) {
				t.Errorf("the output lacks %q", text)
			}
		}
	}
	for _, m := range old {
		m.Run()
	}
	for _, m := range old {
		m.WaitReady()
	}
	c = old[1].Client(t)
	if got := list(ctx, t, c); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if r, err := c.Get(ctx, "/", clientv3.WithCountOnly()); err != nil || r.Header.Revision <= seen {
		t.Errorf("clients have seen revision %d, and the cluster answers %v, %v", seen, r, err)
	}
	if out := mustCtl(t, "get", "cm/settings", "-o", "yaml", "--at", fmt.Sprint("rev:", first), "--endpoints", old[1].Endpoint()); !strings.Contains(out, "first") {
		t.Errorf("the history of the restored member has\n%s", out)
	}
	if code, _, errs := ctl(t, "snapshot", "restore", place, "--at", fmt.Sprint("rev:", moment), "--name", "nobody", "--dry-run"); code != 1 || !strings.Contains(errs, old[2].Name()) {
		t.Errorf("an unknown name: exit code %d, %s", code, errs)
	}
}

// TestRestoreAlone restores one of two members. The other one only starts.
func TestRestoreAlone(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	place := t.TempDir()
	old := harness.StartMembers(t, harness.Keelson, 2, harness.Options{Args: append(shipping(place), "--auto-join")}, nil)
	old.Age(t, place)
	seen := put(ctx, t, old[0].Client(t), pod("a"), "kept")
	awaitFile(t, filepath.Join(place, "log", fmt.Sprintf("*-%d-2*Z-*", seen)))
	for _, m := range old {
		m.Kill()
		if err := os.RemoveAll(m.DataDir()); err != nil {
			t.Fatal(err)
		}
	}
	old[1].Run()
	mustCtl(t, "snapshot", "restore", place, "--at", "latest", "--alone", "--name", old[0].Name(), "--data-dir", old[0].DataDir())
	old[0].Run()
	old[0].WaitReady()
	joined := old[1].Client(t)
	await(t, "the objects on the other member", func() bool { // a learner serves before it votes
		r, err := joined.Get(ctx, pod("a"), clientv3.WithSerializable())
		return err == nil && len(r.Kvs) == 1
	})
	if r, err := old[0].Client(t).MemberList(ctx); err != nil || len(r.Members) != 2 {
		t.Errorf("the members are %v, %v", r, err)
	}
}
