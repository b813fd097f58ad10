// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"keelson.io/keelson/test/harness"
)

// verb is a command line. Its words in capitals are filled in.
type verb string

const (
	none verb = ""

	revertAll     verb = "revert -A --to MOMENT"
	pruneAll      verb = "revert -A --to MOMENT --prune"
	undeleteSince verb = "undelete -A --since MOMENT"

	revertNamespace        verb = "revert -n NAME --to MOMENT"
	pruneNamespace         verb = "revert -n NAME --to MOMENT --prune"
	revertBy               verb = "revert -A --by MANAGER --since MOMENT"
	undeleteNamespace      verb = "undelete ns/NAME"
	undeleteNamespaceSince verb = "undelete ns/NAME --since MOMENT"
	undeleteNamed          verb = "undelete OBJECTS -n NAME"
	revertNamed            verb = "revert OBJECTS -n NAME --to MOMENT"

	// Only owners run these.
	undeleteInNamespace verb = "undelete -n NAME --since MOMENT"
	revertByInNamespace verb = "revert -n NAME --by MANAGER --since MOMENT"
)

// The modes of a command, other than --apply.
const (
	preview = "--dry-run=none"
	dryRun  = "--dry-run"
)

var wideVerbs = []verb{revertAll, pruneAll, undeleteSince}

func (v verb) undeletes() bool { return strings.HasPrefix(string(v), "undelete") }
func (v verb) prunes() bool    { return strings.HasSuffix(string(v), "--prune") }

// command is one undo.
type command struct {
	verb verb
	// seeds are those that it is meant for: all of the round, or one.
	seeds []*seed
	// owner runs the command, or the administrator if it is nil.
	owner *owner
	// named are its OBJECTS.
	named []key
	// printed is the command for the administrator that an owner was given. It replaces the verb's words.
	printed string
	// flags are added after a stop. excluded are the objects that they take out, in any namespace.
	flags    string
	excluded []key
	// cure has the flags that are added because the history has lost a resource, or a type is closed to the owner.
	cure string
	// consent has the flag by which the person has agreed to give access back.
	consent string
	// mode replaces --apply if it is set. foreseen has the runs of this command in the other modes.
	mode     string
	foreseen map[string]*command

	line           string
	code           int
	rows           []row
	stdout, stderr bytes.Buffer
}

// row is an object in keelsonctl's report.
type row struct{ Object, Namespace, Result, Reason, Question string }

func (r row) key() key {
	resource, name, _ := strings.Cut(r.Object, "/")
	return key{resource, r.Namespace, name}
}

// explains says whether the report has a row with a reason for an object.
func (c *command) explains(k key) bool {
	return slices.ContainsFunc(c.rows, func(r row) bool { return r.key() == k && r.Reason != "" })
}

// excludes says whether the person has taken an object or its type out.
func (c *command) excludes(k key) bool {
	return slices.Contains(c.excluded, key{resource: k.resource, name: k.name}) || slices.Contains(c.excluded, key{resource: k.resource})
}

// says tells whether a message or a reason in the report contains a text.
func (c *command) says(text string) bool {
	isReason := slices.ContainsFunc(c.rows, func(r row) bool { return strings.Contains(r.Reason, text) })
	return isReason || strings.Contains(c.stderr.String(), text)
}

// hasStopped says whether the command has left steps out because of others.
func (c *command) hasStopped() bool {
	return slices.ContainsFunc(c.rows, func(r row) bool { return strings.HasSuffix(r.Reason, "the plan has stopped") })
}

// asks says whether the command wants the person's consent.
func (c *command) asks() bool {
	return slices.ContainsFunc(c.rows, func(r row) bool { return r.Question != "" })
}

// wroteNothing says whether the command says so.
func (c *command) wroteNothing() bool {
	return strings.Contains(c.stderr.String(), "nothing is written")
}

// run runs the command as a person would, who does not wait long for a deletion that a Pod holds up.
func (c *command) run(r *round, wait string) {
	r.t.Helper()
	var objects []string
	for _, k := range c.named {
		objects = append(objects, k.resource+"/"+k.name)
	}
	words := strings.NewReplacer("MOMENT", fmt.Sprint("rev:", r.pointInTime), "NAME", c.seeds[0].name, "MANAGER", c.seeds[0].badManager(),
		"OBJECTS", strings.Join(objects, " "))
	c.line = cmp.Or(c.printed, words.Replace(string(c.verb))+" "+cmp.Or(c.mode, "--apply")+" -o json") + c.cure + c.consent + c.flags
	if slices.ContainsFunc(c.seeds, func(s *seed) bool { return s.held || s.waits }) {
		c.line += " --wait " + wait
	}
	args := append(strings.Fields(c.line), c.connectionFlags(r.plane)...)
	if r.hasCompacted && r.dropsSecrets && !r.lacksBackups {
		args = append(args, "--fallback", r.plane.backups)
	}
	if r.hasCompacted && *onEtcd {
		args = append(args, "--snapshot", r.plane.backups+"/latest", "--etcd-wal", r.plane.cluster.Store().Members()[0].DataDir())
	}
	ctx, cancel := context.WithTimeout(r.t.Context(), stepTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, r.plane.tool, args...)
	c.rows = nil
	c.stdout.Reset()
	c.stderr.Reset()
	cmd.Env = append(harness.CleanEnviron(), "HOME="+r.plane.dir, "TMPDIR="+r.plane.dir)
	cmd.Stdout = &c.stdout
	cmd.Stderr = &c.stderr
	if err := cmd.Run(); cmd.ProcessState == nil {
		must(r.t, err)
	}
	c.code = cmd.ProcessState.ExitCode()
	if c.mode != "" {
		return
	}
	if c.stdout.Len() > 0 {
		if err := json.Unmarshal(c.stdout.Bytes(), &c.rows); err != nil {
			r.t.Errorf("keelsonctl %s prints no report: %v\n%s", c.line, err, &c.stdout)
		}
	}
	c.tryAdvice(r)
}

func (c *command) connectionFlags(p *plane) []string {
	admin := []string{"--kubeconfig", p.cluster.Kubeconfig()}
	switch {
	case c.owner != nil:
		return append([]string{"--kubeconfig", c.owner.kubeconfig}, p.serviceFlags...)
	case c.printed != "": // it names the service
		return admin
	}
	return append(admin, "--endpoints", p.cluster.Store().ClientURLs()[0])
}

func (c *command) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "keelsonctl %s: exit code %d\n%s", c.line, c.code, &c.stderr)
	for _, r := range c.rows {
		fmt.Fprintf(&b, "  %s: %s: %s\n", r.key(), r.Result, r.Reason)
	}
	return b.String()
}
