// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"strings"

	"github.com/spf13/pflag"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/internal/cmdline"
)

// command is a command line that undoes a choice. The page never runs it.
type command struct {
	Title string `json:"title"`
	Line  string `json:"line"`
	Note  string `json:"note"` // one line, or nothing
}

// commandBuilder writes command lines that read where the page reads.
type commandBuilder struct {
	program     string   // as the user has started it
	flags       []string // quoted
	snapshot    string   // the flag, which only undelete takes
	fallback    []string // the flags that reach the backups, if their location is known
	archiveFlag string   // with which revert reads the page's WAL archive, or its WAL of an etcd
	note        string   // what the flags lack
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

	needsMember = "It reads the current state of the objects from a running member."
	// placeholder stands for the backup location if none is known.
	placeholder = "BACKUP_LOCATION"
)

// draft is a command before its line is built.
type draft struct {
	title   string
	warning string // what the command does beyond its title
	hint    string // gives way to all other notes
	verb    string
	scope   scope
	options []string
	secrets []*write // whose earlier content it needs
}

// forChange returns the commands that undo one write. The user has chosen it, so they name any object.
func (b commandBuilder) forChange(all *writes, w *write) []command {
	i := incident{since: all.from(w)}
	d := draft{title: "Bring this object back", verb: undelete, scope: scopeOf(w), hint: "It undoes the last deletion of the object."}
	switch {
	case !w.deletes():
		d.title = "Revert this object to before this write"
		d.verb = revert
		d.options = before("--to", w)
		d.warning = "It also undoes all later writes, up to the present."
		if w.Operation == "create" {
			d.warning = "The object did not exist before this write. Add --prune to delete it."
			return b.build(d)
		}
	case w.resource == namespaces:
		return b.forNamespace(all, w)
	}
	d.secrets = i.secretsOf(d.verb, d.scope)
	commands := b.build(d)
	k := slices.IndexFunc(i.since, func(o write) bool { return o.deletes() && o.resource == namespaces && o.name == w.Namespace })
	if w.deletes() && k >= 0 {
		commands = append(commands, b.forNamespace(all, &i.since[k])...)
	}
	return commands
}

// forNamespace returns the command that undoes the deletion of a namespace.
func (b commandBuilder) forNamespace(all *writes, deletion *write) []command {
	d := draft{title: "Bring the namespace " + visible(deletion.name) + " back, with its objects", verb: undelete, scope: scopeOf(deletion)}
	// Its objects go after it became terminating. If that write is not known, the command takes all that were deleted
	// in it.
	mark := slices.IndexFunc(all.all, func(w write) bool { return w.terminating && w.Object == deletion.Object })
	d.secrets = incident{since: all.all[max(mark, 0):]}.secretsOf(undelete, d.scope)
	return b.build(d)
}

// forPeriod returns the commands that undo the listed changes, which are in the order of their revisions.
func (b commandBuilder) forPeriod(all *writes, c *choice, listed []*write) []command {
	commands := []command{}
	if c.period == (span{}) && !c.hasManager() {
		return commands
	}
	wanted := slices.DeleteFunc(slices.Clone(listed), func(w *write) bool { return !c.wants(w) })
	if len(wanted) == 0 {
		return commands
	}
	i := incident{listed: listed, wanted: wanted, since: all.from(listed[0]), filtered: c.resource != ""}
	if period := all.within(c); len(period) > 0 {
		i.until = period[len(period)-1].Revision
		i.since = i.since[:sort.Search(len(i.since), func(k int) bool { return i.since[k].Revision > i.until })]
	}
	for _, d := range i.drafts(c) {
		pseudoManager := c.manager != "" && !c.hasManager()
		hides := c.search != "" || c.operation != "" || pseudoManager || slices.ContainsFunc(wanted, c.hides)
		if hides && !d.scope.namesObjects() {
			d.warning = "It also undoes changes that your filters hide."
		}
		if slices.ContainsFunc(listed, func(w *write) bool { return !c.wants(w) && c.spares(w) && !w.ByController }) {
			d.hint = "It skips Nodes and programs' own objects. To include them, filter by resource."
		}
		commands = append(commands, b.build(d)...)
	}
	return commands
}

