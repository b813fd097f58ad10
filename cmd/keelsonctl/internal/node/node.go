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
		Use:   "node",
		Short: "Stop or start this machine's member, or let it join a cluster",
		Long: `Run these commands as root, on the other nodes of a restore or a recovery. The member is a systemd
unit or a static Pod: see --settings. The static Pods of kube-apiserver, kube-controller-manager
and kube-scheduler stop and start with it. See docs/restore.md.`,
	}
	stop := &cobra.Command{
		Use:   "stop",
		Short: "Stop the member and the control plane of this machine",
		Long: `Workloads keep running. The member and the control plane stay stopped, also after a reboot, until
"node start", "node join" or a command with --restart starts them.

The command does not check whether the quorum needs the member.`,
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
		Long: `The command starts what "node stop" has stopped, with the data that it had. It does not wait for a
quorum: check the cluster with "keelsonctl doctor".

After a restore or a recovery on another node, run "node join" instead.

A member without data is refused, unless its settings make it join a cluster or restore itself.`,
		Example: `  # Undo "node stop"
  keelsonctl node start`,
		Args: cobra.NoArgs,
	}
	bootstrap := start.Flags().Bool("bootstrap", false, "Also start a member without data that would bootstrap a new, empty cluster.")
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
