// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"keelson.io/keelson/ctl/cli"
)

// synonyms has the commands that an operator may mean by words that are no command.
var synonyms = map[string][]string{
	"backup":    {"keelsonctl snapshot save", "keelsonctl snapshot ls"},
	"backups":   {"keelsonctl snapshot ls"},
	"dump":      {"keelsonctl snapshot save"},
	"pitr":      {"keelsonctl snapshot restore"},
	"recovery":  {"keelsonctl snapshot restore", "keelsonctl recover"},
	"failover":  {"keelsonctl snapshot promote", "keelsonctl recover"},
	"standby":   {"keelsonctl snapshot restore --follow", "keelsonctl snapshot promote"},
	"rollback":  {"keelsonctl undo", "keelsonctl snapshot restore", "keelsonctl migrate undo"},
	"downgrade": {"keelsonctl migrate undo"},
	"status":    {"keelsonctl doctor", "keelsonctl snapshot status"},
	"health":    {"keelsonctl doctor"},
	"list":      {"keelsonctl get", "keelsonctl snapshot ls"},
	"describe":  {"keelsonctl get", "keelsonctl history"},
	"log":       {"keelsonctl changes", "keelsonctl history"},
	"logs":      {"keelsonctl changes", "keelsonctl history"},
	"audit":     {"keelsonctl changes", "keelsonctl who"},
	"watch":     {"keelsonctl changes --watch"},
	"query":     {"keelsonctl sql"},

	"snapshot backup":   {"keelsonctl snapshot save"},
	"snapshot create":   {"keelsonctl snapshot save"},
	"snapshot delete":   {"keelsonctl snapshot prune"},
	"snapshot rm":       {"keelsonctl snapshot prune"},
	"snapshot check":    {"keelsonctl snapshot verify", "keelsonctl snapshot rehearse"},
	"snapshot info":     {"keelsonctl snapshot status"},
	"snapshot recover":  {"keelsonctl snapshot restore", "keelsonctl recover"},
	"snapshot failover": {"keelsonctl snapshot promote"},
	"migrate rollback":  {"keelsonctl migrate undo"},
	"node status":       {"keelsonctl doctor"},

	"alarm":    {"etcdctl alarm"},
	"compact":  {"etcdctl compaction"},
	"defrag":   {"etcdctl defrag"},
	"del":      {"etcdctl del"},
	"endpoint": {"etcdctl endpoint"},
	"member":   {"etcdctl member"},
	"put":      {"etcdctl put"},
}

// refuseUnknownCommand checks the arguments of a command that has subcommands. Any argument is an unknown subcommand.
func refuseUnknownCommand(parent *cobra.Command, args []string) error {
	err := cobra.NoArgs(parent, args)
	if err == nil {
		return nil
	}
	meant := suggestions(parent, strings.ToLower(args[0]))
	if len(meant) == 0 {
		return err
	}
	reword := rewording(parent.Root())
	question := fmt.Sprintf("Did you mean '%s'?", reword(strings.Join(meant, "' or '")))
	return fmt.Errorf("%w\n%s", err, question)
}

// suggestions returns the whole commands that a word after parent may mean. It tries synonyms, then names that
// begin with the word, and then similar names.
func suggestions(parent *cobra.Command, word string) []string {
	if word == "" { // it is a prefix of every name
		return nil
	}
	typed := strings.TrimSpace(cli.Subcommand(parent) + " " + word)
	if meant := synonyms[typed]; meant != nil {
		return meant
	}
	if meant := similarCommands(parent, word, 0); meant != nil {
		return meant
	}
	return similarCommands(parent, word, min(2, len(word)/2)) // two edits turn any short word into another
}

// similarCommands returns the commands below parent whose names begin with a word, or differ from it by at most some
// edits. It looks among the subcommands' own subcommands only if it finds none nearer.
func similarCommands(parent *cobra.Command, word string, edits int) (paths []string) {
	parent.SuggestionsMinimumDistance = edits
	for _, name := range parent.SuggestionsFor(word) {
		paths = append(paths, parent.CommandPath()+" "+name)
	}
	if paths != nil {
		return paths
	}
	for _, sub := range parent.Commands() {
		paths = append(paths, similarCommands(sub, word, edits)...)
	}
	return paths
}
