// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"regexp"
	"slices"
	"strings"
)

// This file has what a person does between the incident and the end of the undo.

// removeFinalizers tries the undo while Releases wait for operators that are gone, and does what the command says. It
// returns the dump after that.
func (r *round) removeFinalizers(pre dump) dump {
	for {
		waiting := slices.DeleteFunc(slices.Clone(r.seeds), func(s *seed) bool { return !s.waits })
		if len(waiting) == 0 {
			return pre
		}
		commands := []*command{{verb: r.wide, seeds: r.seeds}}
		for _, s := range waiting {
			switch {
			case s.owner != nil && s.keepsNamespace(pre):
				commands = append(commands, s.ownersCommand())
			case s.owner == nil && s.narrow != none:
				commands = append(commands, &command{verb: s.narrow, seeds: []*seed{s}})
			}
		}
		together(r.t, commands, func(c *command) { c.run(r, "1s") })
		r.try(pre, commands, (*comparison).checkWaiting)
		freed := 0
		for _, s := range waiting {
			if s.followAdvice(commands[0]) {
				s.waits = false
				freed++
			}
		}
		if freed == 0 {
			r.t.Fatalf("nothing says how to remove a finalizer:\n%s", commands[0])
		}
		pre = r.dump()
	}
}

// followAdvice runs the lines of kubectl that a command has printed for the seed. It says whether there were any.
func (s *seed) followAdvice(c *command) (followed bool) {
	for line := range strings.Lines(c.stderr.String()) {
		if !strings.HasPrefix(line, "    kubectl ") || !strings.Contains(line, " -n "+s.name+" ") {
			continue
		}
		if _, out, err := s.paste(line); err != nil {
			s.t.Fatalf("%s: %v\n%s", line, err, out)
		}
		followed = true
	}
	return followed
}

// giveConsent checks the commands that would give access back, and runs them again with the flag that they print.
func (r *round) giveConsent(pre dump, commands []*command) {
	asking := slices.DeleteFunc(slices.Clone(commands), func(c *command) bool { return !c.asks() })
	if len(asking) == 0 {
		return
	}
	r.try(pre, asking, (*comparison).checkQuestion)
	together(r.t, asking, func(c *command) {
		if found := printedConsent.FindStringSubmatch(c.stderr.String()); found != nil {
			c.consent = found[1]
		}
		c.run(r, "15s")
	})
}

var printedConsent = regexp.MustCompile(`(?m)^    keelsonctl .*( --include \S+)$`)

// addPartial makes a command that has stopped do the rest. The person has read the plan, and keeps the Deployment whose
// old Secret is lost, with its new one.
func (c *command) addPartial(r *round) {
	c.flags = " --partial"
	hasUpgrade := slices.ContainsFunc(r.seeds, func(s *seed) bool { return s.roles[s.in(secrets, "login-2")] == declared })
	if r.lacksBackups && hasUpgrade {
		c.excluded = []key{{resource: deployments, name: "api"}, {resource: secrets, name: "login-2"}}
		c.flags += " --exclude deploy/api,secret/login-2"
	}
}

// repair is a hasty attempt to fix the incident by hand.
type repair struct {
	name string
	do   func(s *seed, now dump)
}

var repairs = []repair{
	{"rights for a minute", (*seed).grantRights},
	{"settings from memory", (*seed).guessSettings},
	{"settings from memory, deleted again", func(s *seed, now dump) {
		s.guessSettings(now)
		s.as("kubectl").delete(s.in(configMaps, "settings"))
		if password := s.in(secrets, "password"); now[password] == nil {
			s.as(creator).create(manifest("v1", "Secret", password, "stringData: {value: guessed}"))
			s.as("kubectl").delete(password)
		}
		s.replaced = slices.DeleteFunc(s.replaced, func(k key) bool { return k.resource == configMaps })
	}},
}

// grantRights leaves a deleted binding behind, which nothing may bring back.
func (s *seed) grantRights(dump) {
	made := s.as(creator).create(manifest(rbac, "ClusterRoleBinding", s.global("", "emergency"),
		"roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}, subjects: [{kind: User, name: on-call}]"))
	s.as("kubectl").delete(keyOf(made))
}

// guessSettings writes wrong settings, and makes them and their namespace anew if they are gone.
func (s *seed) guessSettings(now dump) {
	ns := key{namespaces, "", s.name}
	settings := s.in(configMaps, "settings")
	if now[settings] != nil {
		s.as("kubectl-edit").patch(settings, parse("{data: {host: guessed}}"))
		return
	}
	if now[ns] == nil {
		s.as(creator).create(manifest("v1", "Namespace", ns, ""))
		s.replaced = append(s.replaced, ns)
		if s.owner != nil {
			s.bindOwner()
		}
	}
	s.as(creator).create(manifest("v1", "ConfigMap", settings, "data: {host: guessed}"))
	s.replaced = append(s.replaced, settings)
}
