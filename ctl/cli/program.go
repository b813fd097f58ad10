// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"strings"

	"github.com/spf13/cobra"
)

// PluginCommand is how a user starts keelsonctl as a plugin of kubectl.
const PluginCommand = "kubectl keelson"

// The flags that say where the members' Pods are.
const (
	PodFlag           = "pod"
	PodContextFlag    = "pod-context"
	PodKubeconfigFlag = "pod-kubeconfig"
)

// PodFlags lists those flags.
var PodFlags = []string{PodFlag, PodContextFlag, PodKubeconfigFlag}

// The flags that say where the history service is.
const (
	HistoryServerFlag = "history-server"
	HistoryCAFlag     = "history-ca-file"
)

// Program returns the beginning of a command that is printed for the user to run.
func (a *Env) Program() string {
	if a.IsPlugin {
		return PluginCommand
	}
	return "keelsonctl"
}

// IsRelayed says whether the command connects with a kubeconfig, through the relay or the history service. Such a
// command can't use the member's files.
func (a *Env) IsRelayed() bool { return a.Connection.Relays != nil || a.HistoryService != nil }

// Subcommand returns the name of a command without that of the program, such as "snapshot save".
func Subcommand(cmd *cobra.Command) string {
	return strings.TrimSpace(strings.TrimPrefix(cmd.CommandPath(), cmd.Root().DisplayName()))
}
