// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/internal/cmdline"
	"keelson.io/keelson/undo/fields"
)

// This file has the commands with which a person pauses and resumes the deployers of a plan.

// argument returns the deployer as kubectl takes it.
func (p *Pause) argument() string {
	return cmdline.Quote(p.Name()) + " -n " + cmdline.Quote(cmp.Or(p.Object.Namespace, "argocd"))
}

func (c *Commands) patch(p *Pause, patch map[string]any) string {
	text, _ := json.Marshal(patch) // it has only maps, strings and booleans
	return c.Kubectl("patch %s --type=merge --field-manager=%s -p %s", p.argument(), Pauser, cmdline.Quote(string(text)))
}

// StepsToPause returns the commands with which somebody else can pause the deployers.
func (p *Plan) StepsToPause() (lines []string) {
	for _, pause := range p.Unpaused() {
		patch := map[string]any{"spec": map[string]any{"suspend": true}}
		if pause.Now != nil {
			patch = Pausing(pause.Now)
		} else if pause.Is(Applications) {
			patch = automation(false)
		}
		lines = append(lines, p.planner.Commands.patch(pause, patch))
	}
	return lines
}

// StepsToResume returns the commands that end the pause of an undo, once Git is fixed. The fix is fetched first, and
// each deployer is resumed after the one above it has passed the fix on. Otherwise it would repeat the mistake.
func (p *Plan) StepsToResume() (lines []string) {
	c := &p.planner.Commands
	paused := slices.DeleteFunc(slices.Clone(p.Pauses), func(pause *Pause) bool { return !pause.IsPaused() || len(pause.pausedFields()) == 0 })
	for _, pause := range paused {
		if fetch := c.fetch(pause); !slices.Contains(lines, fetch) {
			lines = append(lines, fetch)
		}
	}
	for _, pause := range paused {
		if pause.pausedFields()["f:metadata"] != nil {
			lines = append(lines, c.Kubectl("annotate %s %s-", pause.argument(), skipAnnotation))
		}
	}
	for _, pause := range paused {
		patch := map[string]any{"spec": map[string]any{"suspend": nil}}
		condition := "condition=Ready"
		if pause.Is(Applications) {
			patch = automation(nil)
			condition = "jsonpath={.status.sync.status}=Synced"
		} else if pause.awaitsPaused(paused) {
			condition = "condition=Healthy=Unknown" // it has applied the fix, and checks the health
		}
		if namespace, chart, has := strings.Cut(Text(pause.Now, "status", "helmChart"), "/"); has {
			lines = append(lines, c.flux("reconcile source chart", chart, namespace))
		}
		lines = append(lines, c.patch(pause, patch), c.Kubectl("wait %s --for=%s --timeout=10m", pause.argument(), cmdline.Quote(condition)))
	}
	return lines
}

// awaitsPaused says whether a resumed Kustomization can't become ready, because it checks the health of a deployer that
// is still paused. If Git says that a deployer is not suspended, the parent resumes that deployer by itself.
func (p *Pause) awaitsPaused(paused []*Pause) bool {
	checksAll, _, _ := unstructured.NestedBool(p.Now.Object, "spec", "wait")
	return slices.ContainsFunc(paused, func(child *Pause) bool {
		isNamed := slices.ContainsFunc(items(p.Now, "spec", "healthChecks"), func(check map[string]any) bool {
			return check["kind"] == child.Now.GetKind() && check["name"] == child.Object.Name
		})
		isChild := child.depth > p.depth && slices.Contains(child.Last().Deployers(), p.ID())
		isResumedByGit := child.pausedFields()["f:metadata"] != nil
		return isChild && (checksAll || isNamed) && (!isResumedByGit || child.awaitsPaused(paused))
	})
}

// fetch returns the command that fetches the source of a deployer.
func (c *Commands) fetch(p *Pause) string {
	if p.Is(Applications) {
		return c.Kubectl("annotate %s --overwrite argocd.argoproj.io/refresh=hard", p.argument())
	}
	source := sourceOf(p.Now)
	kind := strings.ToLower(strings.TrimSuffix(source.Kind.Kind, "Repository"))
	if source.Kind.Kind == "HelmChart" {
		kind = "chart"
	}
	return c.flux("reconcile source "+cmdline.Quote(kind), source.Name, source.Namespace)
}

// flux returns a command of Flux's tool, which takes kubectl's flags.
func (c *Commands) flux(verb, name, namespace string) string {
	return line([]string{"flux", verb, cmdline.Quote(name), "-n", cmdline.Quote(namespace)}, c.ClusterFlags)
}

// pausedFields returns the fields that an undo has set to pause a deployer. It is empty if somebody else has paused it.
func (p *Pause) pausedFields() fields.Set {
	all := fields.Set{}
	for _, e := range fields.Entries(p.Now) {
		if strings.HasPrefix(e.Manager, Pauser) {
			maps.Copy(all, e.Fields)
		}
	}
	return all
}
