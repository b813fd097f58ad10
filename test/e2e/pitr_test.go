// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"keelson.io/keelson/test/e2e/controlplane"
	"keelson.io/keelson/test/harness"
)

// A key of age that protects nothing but this test's backups.
const (
	testRecipient = "age1jhtfyyzx023dqvagrwh9s4xyf2ky4xqjgckcujmzfswglxvfq4uq9upad9"
	testIdentity  = "AGE-SECRET-KEY-1GWSHX3J74JG0VFLNNLTZHQUD30MF8FX9UFA3WMMRK26W56Q8X74S4UUMJH"
)

// continuousBackup returns the flags with which a store keeps encrypted snapshots and an encrypted WAL archive in a
// directory.
func continuousBackup(location string) []string {
	return []string{
		"--snapshot-schedule=@daily", "--snapshot-dir=" + location, "--snapshot-log-interval=1s", "--snapshot-encrypt-to=" + testRecipient,
		harness.SnapshotEachMiB,
	}
}

// restoreToPointInTime ages the cluster, deletes a namespace and loses all members. One command for each member then
// brings the cluster back to the second before the deletion, for new requests as for informers that ran all the time.
func restoreToPointInTime(t *testing.T, cluster *controlplane.Cluster, location string) {
	const namespace = "shop"
	harness.Age(t, aging(t, cluster, location))
	ctl := build(t, env.builder.Keelsonctl)
	identity := filepath.Join(t.TempDir(), "key.txt")
	check(t, os.WriteFile(identity, []byte(testIdentity), 0o600))
	must(t, cluster, "create", "namespace", namespace)
	must(t, cluster, "create", "deployment", "cart", "-n", namespace, "--image=registry.example.com/cart:1", "--replicas=3")
	must(t, cluster, "rollout", "status", "deployment/cart", "-n", namespace, "--timeout=120s")
	must(t, cluster, "create", "secret", "generic", "till", "-n", namespace, "--from-literal=pin=4711")
	informers := map[string]*informer{
		"Pods":       startInformer(t, cluster, namespace, "pods", &corev1.Pod{}),
		"Secrets":    startInformer(t, cluster, namespace, "secrets", &corev1.Secret{}),
		"ConfigMaps": startInformer(t, cluster, "default", "configmaps", &corev1.ConfigMap{}),
	}
	// kube-apiserver ends when it looks for its mark of compactions and a restore has taken the mark away.
	store := clientOf(t, cluster.Store(), cluster.Store().ClientURLs()...)
	eventually(t, "the first compaction", func() error {
		resp, err := store.Get(t.Context(), "compact_rev_key")
		if err == nil && len(resp.Kvs) == 0 {
			err = errors.New("there was none")
		}
		return err
	})
	saved := map[string]map[string]acknowledgement{}
	for name, i := range informers {
		saved[name] = i.check(t)
	}
	pointInTime := time.Now().Truncate(time.Second).Add(time.Second)
	<-time.After(time.Until(pointInTime.Add(time.Second))) // the deletion is to be in the next second

	must(t, cluster, "delete", "namespace", namespace, "--wait=false")
	must(t, cluster, "delete", "configmap", "probe")
	createMap := func(name string) int64 {
		revision, err := strconv.ParseInt(must(t, cluster, "create", "configmap", name, "-o", "jsonpath={.metadata.resourceVersion}"), 10, 64)
		check(t, err)
		return revision
	}
	eventually(t, "the deletion of the Secret", func() error {
		if left := informers["Secrets"].check(t); len(left) > 0 {
			return fmt.Errorf("%v is left", left)
		}
		return nil
	})
	newest := createMap("late")
	informers["ConfigMaps"].check(t)
	restore := func(at string, m *controlplane.Member, dir string) []string {
		return []string{"snapshot", "restore", location, "--at", at, "--identity", identity, "--name", m.Name(), "--data-dir", dir}
	}
	members := cluster.Store().Members()
	eventually(t, "a backup that has the deletion", func() error {
		args := append(restore(fmt.Sprint("rev:", newest), members[0], filepath.Join(t.TempDir(), "unused")), "--dry-run")
		if out, err := exec.CommandContext(t.Context(), ctl, args...).CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})

	for _, m := range members {
		check(t, errors.Join(m.Kill(), os.RemoveAll(m.DataDir())))
	}
	check(t, cluster.StopControllers(t.Context()))
	for _, m := range members {
		t.Log(keelsonctl(t, ctl, restore(pointInTime.Format(time.RFC3339), m, m.DataDir())...))
	}
	check(t, cluster.Store().Start(t.Context()))

	for name, i := range informers {
		if got := i.check(t); !maps.Equal(got, saved[name]) {
			t.Errorf("%s after the restore: %v, want %v", name, got, saved[name])
		}
	}
	if phase := must(t, cluster, "get", "namespace", namespace, "-o", "jsonpath={.status.phase}"); phase != "Active" {
		t.Errorf("the namespace is %s", phase)
	}
	names := must(t, cluster, "get", "namespaces", "-o", "name")
	if !strings.Contains(names, harness.LivingNamespace) || strings.Contains(names, harness.DeletedNamespace) {
		t.Errorf("the namespaces are\n%s", names)
	}
	if revision := createMap("later"); revision <= newest {
		t.Errorf("resource version %d after the restore, %d before it", revision, newest)
	}
	checkSameRevision(t, cluster)
	checkComponents(t, cluster)
	checkEncrypted(t, location)
}

// checkEncrypted wants snapshots and files of the WAL archive in a backup location, and none that is plain.
func checkEncrypted(t *testing.T, location string) {
	t.Helper()
	for _, pattern := range []string{"*.db*", "log/*.log*"} {
		files, err := filepath.Glob(filepath.Join(location, pattern))
		if err != nil || len(files) == 0 {
			t.Errorf("no file %s: %v", pattern, err)
		}
		for _, file := range files {
			if data, err := os.ReadFile(file); !errors.Is(err, os.ErrNotExist) && !strings.HasPrefix(string(data), "age-encryption.org/") {
				t.Errorf("%s is not encrypted: %v", file, err)
			}
		}
	}
}
