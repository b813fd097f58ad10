// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"errors"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// This file has the mistakes that a deployer carries out.

var fluxMistakes = []mistake{
	{
		name: "fixed-in-git", by: "Flux", consents: []string{withPause, withSwap}, isShort: true,
		prepare: func(s *site) { s.bootstrap("app", s.goodApp()) },
		do:      func(s *site) { s.deployCommit(s.app("web.yaml")) },
		later: func(s *site) {
			s.deployCommit(s.goodApp())
			s.expectSwap("store")
		},
		then: func(s *site) { s.fixAndResume(s.goodApp()) },
	},
	{
		name: "bad-commit", by: "Flux", consents: []string{withPause},
		prepare: func(s *site) { s.bootstrap("app", s.app("web.yaml")) },
		do: func(s *site) {
			s.deployCommit(s.app("web.yaml", "web-bad.yaml"))
			s.holdNextRun()
		},
		then: func(s *site) { s.fixAndResume(s.app("web.yaml")) },
	},
	{
		name: "pruning-commit", by: "Flux", consents: []string{withPause},
		prepare: func(s *site) { s.bootstrap("app", s.goodApp()) },
		do:      func(s *site) { s.deployCommit(s.app("web.yaml")) },
		then:    func(s *site) { s.fixAndResume(s.goodApp()) },
	},
	commitForChild,
	// The second run finds the pause, or a part of it, and must still say how to resume.
	commitForChild.killedAfter("killed-pause", 1),
	commitForChild.killedAfter("killed-pause", 4),
	{
		name: "pruned-child", by: "Flux", consents: []string{withPause},
		prepare: func(s *site) { s.bootstrap("root", s.withParent(s.goodApp())) },
		do: func(s *site) {
			s.deployCommit(s.goodApp())
			s.as("").awaitGone(s.kustomization("app"))
		},
		then: func(s *site) { s.fixAndResume(s.withParent(s.goodApp())) },
	},
	{
		name:    "delete-kustomization",
		prepare: func(s *site) { s.bootstrap("app", s.goodApp()) },
		do: func(s *site) {
			s.as("kubectl").delete(s.kustomization("app"))
			s.as("").awaitGone(s.kustomization("app"))
		},
		then: func(s *site) {
			s.awaitDeployed()
			s.checkState()
		},
	},
	{
		name: "delete-helmrelease", needsHelm: true,
		prepare: withHelmRelease, do: typing("kubectl delete helmrelease shop"),
		then: func(s *site) {
			// A pass of the stand-in replaces the password if the status is missing.
			must(s.t, s.plane.operator.reconcileDeployer(s.t.Context(), s.in(helmReleases, "shop")))
			checkRelease(s)
		},
	},
}

var commitForChild = mistake{
	name: "commit-for-child", by: "Flux", consents: []string{withPause}, isShort: true,
	prepare: func(s *site) { s.bootstrap("root", s.withParent(s.goodApp())) },
	do:      func(s *site) { s.deployCommit(s.withParent(s.app("web.yaml", "web-bad.yaml"))) },
	then:    func(s *site) { s.fixAndResume(s.withParent(s.goodApp())) },
}

// withHelmRelease lets the real Helm install what helm-controller would.
func withHelmRelease(s *site) {
	labels := fmt.Sprintf(`{"%s/name": "shop", "%[1]s/namespace": %q}`, fluxGroup, s.name)
	s.run("helm install shop ./chart --set settings=false --set-json 'labels=" + labels + "'")
	release := s.in(helmReleases, "shop")
	createHelmRelease(s.as, release)
	ready := parse("{status: {observedGeneration: 2, conditions: [{type: Ready, status: 'True'}]}}")
	s.as(fluxManager).patch(release, ready, "status")
}

func (s *site) fluxNamespace() string { return s.name + "-flux" }

func (s *site) kustomization(name string) key { return key{kustomizations, s.fluxNamespace(), name} }

// newKustomization deploys the path that has its name.
func (s *site) newKustomization(name string) object {
	return manifest(kustomizeGroup+"/v1", "Kustomization", s.kustomization(name),
		"spec: {path: %s, interval: 1s, prune: true, sourceRef: {kind: GitRepository, name: fleet}}", name)
}

func (s *site) app(files ...string) tree { return tree{"app": s.manifests(files...)} }

func (s *site) goodApp() tree { return s.app("web.yaml", "store.yaml") }

// withParent lets the Kustomization root deploy the Kustomization app, and lift any suspension of it.
func (s *site) withParent(content tree) tree {
	child := s.newKustomization("app")
	merge(child.Object, parse("{spec: {suspend: false}}").Object)
	content["root"] = dump{keyOf(child): child}
	return content
}

// bootstrap starts the deployer with its first commit and its topmost Kustomization.
func (s *site) bootstrap(top string, content tree) {
	s.flux = &kustomizeController{site: s, namespace: s.fluxNamespace()}
	s.flux.push(content)
	s.flux.fetch()
	s.as("flux").create(manifest("v1", "Namespace", key{name: s.fluxNamespace()}, ""))
	s.as("flux").apply(s.newKustomization(top))
	s.startLoop("the deployer", s.flux.pass)
	s.awaitDeployed()
}

func (s *site) deployCommit(content tree) {
	s.flux.push(content)
	s.flux.fetch()
	s.awaitDeployed()
}

// awaitDeployed waits until each Kustomization has applied the newest commit, and none is paused.
func (s *site) awaitDeployed() {
	s.t.Helper()
	awaitWithin(s.t, settleTimeout, "the newest commit", func() error {
		all, err := s.list(s.t.Context(), kustomizations, s.fluxNamespace(), metav1.ListOptions{})
		if len(all) == 0 {
			return errors.Join(err, errors.New("there is no Kustomization"))
		}
		for _, k := range all {
			isPaused := field[bool](k, "spec.suspend") || k.GetAnnotations()[reconcileMark] != ""
			if isPaused || field[string](k, "status.lastAppliedRevision") != s.flux.pushed.revision {
				err = errors.Join(err, fmt.Errorf("it is %v", k.Object))
			}
		}
		return err
	})
}

// holdNextRun makes sure that a run of the bad commit is in progress when the undo begins.
func (s *site) holdNextRun() {
	s.flux.holdsRun.Store(true)
	awaitWithin(s.t, settleTimeout, "the next run", func() error {
		if !s.flux.isHolding.Load() {
			return errors.New("it has not begun")
		}
		return nil
	})
}

// fixAndResume pushes a fix, and follows the steps at the end of the report. Only those fetch the fix.
func (s *site) fixAndResume(fix tree) {
	s.flux.push(fix)
	for _, line := range indentedLines(s.last.output()) {
		switch {
		case strings.HasPrefix(line, "flux "):
			s.flux.fetch()
		case strings.HasPrefix(line, "kubectl "):
			s.shell(s.t.Context(), line).check(0)
		}
	}
	s.awaitDeployed()
	s.checkState()
}
