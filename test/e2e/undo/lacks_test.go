// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// This file knows when an owner's undo has to stop, and what the owner does then.

const ownerIsExact = "owner: an undo is exact"

// lack is something that an undo needs, and that the owner does not have.
type lack struct {
	cause string
	// word must be in the command's output.
	word string
}

// keepsNamespace says whether a dump has the namespace of before the incident. Otherwise, its past is not the owner's.
func (s *seed) keepsNamespace(d dump) bool {
	k := key{namespaces, "", s.name}
	return d.existing(k) != nil && d[k].GetUID() == s.beforeIncident[k].GetUID()
}

// needsWrite says whether the rules want a command to write an object.
func (t *comparison) needsWrite(c *command, k key) bool {
	if k.seed() != c.seeds[0].name || !t.covers(c, k) {
		return false
	}
	wanted := t.wanted(c.seeds[0], c.verb, k)
	isDone := func(w map[string]any) bool { return difference(t.comparable(k, t.pre[k]), w) == "" }
	return wanted != nil && !slices.ContainsFunc(wanted, isDone)
}

// lacksOf returns all reasons for which an owner's command must write nothing.
func (t *comparison) lacksOf(c *command) (all []lack) {
	s := c.seeds[0]
	switch {
	case t.pre[key{namespaces, "", s.name}] == nil:
		return []lack{{"the namespace was deleted", "keelson-past"}}
	case !s.keepsNamespace(t.pre):
		return []lack{{"the namespace was created anew", "keelson-past-cluster"}}
	case slices.ContainsFunc(c.named, func(k key) bool { return !s.isOpen(k) }):
		return []lack{{"a closed type is named", "keelson-past-secrets"}}
	}
	for _, k := range t.keys() {
		if !t.needsWrite(c, k) {
			continue
		}
		name := k.resource + "/" + k.name
		switch {
		case slices.Contains([]string{namespaces, quotas, limitRanges}, k.resource):
			all = append(all, lack{"the owner may not write " + k.resource, name})
		case k == s.in(roleBindings, "cluster-admin"):
			all = append(all, lack{"a binding grants more than the owner has", name})
		case k.resource == pvcs && t.pre[k] == nil && !t.hasLostDisk(k):
			all = append(all, lack{"a retained PV must be bound", name})
		case k.resource == s.widgets && t.pre[key{crds, "", s.widgets}] == nil:
			all = append(all, lack{"a CRD was deleted", s.widgets})
		case k == s.in(statefulSets, "db") && t.pre[k] == nil && s.canary:
			all = append(all, lack{"the owner may not write " + revisions, revisions})
		case k == s.in(secrets, "orders-login") && !s.owner.hasCustomResources:
			all = append(all, lack{"a hidden object owned a restored one", name})
		}
		all = append(all, t.hiddenDependents(s, k)...)
	}
	return append(all, t.closedSecrets(c)...)
}

// closedSecrets returns a lack for each Secret that the command needs, if that is gone or new and its past is closed.
func (t *comparison) closedSecrets(c *command) (all []lack) {
	s := c.seeds[0]
	if s.owner.hasOldSecrets {
		return nil
	}
	for _, k := range t.keys() {
		if k.namespace != s.name || !t.covers(c, k) {
			continue
		}
		after := t.pre[k]
		writes := t.needsWrite(c, k)
		if writes {
			after = t.before[k]
		} else if c.verb == revertByInNamespace || c.verb == undeleteNamed {
			continue
		}
		needed := requiredBy(k, after)
		if writes && after != nil && after.GetAnnotations()["meta.helm.sh/release-name"] != "" {
			needed = append(needed, s.record())
		}
		for _, secret := range needed {
			isOld := t.pre[secret] != nil && t.before[secret] != nil && t.pre[secret].GetUID() == t.before[secret].GetUID()
			if secret.resource == secrets && !isOld {
				all = append(all, lack{"a Secret is gone or new, and its past is closed", strings.TrimSuffix(secret.name, ".v1")})
			}
		}
	}
	return all
}

