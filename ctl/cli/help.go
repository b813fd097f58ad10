// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"keelson.io/keelson/ctl/kube"
)

// The titles under which the help lists flags.
const (
	ownFlags        = "Flags"
	moreFlags       = "More flags"
	connectionFlags = "Connection flags (as in etcdctl)"
	kubectlFlags    = "Flags for kube-apiserver (as in kubectl)"
	relayFlags      = "Flags for connecting through kube-apiserver"
	locationFlags   = "Backup location flags (S3 and encryption)"
	globalFlags     = "Global flags"
)

// PrintHelp prints the help of a command. What most readers look for comes first: examples, and the command's own
// flags.
func (a *Env) PrintHelp(cmd *cobra.Command) {
	var help strings.Builder
	section := func(title, text string) {
		if text != "" {
			fmt.Fprintf(&help, "\n%s:\n%s\n", title, strings.TrimRight(text, "\n"))
		}
	}
	help.WriteString(cmd.Short + "\n")
	section("Examples", cmd.Example)
	section("Usage", "  "+usageLine(cmd))
	if len(cmd.Aliases) > 0 {
		section("Aliases", "  "+cmd.NameAndAliases())
	}
	for _, group := range cmd.Groups() {
		section(group.Title, listCommands(cmd, group.ID))
	}
	if len(cmd.Groups()) > 0 {
		section("Other commands", listCommands(cmd, ""))
	} else {
		section("Commands", listCommands(cmd, ""))
	}
	for _, title := range []string{ownFlags, moreFlags, connectionFlags, kubectlFlags, relayFlags, locationFlags, globalFlags} {
		section(title, a.listFlags(cmd, title))
	}
	section("Description", cmd.Long)
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(&help, "\nUse '%s COMMAND --help' for the examples and flags of a command.\n", cmd.CommandPath())
	}
	cmd.Print(help.String())
}

func usageLine(cmd *cobra.Command) string {
	if cmd.HasAvailableSubCommands() {
		return cmd.CommandPath() + " COMMAND [flags]"
	}
	return cmd.UseLine()
}

// listCommands returns a line for each subcommand in a group.
func listCommands(parent *cobra.Command, groupID string) string {
	var lines strings.Builder
	for _, cmd := range parent.Commands() {
		if cmd.IsAvailableCommand() && cmd.GroupID == groupID {
			fmt.Fprintf(&lines, "  %-*s %s\n", cmd.NamePadding(), cmd.Name(), cmd.Short)
		}
	}
	return lines.String()
}

// firstFlags is the annotation of ListFirst.
const firstFlags = "first flags"

// ListFirst names the flags of a command that most people need. The help lists them first, in this order.
func ListFirst(cmd *cobra.Command, names ...string) {
	cmd.Annotations = map[string]string{firstFlags: strings.Join(names, " ")}
}

// listFlags returns the flags of a command that belong under a title. Their texts are wrapped on a terminal. In a pipe,
// each stays on its line.
func (a *Env) listFlags(cmd *cobra.Command, title string) string {
	listed := pflag.NewFlagSet(title, pflag.ContinueOnError)
	listed.SortFlags = title != ownFlags && title != moreFlags // a command may choose the order of its own
	add := func(f *pflag.Flag) {
		if a.titleOfFlag(cmd, f) == title && listed.Lookup(f.Name) == nil {
			listed.AddFlag(f)
		}
	}
	for name := range strings.FieldsSeq(cmd.Annotations[firstFlags]) {
		add(cmd.Flag(name))
	}
	cmd.LocalFlags().VisitAll(add)
	cmd.InheritedFlags().VisitAll(add)
	return listed.FlagUsagesWrapped(a.Width())
}

// titleOfFlag returns the title under which a flag is listed. A command that replaces a global flag, as get does with
// --output, has it among its own.
func (a *Env) titleOfFlag(cmd *cobra.Command, f *pflag.Flag) string {
	first := strings.Fields(cmd.Annotations[firstFlags])
	switch {
	case slices.Contains(first, f.Name):
		return ownFlags
	case a.Connection.HasFlag(f):
		return connectionFlags
	case kube.IsFlag(f):
		return kubectlFlags
	case slices.Contains(PodFlags, f.Name):
		return relayFlags
	case strings.HasPrefix(f.Name, "s3-"), f.Name == "identity", f.Name == "encrypt-to":
		return locationFlags
	case cmd.Root().PersistentFlags().Lookup(f.Name) == f, f.Name == "help":
		return globalFlags
	case len(first) > 0:
		return moreFlags
	}
	return ownFlags
}
