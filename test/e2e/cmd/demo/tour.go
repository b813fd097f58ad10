// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"keelson.io/keelson/internal/cmdline"
	"keelson.io/keelson/test/e2e/controlplane"
	"keelson.io/keelson/test/e2e/internal/memberpods"
)

// shopManifests is the application of the tour. All of its objects are in shopNamespace.
//
//go:embed shop.yaml
var shopManifests string

const shopNamespace = "demo-shop"

func binDir(plan controlplane.Options) string { return filepath.Join(plan.Dir, "bin") }

// envFile is the script that points a shell to the demo.
func envFile(plan controlplane.Options) string { return filepath.Join(plan.Dir, "env") }

// prepareTour sets up all that the commands of the tour need. The caller calls end when the demo stops.
func prepareTour(ctx context.Context, cluster *controlplane.Cluster, plan controlplane.Options) (end func() error, err error) {
	if err := writeEnv(cluster, plan); err != nil {
		return nil, err
	}
	if err := deployShop(ctx, cluster, plan); err != nil {
		return nil, err
	}
	if plan.Store != controlplane.StoreKeelson {
		return func() error { return nil }, nil
	}
	kubelet, err := memberpods.Start(ctx, cluster, filepath.Join(binDir(plan), "keelsonctl"))
	if err != nil {
		return nil, err
	}
	return kubelet.Stop, nil
}

// writeEnv writes envFile. The script also removes the credentials that the shell may have for a real etcd.
func writeEnv(cluster *controlplane.Cluster, plan controlplane.Options) error {
	kubectlDir := filepath.Dir(plan.Kubernetes.Kubectl)
	lines := []string{
		"export PATH=" + cmdline.Quote(binDir(plan)) + `:"$PATH":` + cmdline.Quote(kubectlDir),
		"export KUBECONFIG=" + cmdline.Quote(cluster.Kubeconfig()),
		"export ETCDCTL_ENDPOINTS=" + strings.Join(cluster.Store().ClientURLs(), ","),
		"unset ETCDCTL_CACERT ETCDCTL_CERT ETCDCTL_KEY ETCDCTL_USER ETCDCTL_PASSWORD",
	}
	return os.WriteFile(envFile(plan), []byte(strings.Join(lines, "\n")+"\n"), 0o600)
}

// deployShop deploys the application and waits for its Pods. If an earlier run has left the application, it stays as
// the user has changed it.
func deployShop(ctx context.Context, cluster *controlplane.Cluster, plan controlplane.Options) error {
	exists, err := hasShop(ctx, cluster)
	if err != nil || exists {
		return err
	}
	for _, args := range [][]string{
		{"apply", "--filename=-"},
		{"rollout", "status", "deployment/web", "--namespace", shopNamespace},
	} {
		kubectl := exec.CommandContext(ctx, plan.Kubernetes.Kubectl, args...)
		kubectl.Env = append(os.Environ(), "KUBECONFIG="+cluster.Kubeconfig())
		kubectl.Stdin = strings.NewReader(shopManifests)
		if output, err := kubectl.CombinedOutput(); err != nil {
			return fmt.Errorf("deploy the application: %w\n%s", err, output)
		}
	}
	return nil
}

// hasShop says whether shopNamespace exists. If the last run was stopped during the deletion of that namespace, hasShop
// waits until the deletion is complete.
func hasShop(ctx context.Context, cluster *controlplane.Cluster) (exists bool, err error) {
	err = wait.PollUntilContextCancel(ctx, 200*time.Millisecond, true, func(ctx context.Context) (bool, error) {
		namespace, err := cluster.Client().CoreV1().Namespaces().Get(ctx, shopNamespace, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			return true, nil
		}
		if err != nil {
			return false, err
		}
		exists = namespace.DeletionTimestamp == nil
		return exists, nil
	})
	if err != nil {
		return false, fmt.Errorf("look for the namespace %s: %w", shopNamespace, err)
	}
	return exists, nil
}

// Commands are indented by four spaces. They have no comments, because an interactive zsh takes those for arguments.
const (
	welcome = `
Kubernetes %s is running on %s. Its nodes are simulated, so Pods are shown as running, but no container starts.

  API server  %s
  datastore   %s
  data, logs  %s

Open another terminal, point it to this cluster, and look at the application:

    . %s
    kubectl get deployments,services,secrets -n demo-shop
`
	undoTour = `
Delete the application's namespace:

    kubectl delete namespace demo-shop

List what has happened, and undo it. Press Enter to choose the deletion, and answer y:

    kubectl keelson undo -n demo-shop
    kubectl rollout status deployment/web -n demo-shop

See the same in your browser. This command prints the URL of a web UI, and runs until you press Ctrl-C:

    kubectl keelson ui
`
	farewell = `
Ctrl-C in this terminal stops the cluster. Its data is kept for the next start.

`
)

func printTour(cluster *controlplane.Cluster, plan controlplane.Options) {
	endpoints := strings.Join(cluster.Store().ClientURLs(), ",")
	fmt.Printf(welcome, plan.Kubernetes.Version, plan.Store, cluster.Server(), endpoints, plan.Dir, cmdline.Quote(envFile(plan)))
	if plan.Store == controlplane.StoreKeelson {
		fmt.Print(undoTour)
	}
	fmt.Print(memberList(cluster.Store()), farewell)
}