// drafts returns the narrowest command that covers an incident, and one for its deletions if they are only a part.
func (i incident) drafts(c *choice) []draft {
	first := i.listed[0]
	if c.hasManager() {
		d := draft{verb: revert, scope: i.narrowest(revert), options: append(option("--by", c.manager), i.period("--since")...)}
		d.title = fmt.Sprintf("Undo what %s wrote to %s from revision %d on", visible(c.manager), d.scope, first.Revision)
		d.hint = "It keeps the edits of other managers."
		return []draft{d}
	}
	deleted := i
	deleted.wanted = slices.DeleteFunc(slices.Clone(i.wanted), func(w *write) bool { return !w.removes() })
	hasOnlyDeletions := len(deleted.wanted) == len(i.wanted)
	deleted.wanted = i.withoutCreated(deleted.wanted)
	switch {
	case len(deleted.wanted) == 0:
		return []draft{i.revertDraft()}
	case hasOnlyDeletions:
		return []draft{deleted.undeleteDraft()}
	}
	whole := i.revertDraft()
	part := deleted.undeleteDraft()
	part.title = "Only the deletions: " + part.title
	if whole.scope.isEverything() { // people take the first command
		return []draft{part, whole}
	}
	return []draft{whole, part}
}

func (i incident) revertDraft() draft {
	d := draft{verb: revert, scope: i.narrowest(revert), options: i.period("--to")}
	d.hint = "It skips objects that changed again after the period."
	d.title = fmt.Sprintf("Revert %s to before revision %d", d.scope, i.listed[0].Revision)
	if slices.ContainsFunc(i.wanted, func(w *write) bool { return w.Operation == "create" }) {
		d.hint = "Add --prune to delete the objects that were created since then."
	}
	d.secrets = i.secretsOf(revert, d.scope)
	return d
}

func (i incident) undeleteDraft() draft {
	d := draft{verb: undelete, scope: i.narrowest(undelete), options: i.period("--since")}
	d.title = fmt.Sprintf("Bring %s back", d.scope)
	d.hint = "A namespace, a CRD or an owner is restored with its objects."
	d.secrets = i.secretsOf(undelete, d.scope)
	return d
}

// period returns the flags for the beginning and the end of an incident.
func (i incident) period(flag string) []string {
	options := before(flag, i.listed[0])
	if i.until != 0 {
		options = append(options, "--until", fmt.Sprint("rev:", i.until))
	}
	return options
}

// forStart returns the command that serves the cluster as it was before the chosen period, or nil.
func (b commandBuilder) forStart(all *writes, c *choice) *command {
	period := all.within(c)
	if len(period) == 0 {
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
	options := slices.Concat(d.scope.where(d.verb), d.options)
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
		d.warning = "All objects in the snapshot are treated as deleted."
	default:
		d.hint = needsMember
	}
	fallback, advice := b.forSecrets(d)
	options = slices.Concat(options, fallback, b.flags)
	args := slices.Concat(names, options)
	if dashed {
		args = slices.Concat(options, []string{"--"}, names)
	}
	// Only the note that matters most is shown. The command itself reports what it lacks, and what it skips.
	note := cmp.Or(d.warning, advice, b.note, d.hint)
	return []command{{Title: d.title, Line: b.program + " " + d.verb + " " + strings.Join(args, " "), Note: note}}
}

// forSecrets returns the flags with which a command gets the content of Secrets, and what to say about them. A line
// with the placeholder does not run, so it has one only if it would fail without.
func (b commandBuilder) forSecrets(d draft) (flags []string, note string) {
	switch {
	case len(d.secrets) == 0:
	case b.fallback != nil:
		flags = b.fallback
	case slices.ContainsFunc(d.secrets, func(w *write) bool { return !w.kept }):
		flags = []string{"--fallback=" + placeholder}
		note = "It needs Secrets from your backups, so replace " + placeholder + "."
	}
	return flags, note
}

// before returns a flag with the revision before a write.
func before(flag string, w *write) []string { return option(flag, fmt.Sprint("rev:", w.Revision-1)) }

// option returns a flag with a value that can't be taken for another flag.
func option(flag, value string) []string {
	if strings.HasPrefix(value, "-") {
		return []string{flag + "=" + value}
	}
	return []string{flag, value}
}
