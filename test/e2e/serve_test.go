// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/duration"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"keelson.io/keelson/test/e2e/controlplane"
)

// servePast runs keelsonctl serve until the test ends.
func servePast(t *testing.T, args ...string) *controlplane.Past {
	t.Helper()
	ctl := build(t, env.builder.Keelsonctl)
	ctx, cancel := context.WithTimeout(t.Context(), stepTimeout)
	defer cancel()
	past, err := controlplane.ServePast(ctx, ctl, t.TempDir(), args...)
	check(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(past.LogTail(15))
		}
		check(t, past.Stop(context.Background()))
	})
	return past
}

// runKubectl returns what kubectl prints on both streams. Its cache of discovery is in a directory.
func runKubectl(t *testing.T, cache string, args ...string) (stdout, stderr string, err error) {
	ctx, cancel := context.WithTimeout(t.Context(), stepTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, env.options.Kubernetes.Kubectl, args...)
	cmd.Env = append(os.Environ(), "KUBECACHEDIR="+cache)
	var out, errs strings.Builder
	cmd.Stdout = &out
	cmd.Stderr = &errs
	err = cmd.Run()
	return out.String(), errs.String(), err
}

func configOf(t *testing.T, kubeconfig string) *rest.Config {
	t.Helper()
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	check(t, err)
	config.QPS = -1
	config.WarningHandler = rest.NoWarnings{}
	return config
}

// revisionOf returns the newest revision of a cluster's store.
func revisionOf(t *testing.T, cluster *controlplane.Cluster) string {
	t.Helper()
	list, err := cluster.Client().CoreV1().Events("none").List(t.Context(), metav1.ListOptions{})
	check(t, err)
	return list.ResourceVersion
}

// awaitCompaction waits until kube-apiserver has compacted a revision.
func awaitCompaction(t *testing.T, cluster *controlplane.Cluster, revision string) {
	t.Helper()
	number, err := strconv.ParseInt(revision, 10, 64)
	check(t, err)
	store := clientOf(t, cluster.Store(), cluster.Store().ClientURLs()...)
	eventually(t, "a compaction", func() error {
		_, err := store.Get(t.Context(), "x", clientv3.WithRev(number))
		if !errors.Is(err, rpctypes.ErrCompacted) {
			return errors.Join(err, errors.New("the revision is still there"))
		}
		return nil
	})
}

func needKeelson(t *testing.T) {
	if env.store != controlplane.StoreKeelson {
		t.Skip("an etcd keeps no history")
	}
}

