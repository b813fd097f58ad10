// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"fmt"
	"regexp"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// This file reads how far Helm, Flux and Argo CD are with their work.

// recordState is what a record of Helm says.
type recordState struct {
	release ID
	// status is empty if the record can't be read.
	status string
}

// recordPattern matches the name of a record, and finds its release.
var recordPattern = regexp.MustCompile(`^sh\.helm\.release\.v1\.(.+)\.v\d+$`)

// releaseOfRecord returns the release of which an object is a record. The name is empty for all other objects. It goes
// by the object's name, because the content of a Secret may be lost or encrypted.
func releaseOfRecord(id ID) ID {
	if id.Resource != Secrets && id.Resource != ConfigMaps {
		return ID{}
	}
	if found := recordPattern.FindStringSubmatch(id.Name); found != nil {
		return ID{Releases, id.Namespace, found[1]}
	}
	return ID{}
}

func recordStateOf(id ID, s *Stored) *recordState {
	state := &recordState{release: releaseOfRecord(id)}
	if state.release.Name == "" {
		return nil
	}
	if o := s.After.Metadata(); o != nil {
		state.status = o.Labels["status"]
	}
	return state
}

// deployerState is what a deployer says about its work.
type deployerState struct {
	// release is that of a HelmRelease.
	release ID
	// commit is the revision of its source that the deployer attempts. isNew says that this write is the first to name
	// that revision, and that the deployer has attempted another one before.
	commit commit
	isNew  bool
	// isRunning says that the deployer may write or delete at this moment, and isDone that it has no work left.
	isRunning, isDone bool
}

// commit is a revision of a source.
type commit struct{ source, revision string }

func isDeployer(id ID) bool {
	return id.Resource == HelmReleases || id.Resource == Kustomizations || id.Resource == Applications
}

// deployerOfManager returns the resource of the deployers whose controller has a field manager, or "".
func deployerOfManager(manager string) string {
	switch manager {
	case "kustomize-controller":
		return Kustomizations
	case "helm-controller":
		return HelmReleases
	case "argocd-controller", "argocd-application-controller":
		return Applications
	}
	return ""
}

func deployerStateOf(id ID, s *Stored) *deployerState {
	if !isDeployer(id) || s.After.Content() == nil {
		return nil
	}
	o := s.After.Content()
	state := &deployerState{commit: commitOf(id, o), isRunning: IsReconciling(o) || o.GetDeletionTimestamp() != nil}
	if before := s.Before.Content(); before != nil {
		was := commitOf(id, before).revision
		state.isNew = was != "" && state.commit.revision != "" && was != state.commit.revision
	}
	if id.Resource == HelmReleases {
		state.release = releaseOf(o)
	}
	if id.Resource == Applications {
		hasRun := s.Before.Content() != nil && IsReconciling(s.Before.Content())
		state.isDone = !state.isRunning && (hasRun || Text(o, "status", "sync", "status") == "Synced")
		return state
	}
	observed, _, _ := unstructured.NestedInt64(o.Object, "status", "observedGeneration")
	hasEnded := trueCondition(o, "Ready") != nil || trueCondition(o, "Stalled") != nil
	state.isDone = !state.isRunning && (isSuspended(o) || (hasEnded && observed == s.After.Metadata().Generation))
	return state
}

// commitOf returns what a Kustomization or an Application attempts, or has attempted last.
func commitOf(id ID, o *unstructured.Unstructured) commit {
	switch id.Resource {
	case Kustomizations:
		return commit{fmt.Sprint(sourceOf(o)), Text(o, "status", "lastAttemptedRevision")}
	case Applications:
		revision := cmp.Or(Text(o, "operation", "sync", "revision"), Text(o, "status", "operationState", "syncResult", "revision"))
		return commit{Text(o, "spec", "source", "repoURL"), revision}
	}
	return commit{}
}

// sourceOf returns the source of a Kustomization or a HelmRelease.
func sourceOf(o *unstructured.Unstructured) Reference {
	for _, path := range [][]string{{"spec", "sourceRef"}, {"spec", "chartRef"}, {"spec", "chart", "spec", "sourceRef"}} {
		if ref, has, _ := unstructured.NestedStringMap(o.Object, path...); has {
			return Reference{schema.GroupKind{Kind: ref["kind"]}, cmp.Or(ref["namespace"], o.GetNamespace()), ref["name"]}
		}
	}
	return Reference{}
}

func isSuspended(o *unstructured.Unstructured) bool {
	is, _, _ := unstructured.NestedBool(o.Object, "spec", "suspend")
	return is
}

// IsReconciling says whether a deployer is in the middle of a run. Between two attempts, Flux keeps the condition
// Reconciling with another reason, and a suspension freezes it so.
func IsReconciling(deployer *unstructured.Unstructured) bool {
	if deployer.GroupVersionKind().GroupKind() == applicationKind {
		phase := Text(deployer, "status", "operationState", "phase")
		return deployer.Object["operation"] != nil || phase == "Running" || phase == "Terminating"
	}
	reconciling := trueCondition(deployer, "Reconciling")
	return reconciling != nil && reconciling["reason"] != "ProgressingWithRetry"
}

// shortRevision returns a revision such as main@sha1:4f2a91c0... as Git shows it.
func shortRevision(revision string) string { return longDigest.ReplaceAllString(revision, "$1") }

var longDigest = regexp.MustCompile(`(?:sha\d+:)?([0-9a-f]{7})[0-9a-f]{33,}$`)
