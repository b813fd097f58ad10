// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"keelson.io/keelson/test/e2e/controlplane"
)

// noSpace is a part of etcd's error at the quota.
const noSpace = "database space exceeded"

// TestQuota writes one custom resource without end: by new objects, and by a hot loop on a plain and on an encrypted
// object. Only that resource may be refused, and it must be possible to delete it. Then an etcd takes the member's
// place, and the same writer stops the cluster.
func TestQuota(t *testing.T) {
	if env.store != controlplane.StoreKeelson {
		t.Skip("the test has its own part for etcd")
	}
	opts := env.options
	// The test compacts. On a slow machine, kube-apiserver would free the history faster than a loop writes it.
	opts.QuotaBytes = 8 << 20
	opts.CompactionEvery = time.Hour
	opts.EncryptionFile = filepath.Join(env.builder.RepoDir(), "test", "e2e", "testdata", "encryption-vaults.yaml")
	cluster := startCluster(t, "quota", opts)
	member := cluster.Store().Members()[0]
	o := operator{T: t, cluster: cluster, ctl: build(t, env.builder.Keelsonctl)}
	o.flags = append([]string{"--endpoints", member.ClientURL()}, cluster.Store().ToolFlags()...)
	o.create("default", crdManifest("Report")+"\n---\n"+crdManifest("Vault"))
	awaitCRD(t, cluster, "reports.undo.example.com")
	awaitCRD(t, cluster, "vaults.undo.example.com")
	o.kubectl("create deployment web --image=registry.example.com/web:0 --replicas=3")
	step := func(name string, test func(operator)) {
		if !t.Run(name, func(t *testing.T) { test(operator{t, cluster, o.ctl, o.flags}) }) {
			t.FailNow()
		}
	}

	step("objects", func(o operator) {
		flood := startFlood(o, "Report", newObjects)
		o.survives(flood, "objects")
		o.keelsonctl("doctor", 1, "filled by reports.undo.example.com", "written by "+floodManager, "delete the objects that are not needed")
		// The controllers would end after ten seconds without a renewal.
		eventually(o.T, "renewals of all Leases at the quota", func() error {
			return errors.Join(renewedSince(o.T, cluster, corev1.NamespaceNodeLease, flood.full.Add(time.Second)),
				renewedSince(o.T, cluster, metav1.NamespaceSystem, flood.full.Add(11*time.Second)))
		})
		o.kubectl("wait nodes --all --for=condition=Ready --timeout=0")
		o.kubectl("delete reports flood-0 flood-1 flood-2")
		flood.stop()
		// The mark of a deletion copies the object. So all of them need more than the margin, and wait for compactions.
		attempts := 0
		eventually(o.T, "the deletion of all objects", func() error {
			attempts++
			out, code := o.run("", opts.Kubernetes.Kubectl, "delete", "reports", "--all", "--wait=false")
			if code != 0 {
				o.compactFull()
				return errors.New(out)
			}
			return nil
		})
		o.Logf("kubectl delete --all took %d attempts", attempts)
		eventually(o.T, "the end of all objects", func() error {
			if left := o.kubectl("get reports -o name"); left != "" {
				return errors.New(left)
			}
			return nil
		})
	})
	for _, kind := range []string{"Report", "Vault"} {
		step("loop of a "+kind, func(o operator) {
			o.compactFull()
			flood := startFlood(o, kind, hotLoop)
			o.survives(flood, strings.ToLower(kind))
			o.keelsonctl("doctor", 1, "filled by "+strings.ToLower(kind)+"s.undo.example.com", "rewrites in a loop")
			o.kubectl("delete " + kind + " flood")
		})
	}
	step("namespace", deleteFullNamespace)
	checkComponents(t, cluster)

	step("etcd", func(o operator) {
		o.compactFull()
		store := o.store()
		eventually(o.T, "the end of the alarm, which etcd would keep", func() error {
			r, err := store.AlarmList(o.Context())
			if err == nil && len(r.Alarms) > 0 {
				return fmt.Errorf("%v", r.Alarms)
			}
			return err
		})
		etcd := build(o.T, env.builder.Etcd)
		check(o.T, member.Stop(o.Context()))
		keelsonctl(o.T, o.ctl, "migrate", "undo", "--from", member.DataDir(), "--etcd-version=3.7")
		member.Become(controlplane.StoreEtcd, etcd)
		check(o.T, member.Start(o.Context()))
		eventually(o.T, "a write to etcd", func() error {
			_, err := cluster.Client().CoreV1().ConfigMaps("default").Create(o.Context(),
				&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{GenerateName: "probe-"}}, metav1.CreateOptions{})
			return err
		})
		startFlood(o, "Report", newObjects)
		for _, line := range []string{
			"set image deployment/web web=registry.example.com/web:etcd", "delete reports flood-0", "annotate leases --all -n kube-node-lease a=b",
		} {
			if out, code := o.run("", opts.Kubernetes.Kubectl, strings.Fields(line)...); code == 0 || !strings.Contains(out, noSpace) {
				o.Errorf("kubectl %s on a full etcd: exit code %d\n%s", line, code, out)
			}
		}
	})
}

