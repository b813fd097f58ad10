// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"keelson.io/keelson/cmd/buildinfo"
	"keelson.io/keelson/cmd/internal/setting"
)

// streams are where a command reads and writes.
type streams struct {
	in       io.Reader
	out, err io.Writer
}

// app is what the commands share.
type app struct {
	streams
	connection connection
	output     format
}

// newRoot returns the command line with all commands.
func newRoot(s streams) *cobra.Command {
	a := &app{streams: s, output: formatTable}
	root := &cobra.Command{
		Use:   "keelsonctl",
		Short: "Operate keelson, the datastore of a Kubernetes control plane",
		Long: `keelsonctl operates keelson, the datastore of a Kubernetes control plane.

etcdctl works with keelson too. keelsonctl has the commands that etcdctl lacks.
Commands that connect to a server take etcdctl's flags and ETCDCTL_ variables.`,
		SilenceErrors: true, // execute prints them
		SilenceUsage:  true,
	}
	root.SetIn(s.in)
	root.SetOut(s.out)
	root.SetErr(s.err)
	root.SetFlagErrorFunc(flagError)
	root.PersistentFlags().VarP(&a.output, "output", "o", "Output format: table, json or yaml.")
	_ = root.RegisterFlagCompletionFunc("output", cobra.FixedCompletions(formats, cobra.ShellCompDirectiveNoFileComp))
	root.AddCommand(a.changesCommand(), a.checkCommand(), a.diffCommand(), a.doctorCommand(), a.getCommand(), a.historyCommand(), a.migrateCommand(),
		a.snapshotCommand(), a.sqlCommand(), a.topCommand(), a.undeleteCommand(), a.versionCommand(), a.whoCommand())
	root.InitDefaultCompletionCmd()
	for _, cmd := range append(root.Commands(), root) {
		if cmd.HasSubCommands() { // without RunE, a mistyped subcommand prints the help and succeeds
			cmd.Args, cmd.RunE = cobra.NoArgs, func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
		}
	}
	explainArguments(root)
	// The texts of flags are wrapped. In a pipe, each stays on its line.
	root.SetUsageTemplate(strings.ReplaceAll(root.UsageTemplate(), ".FlagUsages", fmt.Sprintf(".FlagUsagesWrapped %d", a.width())))
	return root
}

// usageError adds to an error in a command line where the right one is explained.
func usageError(cmd *cobra.Command, err error) error {
	return fmt.Errorf("%w\nSee '%s --help' for usage.", err, cmd.CommandPath())
}

// tilde matches a flag whose folder begins with ~. A shell does not expand it after the equals sign.
var tilde = regexp.MustCompile(`^(--(?:[a-z-]+-dir|to))=~(/|$)`)

// cleanArguments returns the arguments without the carriage return that a script from Windows adds to the last one. It
// refuses those that would create a folder with the name ~.
func cleanArguments(args []string) ([]string, error) {
	clean := make([]string, len(args))
	for i, arg := range args {
		if found := tilde.FindStringSubmatch(arg); found != nil {
			return nil, fmt.Errorf("%s: the shell has not expanded ~: write a space instead of =, or $HOME", found[1])
		}
		clean[i] = strings.TrimSuffix(arg, "\r")
	}
	return clean, nil
}

// flagError is the usageError of a flag. It leaves out the value of an unknown flag, which may be a password.
func flagError(cmd *cobra.Command, err error) error {
	var unknown *pflag.NotExistError
	var syntax *pflag.InvalidSyntaxError
	switch {
	case errors.As(err, &unknown) && unknown.GetSpecifiedShortnames() != "":
		err = fmt.Errorf("unknown shorthand flag: -%s; long flags begin with two dashes", unknown.GetSpecifiedName())
	case unknown != nil:
		err = fmt.Errorf("unknown flag: --%s", setting.Name(unknown.GetSpecifiedName()))
	case errors.As(err, &syntax):
		err = fmt.Errorf("bad flag syntax: %s", setting.Name(syntax.GetSpecifiedFlag()))
	}
	return usageError(cmd, err)
}

// explainArguments makes a command, and all below it, return usageErrors for wrong arguments.
func explainArguments(cmd *cobra.Command) {
	if check := cmd.Args; check != nil {
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			if err := check(cmd, args); err != nil {
				return usageError(cmd, err)
			}
			return nil
		}
	}
	for _, sub := range cmd.Commands() {
		explainArguments(sub)
	}
}

func (a *app) versionCommand() *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Print the versions of keelsonctl and etcd's API", Args: cobra.NoArgs,
		Run: func(*cobra.Command, []string) { buildinfo.Print(a.out, "keelsonctl") },
	}
}
