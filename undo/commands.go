// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"keelson.io/keelson/internal/cmdline"
)

// Commands builds each command that an undo prints for a person to run. It has the flags of the typed one, so that it
// reads the same store, writes to the same cluster, and leaves out the same objects. All words are quoted, and none has
// a password.
type Commands struct {
	// Program begins each command. It is "keelsonctl" if empty.
	Program string
	// IsRelayed says that the member is reached through kube-apiserver, so that every command needs the ClusterFlags.
	IsRelayed bool
	// ConnectionFlags reach the member. SourceFlags are the others that say where objects are read.
	ConnectionFlags, SourceFlags []string
	// ClusterFlags are those of kubectl.
	ClusterFlags []string
	// UndoFlags are what only undelete and revert keep, such as --fallback and --exclude.
	UndoFlags []string
	// Applies says that the typed command writes.
	Applies bool
}

// command returns the beginning of a command, such as "kubectl keelson get".
func (c *Commands) command(name string) string { return cmp.Or(c.Program, "keelsonctl") + " " + name }

// reachFlags returns the flags with which a command that writes nothing reaches the member.
func (c *Commands) reachFlags() []string {
	if c.IsRelayed {
		return slices.Concat(c.ClusterFlags, c.ConnectionFlags)
	}
	return c.ConnectionFlags
}

func line(words ...[]string) string { return strings.Join(slices.Concat(words...), " ") }

func revisionFlag(name string, revision int64) string {
	return fmt.Sprintf("--%s rev:%d", name, max(revision, 1))
}

// Kubectl returns a command of kubectl. The caller quotes its words.
func (c *Commands) Kubectl(format string, args ...any) string {
	return line([]string{"kubectl", fmt.Sprintf(format, args...)}, c.ClusterFlags)
}

// Retain returns the command that saves the disks of some PVs from their reclaim policy.
func (c *Commands) Retain(volumes ...string) string {
	words := make([]string, len(volumes))
	for i, name := range volumes {
		words[i] = cmdline.Quote(name)
	}
	return c.Kubectl(`patch pv %s -p '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'`, line(words))
}

// Save returns the command that saves a snapshot of the member.
func (c *Commands) Save(location string) string {
	return line([]string{c.command("snapshot save"), cmdline.Quote(location)}, c.reachFlags())
}

// Get returns the command that shows objects as they were at a revision.
func (c *Commands) Get(objects, namespace string, revision int64) string {
	words := []string{c.command("get"), cmdline.Quote(objects), namespaceFlag(namespace), revisionFlag("at", revision)}
	return line(words, c.SourceFlags, c.reachFlags())
}

// List returns the command that lists the incidents of a namespace, or of all.
func (c *Commands) List(namespace string) string {
	return line([]string{c.command("undo"), namespaceFlag(namespace)}, c.SourceFlags, c.reachFlags())
}

// Preview returns an undo that is wider than the typed one. It has an end, because somebody may since have deleted or
// changed objects on purpose, and it only shows its plan. A caller that passes a scope for other objects leaves out the
// user's consent to access and the choice about a status, because those were given for the typed objects.
// With a since of 0, each object comes back from its last deletion.
func (c *Commands) Preview(s Scope, since, until int64) string {
	s.Chosen = nil
	if since == 0 && !s.IsWide() && !s.Reverts {
		return c.undo(s, "--dry-run", revisionFlag("until", until))
	}
	return c.undo(s, "--dry-run", s.pointFlag(since), revisionFlag("until", until))
}

// FromSnapshot returns the preview of an undo without --etcd-wal. It has no end, because nothing tells the revisions
// of the writes after the snapshot. typed has the words that have selected the objects.
func (c *Commands) FromSnapshot(typed []string) string {
	isWAL := func(word string) bool { return strings.HasPrefix(strings.TrimLeft(word, "$'"), "--etcd-wal=") }
	return line(typed, c.UndoFlags, c.ClusterFlags, slices.DeleteFunc(slices.Clone(c.SourceFlags), isWAL), c.ConnectionFlags)
}

// Again returns the typed command, with its flags for the period and the mode.
func (c *Commands) Again(s Scope, period, mode []string) string {
	return c.undo(s, line(mode), period...)
}

// TargetsFlag returns a flag with a list of objects or types, or nothing for an empty list.
func TargetsFlag(name string, targets []Target) []string {
	var values []string
	for _, t := range targets {
		if !slices.Contains(values, t.String()) {
			values = append(values, t.String())
		}
	}
	if len(values) == 0 {
		return nil
	}
	return []string{"--" + name, cmdline.Quote(strings.Join(values, ","))}
}

// Command returns the name of the command for a scope.
func (s *Scope) Command() string {
	switch {
	case s.Chosen != nil:
		return "undo"
	case s.Reverts:
		return "revert"
	}
	return "undelete"
}

// undo returns the command for a scope.
func (c *Commands) undo(s Scope, mode string, period ...string) string {
	return line([]string{c.command(s.Command())}, s.words(period), strings.Fields(mode), c.UndoFlags, c.ClusterFlags, c.SourceFlags, c.ConnectionFlags)
}

// words returns the arguments of a scope, without its exclusions.
func (s *Scope) words(period []string) (words []string) {
	var types []string
	for _, t := range s.Targets {
		if t.Name == "" {
			types = append(types, t.Resource)
		} else {
			words = append(words, cmdline.Quote(t.String()))
		}
	}
	addIf := func(isSet bool, more ...string) {
		if isSet {
			words = append(words, more...)
		}
	}
	addIf(len(types) > 0, cmdline.Quote(strings.Join(types, ",")))
	if s.Chosen != nil {
		period = strings.Fields(strings.Trim(fmt.Sprint(s.Chosen.IDs), "[]"))
	}
	words = append(words, period...)
	words = append(words, namespaceFlag(s.Namespace))
	if s.Labels != nil {
		words = append(words, "-l", cmdline.Quote(s.Labels.String()))
	}
	for _, t := range s.Include {
		words = append(words, "--include", cmdline.Quote(t.String()))
	}
	words = append(words, TargetsFlag("restore-status", s.RestoreStatus)...)
	words = append(words, TargetsFlag("without-status", s.WithoutStatus)...)
	addIf(s.Manager != "", "--by", cmdline.Quote(s.Manager))
	addIf(s.Unknown, "--include-unknown")
	addIf(s.Prunes && s.Chosen == nil, "--prune")
	addIf(s.Chosen != nil, s.consents()...)
	addIf(s.Force, "--force")
	return words
}

// consents returns the flags that answer the questions of an incident.
func (s *Scope) consents() (flags []string) {
	given := map[string]bool{"--pause": s.Pauses, "--without-pause": s.WithoutPause, "--swap-disks": s.SwapsDisks, "--assume-stopped": s.AssumesStopped}
	for _, flag := range slices.Sorted(maps.Keys(given)) {
		if given[flag] {
			flags = append(flags, flag)
		}
	}
	return flags
}

func (s *Scope) pointFlag(revision int64) string {
	if s.Reverts && s.Manager == "" {
		return revisionFlag("to", revision)
	}
	return revisionFlag("since", revision)
}

// namespaceFlag leaves nothing to the kubeconfig's context, whose namespace only some commands take.
func namespaceFlag(namespace string) string {
	if namespace == "" {
		return "-A"
	}
	return "-n " + cmdline.Quote(namespace)
}
