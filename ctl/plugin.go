// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/connect"
)

// The names under which kubectl looks for the plugin, and for the program that completes the plugin's arguments.
const (
	programName   = "kubectl-keelson"
	completerName = "kubectl_complete-keelson"
)

// pluginArguments says whether kubectl has started the program as a plugin, and returns the arguments for the root
// command.
func pluginArguments(commandLine []string) (args []string, isPlugin bool) {
	name := filepath.Base(commandLine[0])
	if name == completerName {
		return append([]string{cobra.ShellCompRequestCmd}, commandLine[1:]...), true
	}
	return commandLine[1:], name == programName
}

// installPlugin gives the flags for Pods to the commands that can use them. In the plugin, it also adapts the help, and
// makes the other commands fail.
func installPlugin(root *cobra.Command, env *cli.Env) {
	for _, cmd := range leaves(root) {
		if needs := env.Needs(cmd); needs.OnlyAPI {
			addPodFlags(cmd, env)
		} else if env.IsPlugin && !needs.Nothing {
			reject(cmd)
		}
	}
	if env.IsPlugin {
		present(root)
	}
}

// leaves returns the commands below a command that have no subcommands.
func leaves(cmd *cobra.Command) (all []*cobra.Command) {
	if !cmd.HasSubCommands() {
		return []*cobra.Command{cmd}
	}
	for _, sub := range cmd.Commands() {
		all = append(all, leaves(sub)...)
	}
	return all
}

// reject makes a command fail before it has looked at any argument.
func reject(cmd *cobra.Command) {
	cmd.Hidden = true
	cmd.DisableFlagParsing = true
	cmd.Args = cobra.ArbitraryArgs
	cmd.PreRunE = nil
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		name := cli.Subcommand(cmd)
		return fmt.Errorf(`"%s" is not available through kube-apiserver, so nothing was changed. `+
			`Run "keelsonctl %s" as root on a node that runs keelson`, name, name)
	}
}

// present rewrites the help for the plugin.
func present(root *cobra.Command) {
	root.Annotations = map[string]string{cobra.CommandDisplayNameAnnotation: cli.PluginCommand}
	root.Short = "Undo a mistake, and look at the past of a cluster that runs on keelson"
	root.Example = `  # List what has happened in a namespace, and undo it
  kubectl keelson undo -n shop

  # Find a mistake in your browser
  kubectl keelson ui

  # Read from the members of the Helm chart, which run in another cluster
  kubectl keelson changes --pod keelson/keelson-0,keelson/keelson-1 --pod-context management`
	root.Long = `The commands read from keelson through pods/exec in keelson's Pods, and write through kube-apiserver.
They find the Pods of kubeadm automatically. For other Pods, pass --pod. If you may not exec there,
they read from the history service, which shows you what you may list in your namespace.

To operate, back up or restore keelson, run keelsonctl on a node. See docs/objects.md for undo, and
docs/kubectl-plugin.md for permissions and limits.`
	root.PersistentFlags().Lookup(settingsFlag).Hidden = true
	reword := rewording(root)
	for _, cmd := range leaves(root) {
		cmd.Long = reword(cmd.Long)
		cmd.Example = reword(cmd.Example)
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			f.Usage = reword(f.Usage)
			f.Hidden = f.Hidden || slices.Contains(connect.DirectFlags, f.Name)
		})
	}
	for _, group := range root.Commands() {
		if group.HasSubCommands() && !group.HasAvailableSubCommands() {
			group.Hidden = true
		}
	}
}

// rewording returns a function that rewrites a help text, so that the commands that a root command offers begin as its
// user types them.
func rewording(root *cobra.Command) func(text string) string {
	var offered []string
	for _, cmd := range leaves(root) {
		if cmd.IsAvailableCommand() {
			offered = append(offered, cli.Subcommand(cmd))
		}
	}
	mention := regexp.MustCompile(`\bkeelsonctl (` + strings.Join(offered, "|") + `)\b`)
	return func(text string) string { return mention.ReplaceAllString(text, root.DisplayName()+" $1") }
}