// deleteFullNamespace deletes a namespace whose Jobs fill the store. A namespace loses its Pods first, and a Job's Pods
// stay until the Job's status counts them.
func deleteFullNamespace(o operator) {
	o.compactFull()
	eventually(o.T, "the end of the alarm", func() error {
		_, err := o.store().Put(o.Context(), "probe", "")
		return err
	})
	o.kubectl("create namespace full")
	o.kubectl("create job work -n full --image=registry.example.com/work:0")
	o.kubectl("wait job/work -n full --for=jsonpath={.status.active}=1")
	jobs := o.cluster.Client().BatchV1().Jobs("full")
	work, err := jobs.Get(o.Context(), "work", metav1.GetOptions{})
	check(o.T, err)
	load := &batchv1.Job{
		ObjectMeta: metav1.ObjectMeta{GenerateName: "load-", Annotations: map[string]string{}},
		Spec:       batchv1.JobSpec{Suspend: new(true), Template: corev1.PodTemplateSpec{Spec: work.Spec.Template.Spec}},
	}
	for data := make([]byte, 100<<10); err == nil; {
		_, _ = rand.Read(data) // it never fails
		load.Annotations["data"] = base64.StdEncoding.EncodeToString(data)
		_, err = jobs.Create(o.Context(), load, metav1.CreateOptions{})
	}
	if !strings.Contains(err.Error(), noSpace) {
		o.Fatal(err)
	}
	o.kubectl("delete namespace full --timeout=90s")
}

// compactFull is compact without a write, which a full store would refuse.
func (o operator) compactFull() {
	o.Helper()
	store := o.store()
	r, err := store.Get(o.Context(), "/")
	check(o.T, err)
	if _, err = store.Compact(o.Context(), r.Header.Revision, clientv3.WithCompactPhysical()); !errors.Is(err, rpctypes.ErrCompacted) {
		check(o.T, err)
	}
}

// survives checks that a Deployment rolls out an image, and that all nodes are ready, while a flood is refused.
func (o operator) survives(f *flood, tag string) {
	o.Helper()
	o.kubectl("set image deployment/web web=registry.example.com/web:" + tag)
	o.kubectl("rollout status deployment/web --timeout=60s")
	f.awaitRefusal()
	o.kubectl("wait nodes --all --for=condition=Ready --timeout=0")
}

// renewedSince returns nil if a namespace has Leases, and all were renewed after a time.
func renewedSince(t *testing.T, cluster *controlplane.Cluster, namespace string, since time.Time) error {
	leases, err := cluster.Client().CoordinationV1().Leases(namespace).List(t.Context(), metav1.ListOptions{})
	if err != nil {
		return err
	}
	if len(leases.Items) == 0 {
		return fmt.Errorf("%s has no Leases", namespace)
	}
	for _, lease := range leases.Items {
		if renewed := lease.Spec.RenewTime; renewed == nil || !renewed.After(since) {
			return fmt.Errorf("the Lease %s/%s was renewed at %v, not after %v", namespace, lease.Name, renewed, since)
		}
	}
	return nil
}
