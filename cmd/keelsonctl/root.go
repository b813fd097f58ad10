// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"strings"

	"github.com/spf13/cobra"

	"keelson.io/keelson/cmd/buildinfo"
	"keelson.io/keelson/cmd/keelsonctl/internal/cli"
	"keelson.io/keelson/cmd/keelsonctl/internal/doctor"
	"keelson.io/keelson/cmd/keelsonctl/internal/fill"
	"keelson.io/keelson/cmd/keelsonctl/internal/migrate"
	"keelson.io/keelson/cmd/keelsonctl/internal/node"
	"keelson.io/keelson/cmd/keelsonctl/internal/objects"
	"keelson.io/keelson/cmd/keelsonctl/internal/plugin"
	"keelson.io/keelson/cmd/keelsonctl/internal/recovery"
	"keelson.io/keelson/cmd/keelsonctl/internal/relay"
	"keelson.io/keelson/cmd/keelsonctl/internal/serve"
	"keelson.io/keelson/cmd/keelsonctl/internal/snapshot"
	"keelson.io/keelson/cmd/keelsonctl/internal/sql"
	"keelson.io/keelson/cmd/keelsonctl/internal/top"
	"keelson.io/keelson/cmd/keelsonctl/internal/ui"
	"keelson.io/keelson/cmd/keelsonctl/internal/undo"
)

// newRoot returns the command line with all commands.
func newRoot(s cli.Streams, isPlugin bool) *cobra.Command {
	a := &cli.Env{Streams: s, Output: cli.FormatTable, IsPlugin: isPlugin}
	root := &cobra.Command{
		Use:   "keelsonctl",
		Short: "Operate, back up and restore keelson, an etcd server for Kubernetes",
		Example: `  # Check the health of the cluster and of its backups
  keelsonctl doctor

  # Undo the deletion of a namespace
  keelsonctl undelete ns/shop --apply

  # Take a backup
  keelsonctl snapshot save /backups

  # Restore a backup to a new data directory, by point-in-time recovery (PITR)
  keelsonctl snapshot restore /backups --at '10 minutes ago' --name n1 --data-dir /var/lib/keelson/data`,
		Long: `etcdctl works with keelson, too. keelsonctl has the commands that etcdctl lacks. Commands that
connect to a server take etcdctl's flags and its ETCDCTL_ environment variables.

If a command needs flags that you did not pass, it takes them from the settings of the member on
this machine, in /etc/default/keelson, kubeadm's etcd.yaml or etcd.service. To use another file,
pass it with --settings.

See docs/backup.md for backups, docs/restore.md for disaster recovery and point-in-time recovery,
docs/standby.md for failover, and docs/objects.md for undo.`,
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
	addGroup(root, "Undo", undo.NewUndeleteCommand(a), undo.NewRevertCommand(a), ui.NewCommand(a))
	addGroup(root, "Inspect",
		objects.NewGetCommand(a), objects.NewHistoryCommand(a), objects.NewDiffCommand(a), objects.NewChangesCommand(a),
		objects.NewWhoCommand(a), objects.NewCheckCommand(a), serve.NewCommand(a), sql.NewCommand(a),
	)
	addGroup(root, "Back up and restore", snapshot.NewCommand(a), recovery.NewCommand(a))
	addGroup(root, "Operate", doctor.NewCommand(a), top.NewCommand(a), migrate.NewCommand(a), node.NewCommand(a))
	root.AddCommand(versionCommand(a), relay.NewCommand(a))
	root.CompletionOptions.DisableDefaultCmd = isPlugin // kubectl's completion covers its plugins
	root.InitDefaultCompletionCmd()
	for _, cmd := range append(root.Commands(), root) {
		if cmd.HasSubCommands() { // without RunE, a mistyped subcommand prints the help and succeeds
			cmd.Args = refuseUnknownCommand
			cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
		}
	}
	fill.Install(root, a, "/")
	plugin.Install(root, a)
	explainArguments(root)
	root.SetHelpFunc(func(cmd *cobra.Command, _ []string) { a.PrintHelp(cmd) })
	return root
}

// addGroup adds commands that the help lists under one title.
func addGroup(root *cobra.Command, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: title, Title: title})
	for _, cmd := range commands {
		cmd.GroupID = title
		root.AddCommand(cmd)
	}
}

func versionCommand(a *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Print the versions of keelsonctl and etcd's API", Args: cobra.NoArgs,
		Example: `  # Print the versions, for example for a bug report
  keelsonctl version`,
		Run: func(*cobra.Command, []string) { buildinfo.Print(a.Out, "keelsonctl") },
	}
}
