// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"strings"

	"github.com/spf13/cobra"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/command/doctor"
	"keelson.io/keelson/ctl/command/migrate"
	"keelson.io/keelson/ctl/command/node"
	"keelson.io/keelson/ctl/command/objects"
	"keelson.io/keelson/ctl/command/recovery"
	"keelson.io/keelson/ctl/command/revert"
	"keelson.io/keelson/ctl/command/serve"
	"keelson.io/keelson/ctl/command/snapshot"
	"keelson.io/keelson/ctl/command/sql"
	"keelson.io/keelson/ctl/command/top"
	"keelson.io/keelson/ctl/command/ui"
	"keelson.io/keelson/ctl/relay"
	"keelson.io/keelson/internal/buildinfo"
)

// newRoot returns the command line with all commands.
func newRoot(s cli.Streams, isPlugin bool) *cobra.Command {
	a := &cli.Env{Streams: s, Output: cli.FormatTable, IsPlugin: isPlugin}
	root := newTree(a)
	installFill(root, a, "/")
	installPlugin(root, a)
	explainArguments(root)
	root.SetHelpFunc(func(cmd *cobra.Command, _ []string) { a.PrintHelp(cmd) })
	return root
}

// newTree returns all commands as they define themselves.
func newTree(a *cli.Env) *cobra.Command {
	root := &cobra.Command{
		Use:   "keelsonctl",
		Short: "Operate, back up and restore keelson, an etcd server for Kubernetes",
		Example: `  # Check the health of the cluster and of its backups
  keelsonctl doctor

  # List what has happened in a namespace, and undo it
  keelsonctl undo -n shop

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
	root.SetIn(a.In)
	root.SetOut(a.Out)
	root.SetErr(a.Err)
	root.SetFlagErrorFunc(flagError)
	root.PersistentFlags().VarP(&a.Output, "output", "o", "Output format: table, json or yaml.")
	_ = root.RegisterFlagCompletionFunc("output", cobra.FixedCompletions(cli.Formats, cobra.ShellCompDirectiveNoFileComp))
	addGroup(root, "Undo", revert.NewUndoCommand(a), revert.NewUndeleteCommand(a), revert.NewRevertCommand(a), ui.NewCommand(a))
	addGroup(root, "Inspect",
		objects.NewGetCommand(a), objects.NewHistoryCommand(a), objects.NewDiffCommand(a), objects.NewChangesCommand(a),
		objects.NewWhoCommand(a), objects.NewCheckCommand(a), serve.NewCommand(a), sql.NewCommand(a),
	)
	addGroup(root, "Back up and restore", snapshot.NewCommand(a), recovery.NewCommand(a))
	addGroup(root, "Operate", doctor.NewCommand(a), top.NewCommand(a), migrate.NewCommand(a), node.NewCommand(a))
	root.AddCommand(versionCommand(a), relay.NewCommand(a))
	root.CompletionOptions.DisableDefaultCmd = a.IsPlugin // kubectl's completion covers its plugins
	root.InitDefaultCompletionCmd()
	for _, cmd := range append(root.Commands(), root) {
		if cmd.HasSubCommands() { // without RunE, a mistyped subcommand prints the help and succeeds
			cmd.Args = refuseUnknownCommand
			cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
		}
	}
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
	cmd := &cobra.Command{
		Use: "version", Short: "Print the versions of keelsonctl and etcd's API", Args: cobra.NoArgs,
		Example: `  # Print the versions, for example for a bug report
  keelsonctl version`,
		Run: func(*cobra.Command, []string) { buildinfo.Print(a.Out, "keelsonctl") },
	}
	a.Needs(cmd).Nothing = true
	return cmd
}
