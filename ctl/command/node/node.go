// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package node

import (
	"context"

	"github.com/spf13/cobra"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/host"
)

// NewCommand returns the command node.
func NewCommand(env *cli.Env) *cobra.Command {
	group := &cobra.Command{
		Use:   "node",
		Short: "Stop or start this machine's member, or join it to a cluster",
		Long: `When you restore or recover a cluster on one node, run these commands as root on the other nodes.
The member must be a systemd unit or a static Pod (see --settings). The static Pods of
kube-apiserver, kube-controller-manager and kube-scheduler stop and start together with the member.
See docs/restore.md.`,
	}
	stop := &cobra.Command{
		Use:   "stop",
		Short: "Stop the member and the control plane of this machine",
		Long: `Workloads keep running. The member and the control plane stay stopped, even after a reboot, until
"node start", "node join" or a command with --restart starts them.

The command does not check whether the cluster keeps its quorum without this member.`,
		Example: `  # Stop this node before a restore on another one
  keelsonctl node stop

  # Show what would be stopped
  keelsonctl node stop --dry-run`,
		Args: cobra.NoArgs,
	}
	onNode(stop, env, func(ctx context.Context, n *host.Node, _ []string) (*host.Result, error) {
		return n.Stop(ctx)
	})
	start := &cobra.Command{
		Use:   "start",
		Short: "Start the member and the control plane of this machine",
		Long: `The command starts everything that "node stop" stopped, and the member keeps its data. It does not
wait for a quorum, so check the cluster afterwards with "keelsonctl doctor".

After a restore or a recovery on another node, run "node join" instead.

The command refuses to start a member without data, unless the member is configured to join a
cluster or to restore itself from a backup.`,
		Example: `  # Undo "node stop"
  keelsonctl node start`,
		Args: cobra.NoArgs,
	}
	bootstrap := start.Flags().Bool("bootstrap", false, "Start the member even if it has no data and would bootstrap a new, "+
		"empty cluster.")
	onNode(start, env, func(ctx context.Context, n *host.Node, _ []string) (*host.Result, error) {
		if err := n.CheckData(); err != nil && !*bootstrap {
			return nil, err
		}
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
	env.Needs(cmd).Node = cli.Always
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
