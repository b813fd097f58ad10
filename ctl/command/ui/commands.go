// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/internal/cmdline"
	"keelson.io/keelson/undo"
)

// command is a command line that undoes a choice. The page never runs it.
type command struct {
	Title string `json:"title"`
	Line  string `json:"line"` // empty in a notice
	Note  string `json:"note"`
}

// commandBuilder writes command lines that read where the page reads.
type commandBuilder struct {
	program     string   // as the user has started it
	flags       []string // quoted
	snapshot    string   // the flag, which only undelete takes
	fallback    []string // the flags that reach the backups, if their location is known
	archiveFlag string   // with which revert reads the page's WAL archive, or its WAL of an etcd
	note        string   // what the flags lack
	cannotServe bool     // the command serve needs the relay
}

// unrepeated are the flags that say nothing about the source, and one that not all commands take.
var unrepeated = []string{"since", "port", "namespace", "all-namespaces", "output", "snapshot"}

// newCommandBuilder takes the flags that are set. backups is cli.Env.Backups, and may be nil.
func newCommandBuilder(program string, flags *pflag.FlagSet, backups func() (string, error)) commandBuilder {
	b := commandBuilder{program: program, flags: repeated(flags)}
	if flags.Changed("user") {
		b.note = "Set ETCDCTL_PASSWORD to your password first."
	}
	snapshot := flags.Lookup("snapshot").Value.String()
	switch {
	case snapshot != "": // it may be of another cluster than this machine's member
		b.snapshot = cli.FlagWord("snapshot", snapshot)
		if location, ok := strings.CutSuffix(snapshot, "/"+archive.LatestName); ok {
			b.fallback = []string{cli.FlagWord("fallback", location)}
		}
	case backups != nil:
		// The page is of use without backups. Its commands then ask for their location.
		if location, err := backups(); err == nil && location != "" {
			filled := slices.DeleteFunc(repeated(flags), func(word string) bool { return slices.Contains(b.flags, word) })
			b.fallback = append([]string{cli.FlagWord("fallback", location)}, filled...)
		}
	}
	return b
}

// repeated returns the flags that are set, quoted. ui keeps its terminal busy, so the commands run in another shell.
func repeated(flags *pflag.FlagSet) []string {
	return cli.Repeat(flags, func(name string) bool { return !slices.Contains(unrepeated, name) })
}

const (
	revert   = "revert"
	undelete = "undelete"

	needsBackups = "To go back further, pass your backup location to revert with --fallback."
	needsMember  = "It reads the current state of the objects from a running member."
	// placeholder stands for the backup location if none is known.
	placeholder = "BACKUP_LOCATION"
)

// draft is a command before its line is built.
type draft struct {
	title    string
	warnings []string // what the command does beyond its title, and what it leaves undone
	hint     string   // gives way to all other notes
	verb     string
	scope    scope
	options  []string
	secrets  []*write // whose earlier content it needs
}

func (d *draft) warn(format string, args ...any) {
	d.warnings = append(d.warnings, fmt.Sprintf(format, args...))
}

// excludeCrowded keeps a command that goes back to a revision away from the resources that have lost those versions. It
// would write nothing otherwise. To restore an object, a command looks for dependents in all resources.
func (d *draft) excludeCrowded(all *writes, revision int64, restores bool) {
	if !restores && !d.scope.IsWide() {
		return
	}
	for _, resource := range all.crowdedAt(revision) {
		d.scope.Exclude = append(d.scope.Exclude, undo.Target{Resource: resource})
		d.warn("It leaves out %s, whose history only begins at revision %d.", visible(resource), all.begins(resource))
	}
}

// notice returns the text that explains why the page offers no command.
func notice(title, format string, args ...any) command {
	return command{Title: title, Note: fmt.Sprintf(format, args...)}
}

// forStart returns the command that serves the cluster as it was before the chosen period, or nil.
func (b commandBuilder) forStart(all *writes, c *choice) *command {
	period := all.within(c)
	if b.cannotServe || len(period) == 0 || period[0].Revision <= all.about.Oldest {
		return nil
	}
	words := slices.Concat([]string{b.program, "serve"}, before("--at", &period[0]), []string{b.snapshot}, b.flags)
	return &command{
		Title: "Look at the cluster as it was before the period",
		Line:  strings.Join(slices.DeleteFunc(words, func(word string) bool { return word == "" }), " "),
		Note:  cmp.Or(b.note, "It prints a kubeconfig for kubectl and k9s, and changes nothing."),
	}
}

// build gives a command its line. It returns none if no shell can pass an argument.
func (b commandBuilder) build(d draft) []command {
	names := d.scope.arguments()
	options := slices.Concat(d.scope.where(), d.options, d.scope.exclusions())
	if strings.Contains(strings.Join(slices.Concat(names, options), ""), "\x00") {
		return nil
	}
	dashed := slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, "-") })
	for _, words := range [][]string{names, options} {
		for i := range words {
			words[i] = cmdline.Quote(words[i])
		}
	}
	switch {
	case b.snapshot == "":
	case b.archiveFlag != "" && d.verb == revert: // the member's history may begin later
		options = append(options, b.archiveFlag)
		d.secrets = nil
		d.hint = needsMember
	case b.archiveFlag != "" && len(d.options) > 0: // with --since, only the deletions in the WAL archive count
		options = append(options, b.snapshot)
		d.secrets = nil
	case d.verb == undelete:
		options = append(options, b.snapshot)
		d.warn("All objects in the snapshot are treated as deleted.")
	default:
		d.hint = needsMember
	}
	fallback, advice := b.forSecrets(d)
	options = slices.Concat(options, fallback, b.flags)
	args := slices.Concat(names, options)
	if dashed {
		args = slices.Concat(options, []string{"--"}, names)
	}
	// A hint would distract from a warning. The command itself reports what it lacks, and what it skips.
	notes := slices.DeleteFunc(append(d.warnings, advice, b.note), func(note string) bool { return note == "" })
	note := cmp.Or(strings.Join(notes, " "), d.hint)
	return []command{{Title: d.title, Line: b.program + " " + d.verb + " " + strings.Join(args, " "), Note: note}}
}

// forSecrets returns the flags with which a command gets the content of Secrets, and what to say about them. A line
// with the placeholder does not run, so it has one only if it would fail without.
func (b commandBuilder) forSecrets(d draft) (flags []string, note string) {
	switch {
	case len(d.secrets) == 0:
	case b.fallback != nil:
		flags = b.fallback
	case slices.ContainsFunc(d.secrets, func(w *write) bool { return !w.HasBefore }):
		flags = []string{"--fallback=" + placeholder}
		note = "It needs Secrets from your backups, so replace " + placeholder + "."
	}
	return flags, note
}

// before returns a flag with the revision before a write.
func before(flag string, w *write) []string { return option(flag, fmt.Sprint("rev:", w.Revision-1)) }

// until returns the flag for the last revision that a command undoes.
func until(revision int64) []string { return option("--until", fmt.Sprint("rev:", revision)) }

// option returns a flag with a value that can't be taken for another flag.
func option(flag, value string) []string {
	if strings.HasPrefix(value, "-") {
		return []string{flag + "=" + value}
	}
	return []string{flag, value}
}
