// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"keelson.io/keelson/cmd/keelsonctl/internal/writer"
)

// command is a command line that undoes a choice. The page never runs it.
type command struct {
	Title string `json:"title"`
	Line  string `json:"line"`
	Note  string `json:"note"`
}

// speller writes command lines that read where the page reads.
type speller struct {
	flags    []string // quoted
	snapshot string   // the flag, which only undelete takes
	note     string   // what the flags lack
}

var (
	// unrepeated are the flags that say nothing about the source, and the password.
	unrepeated = []string{"since", "port", "namespace", "all-namespaces", "output", "password"}
	// paths are the flags that name files.
	paths = []string{
		"data-dir", "wal-dir", "snapshot", "encryption-config", "temp-dir", "cacert", "cert", "key", "s3-ca-file", "s3-credentials-file",
	}
)

// newSpeller takes the flags that are set. ui keeps its terminal busy, so the commands run in another shell. Therefore
// they also get the flags that variables have set, and whole paths.
func newSpeller(flags *pflag.FlagSet) speller {
	var s speller
	flags.VisitAll(func(f *pflag.Flag) {
		if !f.Changed || slices.Contains(unrepeated, f.Name) {
			return
		}
		value := f.Value.String()
		if list, ok := f.Value.(pflag.SliceValue); ok {
			value = strings.Join(list.GetSlice(), ",")
		}
		if f.Name == "user" {
			value, _, _ = strings.Cut(value, ":")
			s.note = " It needs your password in ETCDCTL_PASSWORD."
		}
		if slices.Contains(paths, f.Name) && value != "" && !filepath.IsAbs(value) && !strings.Contains(value, "://") {
			if dir, err := os.Getwd(); err == nil {
				value = dir + string(filepath.Separator) + value // Join would resolve ".." without regard to links
			}
		}
		if word := quote("--" + f.Name + "=" + value); f.Name != "snapshot" {
			s.flags = append(s.flags, word)
		} else if value != "" {
			s.snapshot = word
		}
	})
	return s
}

const (
	toPresent = "It undoes everything up to the present, also later writes."
	// maxUndeletes limits the commands for the deletions in a period. The filter of resources leads to the others.
	maxUndeletes = 2
)

// forChange returns the commands that undo one write.
func (s speller) forChange(all *writes, w *write) []command {
	var where []string
	if w.Namespace != "" {
		where = option("-n", w.Namespace)
	}
	if !w.deletes() {
		note := toPresent
		if w.Operation == "create" {
			note = "The object did not exist then. Only --prune deletes it."
		}
		return s.spell(command{Title: "Put this object back to before this write", Note: note}, "revert", w.Object, where, before("--to", w))
	}
	if w.resource == "namespaces" {
		return s.forNamespace(w.name)
	}
	commands := s.spell(command{Title: "Bring this object back", Note: "It undoes the last deletion of the object."}, "undelete", w.Object, where)
	if slices.ContainsFunc(all.all, func(o write) bool {
		return o.Revision >= w.Revision && o.deletes() && o.resource == "namespaces" && o.name == w.Namespace
	}) {
		commands = append(commands, s.forNamespace(w.Namespace)...)
	}
	return commands
}

func (s speller) forNamespace(name string) []command {
	return s.spell(command{Title: "Bring the namespace " + visible(name) + " back, with its objects"}, "undelete", "ns/"+name)
}

// forPeriod returns the commands that undo the listed changes, which are in the order of their revisions.
func (s speller) forPeriod(c *choice, changes []*write) []command {
	commands := []command{}
	// "(deletion)", "(encrypted)" and "(unknown)" stand for a manager, and are none.
	named := c.manager != "" && !slices.Contains([]string{"(deletion)", "(encrypted)", writer.Unknown}, c.manager)
	if len(changes) == 0 || c.period == (span{}) && !named {
		return commands
	}
	first, where := changes[0], []string{"-A"}
	if c.namespace != "" {
		where = option("-n", c.namespace)
	}
	wider := ""
	if c.search != "" || c.operation != "" || c.manager != "" && !named {
		wider = " It also takes changes that your filters hide."
	}
	target := c.resource
	if c.resource == "namespaces" && c.namespace != "" { // -n does not narrow a resource of the whole cluster
		target, where = "ns/"+c.namespace, nil
	}
	if named {
		title := fmt.Sprintf("Undo what %s wrote from revision %d on", visible(c.manager), first.Revision)
		note := "It undoes this manager's writes up to the present, and keeps the edits of others." + wider
		return append(commands, s.spell(command{Title: title, Note: note}, "revert", target, where, option("--by", c.manager), before("--since", first))...)
	}
	title := fmt.Sprintf("Put the objects back to before revision %d", first.Revision)
	commands = append(commands, s.spell(command{Title: title, Note: toPresent + wider}, "revert", target, where, before("--to", first))...)
	return append(commands, s.forDeletions(changes, where)...)
}

// forDeletions returns the commands for the deleted namespaces, or else for the resources with the most deletions.
func (s speller) forDeletions(changes []*write, where []string) (commands []command) {
	namespaces, resources := map[string]int{}, map[string]int{}
	for _, w := range changes {
		if w.deletes() && w.resource == "namespaces" {
			namespaces[w.name]++
		} else if w.deletes() {
			resources[w.resource]++
		}
	}
	for _, name := range mostFirst(namespaces)[:min(len(namespaces), maxUndeletes)] {
		commands = append(commands, s.forNamespace(name)...)
	}
	if len(commands) > 0 {
		return commands
	}
	for _, resource := range mostFirst(resources)[:min(len(resources), maxUndeletes)] {
		c := command{Title: "Bring only the deleted " + visible(resource) + " back", Note: "It takes all deletions up to the present."}
		commands = append(commands, s.spell(c, "undelete", resource, where, before("--since", changes[0]))...)
	}
	return commands
}

// spell gives a command its line. It returns none if no shell can pass an argument. target may be empty.
func (s speller) spell(c command, verb, target string, options ...[]string) []command {
	args := slices.Concat(options...)
	var last []string
	if strings.HasPrefix(target, "-") {
		last = []string{"--", quote(target)}
	} else if target != "" {
		args = slices.Insert(args, 0, target)
	}
	if strings.Contains(target+strings.Join(args, ""), "\x00") {
		return nil
	}
	for i := range args {
		args[i] = quote(args[i])
	}
	switch {
	case s.snapshot == "":
	case verb == "undelete":
		args = append(args, s.snapshot)
		c.Note += " All objects of the snapshot count as deleted."
	default:
		c.Note += " It asks a running member, because a snapshot does not tell what objects are now."
	}
	c.Line = strings.Join(slices.Concat([]string{"keelsonctl", verb}, args, s.flags, last), " ")
	c.Note = strings.TrimSpace("Without --apply it only shows what it would do. " + strings.TrimSpace(c.Note+s.note))
	return []command{c}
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

// plain matches the words that no shell changes. zsh expands an equals sign at the start.
var plain = regexp.MustCompile(`^[\w@%+:,./-][\w@%+=:,./-]*$`)

// quote returns a word as bash and zsh read it, on one line and without a character that acts on a terminal.
func quote(word string) string {
	if plain.MatchString(word) {
		return word
	}
	if printable(word) {
		return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	text := []byte("$'")
	for _, b := range []byte(word) {
		if b < ' ' || b > '~' || strings.IndexByte(`'\!`, b) >= 0 {
			text = fmt.Appendf(text, `\%03o`, b)
		} else {
			text = append(text, b)
		}
	}
	return string(text) + "'"
}
