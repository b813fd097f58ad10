// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"keelson.io/keelson/ctl/fill"
	"keelson.io/keelson/ctl/kube"
)

// Needs is what a command declares about itself. From that, package ctl decides whether the command reads the settings
// of this machine's member, which flags the settings fill, and whether the kubectl plugin has the command.
//
// A command that declares nothing takes nothing from the settings, and is not in the plugin.
type Needs struct {
	// Node says that the command stops or starts this machine's member, so it always reads the settings.
	Node Condition
	// DataDir says that the command fails without --data-dir, so it reads the settings if that flag is left out.
	DataDir bool
	// Member says that the command connects to --endpoints, so it reads the settings if no server answers there.
	Member Condition
	// LocalMember says that the Member is always that of this machine, so the command always reads the settings.
	LocalMember bool

	// Location says that the command fails without its argument, which is the member's backup location if it is left
	// out. With OptionalLocation, the command gets that argument only if it reads the settings for another reason.
	Location         Condition
	OptionalLocation bool
	// CheckLocation may refuse to take the argument from the settings.
	CheckLocation func() error
	// Backups has the flags that reach a backup location. A group of commands may declare it for its subcommands.
	Backups Backups
	// LocationFlags are the values of the flags that may name a backup location, as the arguments may.
	LocationFlags []*string

	// FillFlags fills the command's own flags, if settings were read.
	FillFlags func(*fill.Filler) error
	// FillConnection then fills the flags of Env.Connection. For a Member, the default is Connection.FillEndpoints.
	FillConnection func(*fill.Filler) error
	// Compares says that the exit code 1 is a result, so unusable settings must end the command with 2.
	Compares bool

	// OnlyAPI says that the command needs nothing from a member's node, and can connect through the member's Pod. Such
	// a command gets --pod, and the plugin has it.
	OnlyAPI bool
	// OnlyHistory says that such a command reads only versions of objects, so the history service can answer it, too.
	OnlyHistory bool
	// Nothing says that the command needs no member at all, so the plugin has it, too.
	Nothing bool
	// KubeAPIServer has the flags with which the command itself connects to kube-apiserver. --pod uses them, too.
	KubeAPIServer *kube.Flags
	// Namespace is the flag whose default, unless it is empty, the plugin replaces by the namespace of the context.
	Namespace *pflag.Flag
}

// Backups are the flags that reach a backup location.
type Backups interface {
	// Fill fills the flags for the locations that the command uses. It finds the settings if it needs them.
	Fill(f *fill.Filler, locations []string) error
	// CheckIdentity returns an error if the flags can't decrypt the member's backups.
	CheckIdentity(f *fill.Filler) error
}

// Condition says whether a command has a need. It is asked after the command line is parsed. Nil means never.
type Condition func() bool

// Always is the Condition of a need that does not depend on flags.
func Always() bool { return true }

// Holds asks the condition.
func (c Condition) Holds() bool { return c != nil && c() }

// Needs returns the needs of a command, for the code that defines the command to set.
func (a *Env) Needs(cmd *cobra.Command) *Needs {
	if a.needs == nil {
		a.needs = map[*cobra.Command]*Needs{}
	}
	if a.needs[cmd] == nil {
		a.needs[cmd] = &Needs{}
	}
	return a.needs[cmd]
}
