// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/kube"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/undo"
)

// command is a command line for a choice. The page never runs it.
type command struct {
	Title string `json:"title"`
	Line  string `json:"line"` // empty in a notice
	Note  string `json:"note"`
	Plan  string `json:"plan"` // the query of api/plan, if the page can show the plan of this command
}

// notice returns a text in the place of a command.
func notice(title, note string) command { return command{Title: title, Note: note} }

// commandBuilder writes command lines that read where the page reads.
type commandBuilder struct {
	undo.Commands
	from     source.Opened // only its description is used
	snapshot string        // the flag, which undo takes only with the WAL of an etcd
	note     string        // what the flags lack
}

// unrepeated are the flags that say nothing about the source, and one that not all commands take.
var unrepeated = []string{"since", "port", "namespace", "all-namespaces", "output", "snapshot"}

// newCommandBuilder takes the flags that are set. ui keeps its terminal busy, so the commands run in another shell.
func newCommandBuilder(env *cli.Env, flags *pflag.FlagSet, from source.Opened) commandBuilder {
	b := commandBuilder{Commands: undo.Commands{Program: env.Program(), IsRelayed: env.IsRelayed()}, from: from}
	isOfKubectl := func(name string) bool { return kube.IsFlag(flags.Lookup(name)) }
	isRepeated := func(name string) bool { return !slices.Contains(unrepeated, name) }
	b.ClusterFlags = cli.Repeat(flags, func(name string) bool { return isRepeated(name) && isOfKubectl(name) })
	b.ConnectionFlags = cli.Repeat(flags, func(name string) bool { return isRepeated(name) && !isOfKubectl(name) })
	if flags.Changed("user") {
		b.note = "Set ETCDCTL_PASSWORD to your password first."
	}
	if from.IsBackup() {
		b.snapshot = cli.FlagWord("snapshot", from.Name)
	}
	if from.Kind == source.EtcdWAL {
		b.UndoFlags = []string{b.snapshot}
	} else if from.HasWALArchive { // the member's history may begin later
		b.UndoFlags = []string{cli.FlagWord("fallback", from.Name)}
	}
	return b
}

const needsMember = "The page reads a backup, which lacks the current state of the objects, so it can't show the plan. " +
	"The command reads a running member, which may group the writes differently. Check the command's plan before you add --apply."

// forUndo returns the command that undoes some incidents.
func (b commandBuilder) forUndo(title string, r planRequest, notes ...string) command {
	c := command{Title: title, Line: b.Again(undo.Scope{Chosen: &undo.Chosen{IDs: r.ids}, Namespace: r.namespace}, nil, nil)}
	if b.from.IsBackup() {
		notes = append(notes, needsMember)
	} else {
		c.Plan = r.query()
	}
	c.Note = strings.TrimSpace(strings.Join(append(notes, b.note), " "))
	return c
}

// forStart returns the command that serves the cluster as it was before a revision, or nil.
func (b commandBuilder) forStart(all *writes, revision int64) *command {
	if b.from.Kind == source.Service || revision <= all.about.Oldest { // serve needs the relay
		return nil
	}
	words := slices.Concat([]string{b.Program, "serve", "--at", fmt.Sprint("rev:", revision-1), b.snapshot}, b.ClusterFlags, b.ConnectionFlags)
	return &command{
		Title: "Look at the cluster as it was before",
		Line:  strings.Join(slices.DeleteFunc(words, func(word string) bool { return word == "" }), " "),
		Note:  cmp.Or(b.note, "It prints a kubeconfig for kubectl and k9s, and changes nothing."),
	}
}
