// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"keelson.io/keelson/test/e2e/binaries"
	"keelson.io/keelson/test/e2e/controlplane"
	"keelson.io/keelson/test/harness"
)

var otherTool = flag.String("keelsonctl", "", "Judge this program instead of a new build.")

var onEtcd = flag.Bool("etcd", false, "Run etcd in place of keelson. After a compaction, the commands read a snapshot and its WAL.")

const (
	// crdResync is how often kube-apiserver looks at each CRD again. If its first attempt to finish the deletion of a
	// CRD fails, and the retry meets a conflict, kube-apiserver makes no further attempt until then.
	crdResync   = 5 * time.Minute
	stepTimeout = crdResync + time.Minute // for one step, on a busy machine
	pollEvery   = 250 * time.Millisecond
)

// plane is the control plane that all seeds share.
type plane struct {
	cluster  *controlplane.Cluster
	client   dynamic.Interface
	store    *clientv3.Client
	tool     string // keelsonctl
	kubectl  string
	helm     string // empty unless a test has looked for it and found it
	dir      string
	backups  string
	hook     *hook
	operator *operator
	// serviceFlags reach "keelsonctl serve --delegate", if it runs.
	serviceFlags []string
	// retention is the member's flag --history-retention, or empty for the default.
	retention string
	// builtin are the resources that kube-apiserver serves and stores, before there is any CRD.
	builtin []schema.GroupVersionResource
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		// Most callers are not on the test's goroutine, where Fatal would have to be.
		t.Error(err)
		runtime.Goexit()
	}
}

// await looks at a condition until it returns nil.
func await(t *testing.T, what string, condition func() error) {
	t.Helper()
	awaitWithin(t, stepTimeout, what, condition)
}

func awaitWithin(t *testing.T, timeout time.Duration, what string, condition func() error) {
	t.Helper()
	for deadline := time.Now().Add(timeout); ; time.Sleep(pollEvery) {
		err := condition()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			must(t, fmt.Errorf("wait for %s: %w", what, err))
		}
	}
}

func startPlane(t *testing.T) *plane {
	t.Helper()
	p := &plane{tool: *otherTool}
	if p.tool == "" {
		p.tool = harness.Build(t, harness.Keelsonctl)
	}
	builder, err := binaries.New(t.Context(), func(line string) { t.Log(line) })
	must(t, err)
	kubernetes, err := builder.Kubernetes(t.Context())
	must(t, err)
	p.kubectl = kubernetes.Kubectl
	// Kubernetes deletes the directory of a hostPath volume only below /tmp.
	p.dir, err = os.MkdirTemp("/tmp", "keelson-undo-")
	must(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("logs and data are kept in %s", p.dir)
		} else if err := os.RemoveAll(p.dir); err != nil {
			t.Error(err)
		}
	})
	p.backups = filepath.Join(p.dir, "backups")
	kind := controlplane.StoreKeelson
	store := harness.KeelsonServer
	args := []string{"--snapshot-schedule=@daily", "--snapshot-dir=" + p.backups, "--snapshot-log-interval=1s", harness.SnapshotEachMiB}
	if *onEtcd {
		kind = controlplane.StoreEtcd
		store = harness.EtcdServer
		args = []string{"--max-wals=0"}
	}
	binary := harness.Build(t, store)
	ctx, cancel := context.WithTimeout(t.Context(), stepTimeout)
	defer cancel()
	p.cluster, err = controlplane.Start(ctx, controlplane.Options{
		Dir: p.dir, Store: kind, StoreBinary: binary, Kubernetes: kubernetes, Nodes: 2,
		CompactionEvery: 24 * time.Hour, // a round says when
		StoreArgs:       args,
		ControllerArgs: []string{
			"--pvclaimbinder-sync-period=1s", "--kube-api-qps=1000", "--kube-api-burst=1000", "--controllers=*,-resourcequota",
		},
		ComponentEnv: []string{"GOGC=400"}, // memory for time
	})
	must(t, err)
	t.Cleanup(func() {
		if err := p.cluster.Stop(context.WithoutCancel(t.Context())); err != nil {
			t.Error(err)
		}
	})
	p.connect(t)
	return p
}

