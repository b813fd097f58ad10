// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"keelson.io/keelson/test/e2e/controlplane"
)

// install applies the files and directories in dir in the order of their names, and waits until all Deployments are
// available.
func install(ctx context.Context, cluster *controlplane.Cluster, kubectl, dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	var commands [][]string
	for _, entry := range entries {
		commands = append(commands, []string{"apply", "--server-side", "--filename", filepath.Join(dir, entry.Name())})
	}
	commands = append(commands, []string{"wait", "deployments", "--all", "--all-namespaces", "--for=condition=Available", "--timeout=5m"})
	for _, args := range commands {
		cmd := exec.CommandContext(ctx, kubectl, append(args, "--kubeconfig", cluster.Kubeconfig())...)
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w\n%s", cmd, err, out)
		}
		// The next manifests may need these CRDs, which are served a moment later.
		if err := pause(ctx, settleTime); err != nil {
			return err
		}
	}
	pods, err := cluster.Client().CoreV1().Pods(metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	fmt.Fprintf(os.Stderr, "cpbench: %d Pods\n", len(pods.Items))
	return nil
}
