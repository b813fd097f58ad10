// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"encoding/base64"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"

	"keelson.io/keelson/test/harness"
)

// This file has the rounds in which a controller rewrites one to three objects until the history overflows.

const (
	// lastQuietSeed is the last seed of a round. The seeds after it are noisy.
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

// noise has the objects that a controller rewrites, each of another resource.
type noise struct {
	objects []object
	outcome outcome // of at least one command
}

var (
	noisyNode      = manifest("v1", "Node", key{name: "noisy"}, "")
	noisyConfigMap = noisy("v1", "ConfigMap", "")
	noisySecret    = noisy("v1", "Secret", "")
	noisyCustom    = noisy(sharedGroup+"/v1", "Allocation", "spec: {}")
	noisyPod       = noisy("v1", "Pod", "spec: {schedulerName: none, containers: [{name: c, image: noisy}]}")
	// A paused Deployment gets no ReplicaSet, which would have its annotations, too.
	noisyDeployment = noisy("apps/v1", "Deployment",
		"spec: {paused: true, replicas: 0, selector: {matchLabels: {app: noisy}}, "+template("noisy", "Always")+"}")
)

var noises = []noise{
	{[]object{noisy("discovery.k8s.io/v1", "EndpointSlice", "addressType: IPv4, endpoints: []")}, withExclude},
	{[]object{noisyNode}, exact},
	{[]object{noisyCustom, noisyNode}, withBackups},
	{[]object{noisyConfigMap, noisyPod, noisyCustom}, withBackups},
	{[]object{noisySecret}, withBackups},
	{[]object{noisyPod, noisyDeployment}, withBackups},
	// Namespaces never lose their versions first, so all resources lose them.
	{[]object{manifest("v1", "Namespace", key{name: "noisy"}, "")}, withBackups},
	{[]object{noisyDeployment, noisyConfigMap, noisySecret}, withBackups},
}

func noisy(version, kind, rest string) object {
	return manifest(version, kind, key{namespace: harness.LivingNamespace, name: "noisy"}, "%s", rest)
}

func (n *noise) resources() (all []string) {
	for _, o := range n.objects {
		all = append(all, keyOf(o).resource)
	}
	return all
}

// resource names all resources of the noise, as --exclude takes them.
func (n *noise) resource() string { return strings.Join(n.resources(), ",") }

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

// makeNoise creates, rewrites and deletes the noisy objects, so that no undo has anything to do for them.
func (r *round) makeNoise() {
	for _, o := range r.noise.objects {
		r.rewrite(o.DeepCopy())
	}
}

func (r *round) rewrite(o object) {
	controller := &writer{t: r.t, plane: r.plane, manager: "noisy-controller"}
	k := keyOf(controller.create(o))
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
	if r.losesWholeHistory() {
		return strings.Contains(said, "error: ") && strings.Contains(said, "history") && strings.Contains(said, "--fallback")
	}
	return slices.ContainsFunc(r.noise.resources(), func(resource string) bool {
		isNamed := strings.Contains(said, "the history of "+resource+" only begins at revision")
		isAdvised := regexp.MustCompile(`pass --exclude (\S+,)?` + regexp.QuoteMeta(resource)).MatchString(said)
		return isNamed && isAdvised && strings.Contains(said, "--fallback")
	})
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
