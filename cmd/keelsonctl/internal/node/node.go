// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package node

import (
	"context"

	"github.com/spf13/cobra"

	"keelson.io/keelson/cmd/keelsonctl/internal/cli"
	"keelson.io/keelson/cmd/keelsonctl/internal/host"
)

// NewCommand returns the command node.
func NewCommand(env *cli.Env) *cobra.Command {
	group := &cobra.Command{
		Use: "node", Short: "Stop and start the member of this machine, or let it join a cluster",
		Long: `Stop and start the member of this machine, or let it join a cluster.

These are the commands for the other nodes of a restore or a recovery. The member is a
unit of systemd or a static Pod: see --settings. The static Pods of kube-apiserver,
kube-controller-manager and kube-scheduler stop and start with it. Run them as root.`,
	}
	stop := &cobra.Command{
		Use: "stop", Short: "Stop the member and the control plane of this machine", Args: cobra.NoArgs,
		Long: `Stop the member and the control plane of this machine. Workloads run on.

They stay stopped, also after a reboot, until "node start", "node join" or a command with
--restart starts them. The command does not ask whether the quorum needs the member.`,
	}
	onNode(stop, env, func(ctx context.Context, n *host.Node, _ []string) (*host.Result, error) {
		return n.Stop(ctx)
	})
	start := &cobra.Command{
		Use: "start", Short: "Start what 'node stop' has stopped, with the data that it had", Args: cobra.NoArgs,
		Long: `Start what "node stop" has stopped, with the data that it had.

The command does not wait for a quorum. Check the cluster by "keelsonctl doctor".
After a restore or a recovery on another node, run "node join" instead.`,
	}
	onNode(start, env, func(ctx context.Context, n *host.Node, _ []string) (*host.Result, error) {
		return n.Start(ctx)
	})
	group.AddCommand(stop, start, joinCommand(env))
	return group
}

// work is what a command does to the node.
type work func(ctx context.Context, n *host.Node, args []string) (*host.Result, error)

// onNode makes a command open the node, do some work, and print the result.
func onNode(cmd *cobra.Command, env *cli.Env, do work) {
	dryRun := cmd.Flags().Bool("dry-run", false, "Print the steps, and change nothing.")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		n, err := host.Open(cmd.Context(), env)
		if err != nil {
			return err
		}
		defer n.Close()
		n.DryRun = *dryRun
		result, err := do(cmd.Context(), n, args)
		if err != nil || env.Output == cli.FormatTable {
			return err
		}
		return env.Print(result, cli.Table{})
	}
}