// hiddenDependents returns a lack for each closed object that was deleted with an object, or would be pruned with it.
func (t *comparison) hiddenDependents(s *seed, k key) (all []lack) {
	d, cause := t.beforeIncident, "a restored object owned a hidden one"
	switch {
	case t.pre[k] == nil:
	case t.before[k] == nil:
		d, cause = t.pre, "a pruned object owns a hidden one"
	default:
		return nil
	}
	for dependent, o := range d {
		if owns(d[k], o) && !s.isOpen(dependent) {
			all = append(all, lack{cause, dependent.resource})
		}
	}
	return all
}

var (
	commandForAdministrator = regexp.MustCompile(`Ask an administrator .*\n    keelsonctl (.*)`)
	typesToExclude          = regexp.MustCompile(`without that type, pass --exclude (\S+)`)
)

// cureLacks checks the owners' commands that have to stop, and follows their advice. The rules then apply to all.
func (r *round) cureLacks(pre dump, commands []*command) {
	known := &comparison{round: r, pre: pre}
	lacks := map[*command][]lack{}
	var lacking []*command
	for _, c := range commands {
		if c.owner == nil {
			continue
		}
		lacks[c] = known.lacksOf(c)
		if len(lacks[c]) > 0 {
			lacking = append(lacking, c)
		} else {
			known.checkOrdinary(c)
		}
	}
	if len(lacking) == 0 {
		return
	}
	r.try(pre, lacking, func(t *comparison) { t.checkOwnersStop(lacks) })
	together(r.t, lacking, func(c *command) {
		r.count("owner: after a stop, " + c.takeAdvice())
		c.run(r, "15s")
	})
}

// takeAdvice changes an owner's command that has stopped, and says how.
func (c *command) takeAdvice() string {
	closed := typesToExclude.FindStringSubmatch(c.stderr.String())
	if closed != nil && !c.seeds[0].oneIn(3) {
		c.cure = " --exclude " + closed[1]
		for resource := range strings.SplitSeq(closed[1], ",") {
			c.excluded = append(c.excluded, key{resource: resource})
		}
		return "the owner passes --exclude"
	}
	c.owner = nil
	printed := commandForAdministrator.FindStringSubmatch(c.stderr.String())
	if printed == nil {
		return "the administrator runs the owner's command"
	}
	c.printed = strings.Replace(printed[1], " --dry-run", " --apply", 1) + " -o json"
	return "the administrator runs the printed command"
}

// checkOrdinary wants an owner who lacks nothing to get as far as an administrator would.
func (t *comparison) checkOrdinary(c *command) {
	writes := slices.ContainsFunc(t.keys(), func(k key) bool { return t.needsWrite(c, k) })
	switch {
	case commandForAdministrator.Match(c.stderr.Bytes()):
		t.t.Errorf("the owner lacks nothing, but is sent to an administrator by %s", c)
	case c.asks():
		t.count("owner: an undo asks for consent, as an administrator's does")
	case c.code != 0:
		t.count("owner: an undo meets an obstacle, as an administrator's does")
	case writes:
		t.count(ownerIsExact)
	default:
		t.count("owner: an undo has nothing to do")
	}
}

// checkOwnersStop wants the exit code 1, no write, and an output that names all that is lacking.
func (t *comparison) checkOwnersStop(lacks map[*command][]lack) {
	for _, c := range t.commands {
		var causes []string
		for _, l := range lacks[c] {
			causes = append(causes, "owner: an undo stops, because "+l.cause)
			if c.code != 1 || !c.says(l.word) {
				t.violations = append(t.violations, fmt.Sprintf("%s has to stop and to name %s, because %s", c.line, l.word, l.cause))
			}
		}
		slices.Sort(causes)
		t.events = append(t.events, "owner: an undo stops")
		t.events = append(t.events, slices.Compact(causes)...)
	}
	for _, k := range t.keys() {
		if _, c := t.commandFor(k); c != nil && change(t.post[k], t.pre[k]) != "" {
			t.addViolation(k, "the owner's command has to stop, but %s", change(t.post[k], t.pre[k]))
		}
	}
	t.checkWorking()
}
