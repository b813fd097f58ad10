// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"bytes"
	"context"
	"encoding/json"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"keelson.io/keelson/test/harness"
)

// This file runs the commands that an undo prints.

// paste runs a line in a new shell, which knows neither the store nor the cluster.
func (r *round) paste(line string) (stdout, stderr []byte, err error) {
	ctx, cancel := context.WithTimeout(r.t.Context(), stepTimeout)
	defer cancel()
	var errs bytes.Buffer
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", line)
	cmd.Dir = r.t.TempDir()
	cmd.Env = append(harness.CleanEnviron(), "HOME="+r.plane.dir, "TMPDIR="+r.plane.dir, "KUBECONFIG=",
		"PATH="+filepath.Dir(r.plane.tool)+":"+filepath.Dir(r.plane.kubectl))
	cmd.Stderr = &errs
	stdout, err = cmd.Output()
	return stdout, errs.Bytes(), err
}

// printedCommand finds a command in quotes, on a line of its own, or after "first save". It has at least one flag.
var printedCommand = regexp.MustCompile(`"((?:keelsonctl|kubectl) [^"]* -[^"]*)"|(?:^    |by running: |; )((?:keelsonctl|kubectl) (?:[^;#:]|:\S)*)`)

// tryAdvice runs each command that c has printed. Those that write become dry runs, so the next check of the dumps
// also shows that the others have changed nothing.
func (c *command) tryAdvice(r *round) {
	said := commandForAdministrator.ReplaceAllString(c.stderr.String(), "") // cureLacks runs that one
	for text := range strings.Lines(said) {
		var named []string
		if _, list, isHint := strings.Cut(text, "and are not restored: "); isHint {
			list, _, _ = strings.Cut(list, ". To preview")
			list, _, _ = strings.Cut(list, " and ")
			for name := range strings.SplitSeq(list, ", ") {
				named = append(named, name+" -n "+c.seeds[0].name)
			}
		}
		c.tryCommandsIn(r, text, named, "created")
	}
	for _, row := range c.rows {
		c.tryCommandsIn(r, row.Reason, []string{row.where()}, "reverted")
	}
}

func (r row) where() string { return strings.TrimSuffix(r.Object+" -n "+r.Namespace, " -n ") }

// tryCommandsIn wants the plan of each undo in a text to have a result for the objects that the text names.
func (c *command) tryCommandsIn(r *round, text string, named []string, result string) {
	for _, found := range printedCommand.FindAllStringSubmatch(text, -1) {
		line := strings.TrimSpace(found[1] + found[2])
		words := strings.Fields(line)
		r.count("advice: " + words[0] + " " + words[1])
		if words[1] == "undelete" || words[1] == "revert" {
			c.tryUndo(r, line, named, result)
			continue
		}
		if words[0] == "kubectl" {
			line += " --dry-run=server"
		}
		if _, errs, err := r.paste(line); err != nil {
			r.t.Errorf("%s: %v\n%s\nIt is from %s", line, err, errs, c)
		}
	}
}

func (c *command) tryUndo(r *round, line string, named []string, result string) {
	if strings.Contains(line, " --output=json") { // it is the typed command with an answer: see giveConsent
		return
	}
	isPreview := strings.Contains(line, " --until ") && strings.Contains(line, " --dry-run")
	isForHeldPVCs := strings.HasPrefix(line, "keelsonctl undelete pvc/")
	keepsExclusions := len(c.excluded) == 0 || strings.Contains(line, " --exclude=")
	if (!isPreview && !isForHeldPVCs) || !keepsExclusions {
		r.t.Errorf("%s may undo more than %s", line, c)
	}
	// An obstacle gives the exit code 1.
	out, errs, _ := r.paste(strings.Replace(line, " --apply", " --dry-run", 1) + " --wait 1s -o json")
	var plan []row
	if err := json.Unmarshal(out, &plan); err != nil || len(plan) == 0 {
		r.t.Errorf("%s shows no plan: %v\n%s", line, err, errs)
	}
	for _, name := range named {
		// The command of another seed may have brought it back meanwhile.
		isCovered := func(p row) bool {
			isForAdministrator := c.owner != nil && strings.HasPrefix(p.Reason, "it needs an administrator")
			return p.where() == name && (isForAdministrator || slices.Contains([]string{result, "existed", "failed"}, p.Result))
		}
		if !slices.ContainsFunc(plan, isCovered) {
			r.t.Errorf("%s is not %s by %s:\n%s%v", name, result, line, errs, plan)
		}
	}
}