// TestServe looks at a deleted namespace as an administrator does, on a member with the default retention.
func TestServe(t *testing.T) {
	needKeelson(t)
	const namespace = "cellar"
	awaitCompaction(t, env.cluster, "2")
	kubectl(t, "create", "namespace", namespace)
	kubectl(t, "create", "secret", "generic", "pin", "-n", namespace, "--from-literal=pin=4711")
	kubectl(t, "create", "deployment", "wine", "-n", namespace, "--image=registry.example.com/wine:1", "--replicas=3")
	kubectl(t, "rollout", "status", "deployment/wine", "-n", namespace, "--timeout=120s")
	created, err := time.Parse(time.RFC3339, kubectl(t, "get", "namespace", namespace, "-o", "jsonpath={.metadata.creationTimestamp}"))
	check(t, err)
	at := time.Now().Truncate(time.Second).Add(time.Second)
	<-time.After(time.Until(at))
	revision := revisionOf(t, env.cluster)
	snapshot := filepath.Join(t.TempDir(), "snapshots")
	save := []string{"snapshot", "save", snapshot}
	keelsonctl(t, build(t, env.builder.Keelsonctl), append(save, env.cluster.Store().MemberFlags()...)...)
	kubectl(t, "delete", "namespace", namespace, "--timeout=120s")
	awaitCompaction(t, env.cluster, revisionOf(t, env.cluster))

	past := servePast(t, append(env.cluster.Store().MemberFlags(), "--at", at.Format(time.RFC3339))...)
	age := duration.HumanDuration(at.Sub(created))
	checkCommands(t, past, []kubectlCase{
		{"get namespace cellar", `cellar +Active +` + age + `\n`, true},
		{"describe deployment wine -n cellar", `3 desired \| 3 updated(?s:.*)Warning: the history of events begins at revision`, true},
		{"describe pods -n cellar", `Image: +registry.example.com/wine:1`, true},
		{"get all -n cellar", `deployment.apps/wine +3/3`, true},
		{"get pod nobody -n cellar", `NotFound.* pods "nobody" not found`, false},
		{"get events -n cellar", `Gone.* the history of events begins at revision \d+`, false},
		{"get events -n cellar --watch-only", `Gone.* the history of events begins`, false},
		{"get secret pin -n cellar -o jsonpath={.data}", `^{"pin":"Kioq"}`, true},
		{"get pods --field-selector spec.colour=red", `field label not supported: spec.colour`, false},
		{"delete deployment wine -n cellar", `the past is read-only`, false},
		{"logs deployment/wine -n cellar", `this server only serves whole objects`, false},
		{"auth can-i list pods", `^yes`, true},
		{"auth can-i delete pods", `^no`, false},
		{"get pods --token guess", `Use the kubeconfig that "serve" printed`, false},
		{"get namespace cellar --server URL/at/now", `"cellar" not found`, false},
		{"get namespace cellar --server URL/at/rev:" + revision, `cellar +Active`, true},
		{"get nodes --server URL/at/rev:999999999", `revision 999999999 does not exist yet`, false},
		// Another test may have restored the shared cluster.
		{"get nodes --server URL/at/-30d", `the first write to the store was at 2\d+|It begins at revision \d+`, false},
		{"get nodes --server URL/at/teatime", `/at/teatime: a point in time must look like`, false},
		{"get --raw /api/v1/namespaces/cellar/nodes", `NotFound`, false},
		{"get --raw /api/v1/pods?continue=x", `Restart the list`, false},
	})
	checkInformer(t, configOf(t, past.Kubeconfig), namespace)

	// A snapshot has the Secret. It needs no cluster.
	checkCommands(t, servePast(t, "--snapshot", snapshot+"/latest"), []kubectlCase{
		{"get secret pin -n cellar -o jsonpath={.data}", `(?s)^{"pin":"Kioq"}.*Warning: Secrets are masked, so Helm can't find its releases`, true},
		{"describe secret pin -n cellar", `pin: +3 bytes`, true},
		{"get nodes --server URL/at/rev:2", `the history does not go back that far\. It begins at revision \d+`, false},
	})
	checkCommands(t, servePast(t, "--snapshot", snapshot+"/latest", "--reveal"), []kubectlCase{
		{"get secret pin -n cellar -o jsonpath={.data}", `^{"pin":"NDcxMQ=="}`, true},
	})

	check(t, past.Stop(t.Context()))
	if _, err := os.Stat(past.Kubeconfig); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the kubeconfig is left: %v", err)
	}
}

// kubectlCase is a command, a pattern of its output and then its errors, and whether it succeeds.
type kubectlCase struct {
	args, want string
	succeeds   bool
}

func checkCommands(t *testing.T, past *controlplane.Past, cases []kubectlCase) {
	t.Helper()
	cache := t.TempDir()
	for _, c := range cases {
		args := append(strings.Fields(strings.ReplaceAll(c.args, "URL", past.URL)), "--kubeconfig", past.Kubeconfig)
		stdout, stderr, err := runKubectl(t, cache, args...)
		if (err == nil) != c.succeeds || !regexp.MustCompile(c.want).MatchString(stdout+stderr) {
			t.Errorf("kubectl %s: %v\n%s%s\nwant %s", c.args, err, stdout, stderr, c.want)
		}
	}
}

// checkInformer reads three Pods as k9s does, and wants a watch that is silent until its time is over.
func checkInformer(t *testing.T, config *rest.Config, namespace string) {
	t.Helper()
	client, err := kubernetes.NewForConfig(config)
	check(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), stepTimeout)
	factory := informers.NewSharedInformerFactoryWithOptions(client, 0, informers.WithNamespace(namespace))
	defer factory.Shutdown()
	defer cancel()
	pods := factory.Core().V1().Pods().Informer()
	factory.Start(ctx.Done())
	factory.WaitForCacheSync(ctx.Done())
	if keys := pods.GetStore().ListKeys(); len(keys) != 3 {
		t.Errorf("an informer has %v", keys)
	}
	began := time.Now()
	body, err := client.CoreV1().RESTClient().Get().AbsPath("/api/v1/pods").Param("watch", "true").Param("timeoutSeconds", "1").DoRaw(ctx)
	if err != nil || len(body) > 0 || time.Since(began) < time.Second {
		t.Errorf("a watch for a second has ended after %v with %q, %v", time.Since(began), body, err)
	}
}
