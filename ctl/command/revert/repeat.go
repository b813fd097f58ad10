// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package revert

import (
	"slices"

	"github.com/spf13/pflag"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/connect"
	"keelson.io/keelson/ctl/fill"
	"keelson.io/keelson/ctl/kube"
	"keelson.io/keelson/undo"
)

// This file sorts the flags for the commands that are printed. One that no list names is a flag of the source.
var (
	// ownFlags say what one command does.
	ownFlags = []string{
		"since", "to", "until", "by", "namespace", "all-namespaces", "selector", "include", "include-unknown", "force", "prune",
		"apply", "dry-run", "partial", "reveal", "output", "restore-status", "without-status",
		"all", "pause", "without-pause", "swap-disks", "assume-stopped",
	}
	undoFlags = []string{"exclude", "fallback", "other-cluster", "wait"}
)

// commands returns the builder of the printed commands. These find the member's settings again, and with them its
// backups, so they repeat no flag that is from there.
func (c *command) commands() undo.Commands {
	connectionFlags := pflag.NewFlagSet("", pflag.ContinueOnError)
	var connection connect.Connection
	connection.AddFlags(connectionFlags)
	connection.AddEndpoints(connectionFlags)
	b := undo.Commands{Program: c.Program(), IsRelayed: c.IsRelayed(), Applies: c.apply && !c.kube.DryRun()}
	c.flags.VisitAll(func(f *pflag.Flag) {
		words := cli.Repeat(c.flags, func(name string) bool { return name == f.Name })
		isOfFallback := f.Name == "timeline" && c.SourceFlags.Snapshot == ""
		switch {
		case slices.Contains(ownFlags, f.Name), f.Annotations[fill.FromSettings] != nil:
		case kube.IsFlag(f):
			b.ClusterFlags = append(b.ClusterFlags, words...)
		case slices.Contains(undoFlags, f.Name), isOfFallback:
			b.UndoFlags = append(b.UndoFlags, words...)
		case connectionFlags.Lookup(f.Name) != nil, slices.Contains(cli.PodFlags, f.Name), f.Name == "settings":
			b.ConnectionFlags = append(b.ConnectionFlags, words...)
		default:
			b.SourceFlags = append(b.SourceFlags, words...)
		}
	})
	return b
}
