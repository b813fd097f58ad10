// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"encoding/base64"
	"math/rand/v2"
	"slices"
	"strings"

	"keelson.io/keelson/test/harness"
)

// This file has the rounds in which a controller rewrites one object until the history overflows.

const (
	// lastQuietSeed is the last seed of a round. All later seeds are noisy.
	lastQuietSeed = 100_000
	// defaultNoisySeeds are enough for both outcomes.
	defaultNoisySeeds = 2 * roundSize

	// The noise exceeds the small history, which has room for the other writes of several rounds.
	smallHistory = "--history-retention=24h,4MiB,events=0,leases=0"
	noisyWrites  = 28
	noisyBytes   = 180_000 // an object's annotations may have 256 KiB
)

// outcome is how a command ends after the noise.
type outcome string

const (
	// exact: the command does not need the noisy resource.
	exact outcome = "is exact without help"
	// The other commands say what they lack, and are run again with a cure.
	withExclude outcome = "is exact with --exclude"
	withBackups outcome = "is exact with the backups"
)

// noise is an object that a controller rewrites.
type noise struct {
	object  object
	outcome outcome // of at least one command
}

var noises = []noise{
	{noisy("discovery.k8s.io/v1", "EndpointSlice", "addressType: IPv4, endpoints: []"), withExclude},
	{manifest("v1", "Node", key{name: "noisy"}, ""), exact},
	{noisy(sharedGroup+"/v1", "Allocation", "spec: {}"), withBackups},
	{noisy("v1", "ConfigMap", ""), withBackups},
	{noisy("v1", "Secret", ""), withBackups},
	{noisy("v1", "Pod", "spec: {schedulerName: none, containers: [{name: c, image: noisy}]}"), withBackups},
	// Namespaces never lose their versions first, so all resources lose them.
	{manifest("v1", "Namespace", key{name: "noisy"}, ""), withBackups},
	// A paused Deployment gets no ReplicaSet, which would have its annotations, too.
	{noisy("apps/v1", "Deployment", "spec: {paused: true, replicas: 0, selector: {matchLabels: {app: noisy}}, "+template("noisy", "Always")+"}"), withBackups},
}

func noisy(version, kind, rest string) object {
	return manifest(version, kind, key{namespace: harness.LivingNamespace, name: "noisy"}, "%s", rest)
}

func (n *noise) resource() string { return keyOf(n.object).resource }

func (n *noise) event(o outcome) string { return "noise: " + n.resource() + ": an undo " + string(o) }

// noiseEvents returns what must happen in the first noisy rounds.
func noiseEvents(rounds int) (all []string) {
	for _, n := range noises[:min(rounds, len(noises))] {
		all = append(all, n.event(n.outcome))
	}
	return all
}

// losesWholeHistory says that all resources must come from the backups. Such a round has no revert --to, which would
// read only the state at the point in time, and so could not keep what controllers wrote before a deletion.
func (r *round) losesWholeHistory() bool { return r.noise != nil && r.noise.resource() == namespaces }

// makeNoise creates, rewrites and deletes the noisy object, so that no undo has anything to do for it.
func (r *round) makeNoise() {
	controller := &writer{t: r.t, plane: r.plane, manager: "noisy-controller"}
	k := keyOf(controller.create(r.noise.object))
	random := rand.NewChaCha8([32]byte{})
	content := make([]byte, noisyBytes)
	for range noisyWrites {
		_, _ = random.Read(content) // it never fails
		report := parse("{}")
		report.SetAnnotations(map[string]string{"report": base64.StdEncoding.EncodeToString(content)})
		controller.patch(k, report)
	}
	controller.delete(k)
	controller.awaitGone(k)
}

// lacks says whether a command has ended because of the noise, and says so.
func (r *round) lacks(c *command) bool {
	said := c.stderr.String()
	resource := r.noise.resource()
	if r.losesWholeHistory() {
		return strings.Contains(said, "error: ") && strings.Contains(said, "history") && strings.Contains(said, "--fallback")
	}
	isNamed := strings.Contains(said, "the history of "+resource+" only begins at revision")
	return isNamed && strings.Contains(said, "pass --exclude "+resource) && strings.Contains(said, "--fallback")
}

// cureGaps checks the commands that lack the noisy resource, and runs them again as they advise. The rules then apply
// to all commands, so one that lacks something without saying so is a violation.
func (r *round) cureGaps(pre dump, commands []*command) {
	var lacking []*command
	for _, c := range commands {
		if r.lacks(c) {
			lacking = append(lacking, c)
		} else {
			r.count(r.noise.event(exact))
		}
	}
	if len(lacking) == 0 {
		return
	}
	r.try(pre, lacking, (*comparison).checkLack)
	together(r.t, lacking, func(c *command) {
		c.cure = " --fallback " + r.plane.backups
		if r.noise.outcome == withExclude {
			c.cure = " --exclude " + r.noise.resource()
		}
		c.run(r, "15s")
		r.count(r.noise.event(r.noise.outcome))
	})
}

// checkLack wants the exit code 1 and no write.
func (t *comparison) checkLack() {
	if t.noise.outcome == exact {
		t.violations = append(t.violations, "no command needs "+t.noise.resource())
	}
	if slices.ContainsFunc(t.commands, func(c *command) bool { return c.code != 1 }) {
		t.violations = append(t.violations, "a command lacks "+t.noise.resource()+", and the exit code hides that")
	}
	for _, k := range t.keys() {
		if _, c := t.commandFor(k); c != nil && change(t.post[k], t.pre[k]) != "" {
			t.addViolation(k, "the command lacks %s, but %s", t.noise.resource(), change(t.post[k], t.pre[k]))
		}
	}
	t.checkWorking()
}