func (p *plane) connect(t *testing.T) {
	t.Helper()
	config, err := clientcmd.BuildConfigFromFlags("", p.cluster.Kubeconfig())
	must(t, err)
	config.QPS = -1
	config.Timeout = stepTimeout
	config.WarningHandler = rest.NoWarnings{}
	p.client, err = dynamic.NewForConfig(config)
	must(t, err)
	p.store, err = clientv3.New(clientv3.Config{Endpoints: p.cluster.Store().ClientURLs(), Logger: zap.NewNop()})
	must(t, err)
	t.Cleanup(func() { _ = p.store.Close() }) // all requests were answered
	lists, err := p.cluster.Client().Discovery().ServerPreferredResources()
	must(t, err)
	for _, list := range lists {
		version, err := schema.ParseGroupVersion(list.GroupVersion)
		must(t, err)
		for _, r := range list.APIResources {
			if slices.Contains(r.Verbs, "create") && slices.Contains(r.Verbs, "list") && slices.Contains(r.Verbs, "watch") {
				p.builtin = append(p.builtin, version.WithResource(r.Name))
			}
		}
	}
}

// age gives the cluster a past, and what all bundles rely on. A test may add CRDs of its own.
func (p *plane) age(t *testing.T, moreCRDs ...object) {
	t.Helper()
	p.hook = serveHook(t, p)
	admin := &writer{t: t, plane: p, manager: "kubectl-create"}
	// The garbage collector looks for new resources at its start, and then twice a minute. So owners and dependents
	// are of kinds that all seeds share.
	must(t, p.cluster.StopControllers(t.Context()))
	shared := append(moreCRDs, newCRDWithStatus("HelmRelease", fluxGroup))
	for _, kind := range []string{"Database", "Allocation", "Release", "Secret", "Lease"} {
		shared = append(shared, newCRD(kind, sharedGroup, anyFields))
	}
	for _, crd := range shared {
		admin.awaitObject(keyOf(admin.create(crd)), func(o object) bool { return field[string](o, "status.acceptedNames.kind") != "" })
	}
	must(t, p.cluster.StartControllers(t.Context()))
	member := p.cluster.Store().Members()[0]
	var save []string
	if *onEtcd {
		save = []string{"--endpoints", member.ClientURL()}
	}
	harness.Age(t, harness.Aging{
		Save:    save,
		Backups: []string{p.backups},
		Members: []harness.AgingMember{{Endpoint: member.ClientURL(), Crash: func() {
			must(t, member.Kill())
			must(t, member.Start(t.Context()))
		}}},
		CreateNamespace: func(name string) {
			admin.create(parse("{apiVersion: v1, kind: Namespace, metadata: {name: %s}}", name))
			admin.create(parse("{apiVersion: v1, kind: ConfigMap, metadata: {name: settings, namespace: %s}, data: {a: b}}", name))
		},
		// The first round waits for the end.
		DeleteNamespace: func(name string) { admin.delete(key{namespaces, "", name}) },
	})
	p.awaitAPIServer(t)
	p.operator = startOperator(t, p)
}

// setRetention restarts the member with a retention, unless it has that already.
func (p *plane) setRetention(t *testing.T, retention string) {
	t.Helper()
	if p.retention == retention {
		return
	}
	p.retention = retention
	member := p.cluster.Store().Members()[0]
	member.SetExtraFlags()
	if retention != "" {
		member.SetExtraFlags(retention)
	}
	must(t, member.Kill())
	must(t, member.Start(t.Context()))
	p.awaitAPIServer(t)
}

func (p *plane) awaitAPIServer(t *testing.T) {
	t.Helper()
	await(t, "kube-apiserver", func() error {
		_, err := p.client.Resource(gvr(namespaces)).List(t.Context(), metav1.ListOptions{})
		return errors.Join(err, p.cluster.Ready(t.Context()))
	})
}

// revision returns the store's newest revision.
func (p *plane) revision(t *testing.T) int64 {
	t.Helper()
	r, err := p.store.Get(t.Context(), "/")
	must(t, err)
	return r.Header.Revision
}

// compact takes the old versions out of the store. With secrets=0, those of Secrets are then only in the backups.
func (p *plane) compact(t *testing.T) {
	t.Helper()
	now := float64(time.Now().UnixMilli()) / 1000
	_, err := p.store.Compact(t.Context(), p.revision(t), clientv3.WithCompactPhysical())
	must(t, err)
	if *onEtcd {
		return
	}
	await(t, "the stored log", func() error {
		samples, err := p.cluster.Store().Members()[0].Metrics(t.Context())
		if err == nil && samples.Sum("keelson_snapshot_log_complete_timestamp_seconds", nil) < now {
			err = errors.New("it lacks the newest writes")
		}
		return err
	})
}
