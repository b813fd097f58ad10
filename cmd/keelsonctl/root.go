// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"keelson.io/keelson/cmd/buildinfo"
	"keelson.io/keelson/cmd/keelsonctl/internal/cli"
	"keelson.io/keelson/cmd/keelsonctl/internal/doctor"
	"keelson.io/keelson/cmd/keelsonctl/internal/fill"
	"keelson.io/keelson/cmd/keelsonctl/internal/migrate"
	"keelson.io/keelson/cmd/keelsonctl/internal/node"
	"keelson.io/keelson/cmd/keelsonctl/internal/objects"
	"keelson.io/keelson/cmd/keelsonctl/internal/recovery"
	"keelson.io/keelson/cmd/keelsonctl/internal/serve"
	"keelson.io/keelson/cmd/keelsonctl/internal/snapshot"
	"keelson.io/keelson/cmd/keelsonctl/internal/sql"
	"keelson.io/keelson/cmd/keelsonctl/internal/top"
	"keelson.io/keelson/cmd/keelsonctl/internal/ui"
	"keelson.io/keelson/cmd/keelsonctl/internal/undo"
)

// newRoot returns the command line with all commands.
func newRoot(s cli.Streams) *cobra.Command {
	a := &cli.Env{Streams: s, Output: cli.FormatTable}
	root := &cobra.Command{
		Use:   "keelsonctl",
		Short: "Operate keelson, the datastore of a Kubernetes control plane",
		Long: `keelsonctl operates keelson, the datastore of a Kubernetes control plane.

etcdctl works with keelson too. keelsonctl has the commands that etcdctl lacks.
Commands that connect to a server take etcdctl's flags and ETCDCTL_ variables.

A command that would fail for want of flags takes them from the settings of this
machine's member: /etc/default/keelson, kubeadm's etcd.yaml, or etcd.service.
--settings names another file.`,
		SilenceErrors: true, // execute prints them
		SilenceUsage:  true,
	}
	var version strings.Builder
	buildinfo.Print(&version, "keelsonctl")
	root.Version = version.String()
	root.SetVersionTemplate("{{.Version}}")
	root.Flags().Bool("version", false, "Print the versions of keelsonctl and etcd's API.") // cobra's own would take -v
	root.SetIn(s.In)
	root.SetOut(s.Out)
	root.SetErr(s.Err)
	root.SetFlagErrorFunc(flagError)
	root.PersistentFlags().VarP(&a.Output, "output", "o", "Output format: table, json or yaml.")
	_ = root.RegisterFlagCompletionFunc("output", cobra.FixedCompletions(cli.Formats, cobra.ShellCompDirectiveNoFileComp))
	root.AddCommand(
		doctor.NewCommand(a), migrate.NewCommand(a), snapshot.NewCommand(a), sql.NewCommand(a), top.NewCommand(a), ui.NewCommand(a),
		objects.NewChangesCommand(a), objects.NewCheckCommand(a), objects.NewDiffCommand(a), objects.NewGetCommand(a),
		objects.NewHistoryCommand(a), undo.NewUndeleteCommand(a), undo.NewRevertCommand(a), objects.NewWhoCommand(a), versionCommand(a),
		recovery.NewCommand(a), serve.NewCommand(a), node.NewCommand(a),
	)
	root.InitDefaultCompletionCmd()
	for _, cmd := range append(root.Commands(), root) {
		if cmd.HasSubCommands() { // without RunE, a mistyped subcommand prints the help and succeeds
			cmd.Args, cmd.RunE = cobra.NoArgs, func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
		}
	}
	fill.Install(root, a, "/")
	explainArguments(root)
	// The texts of flags are wrapped. In a pipe, each stays on its line.
	root.SetUsageTemplate(strings.ReplaceAll(root.UsageTemplate(), ".FlagUsages", fmt.Sprintf(".FlagUsagesWrapped %d", a.Width())))
	return root
}

func versionCommand(a *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Print the versions of keelsonctl and etcd's API", Args: cobra.NoArgs,
		Run: func(*cobra.Command, []string) { buildinfo.Print(a.Out, "keelsonctl") },
	}
}
