// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"keelson.io/keelson/undo/nature"
)

// A deployer makes objects from a chart or from Git, and marks them with its name. If it finds one of them missing, it
// makes a new one, with another password or an empty disk. So a deployer comes back with what was deleted with it, and
// comes last.

// The resources of the deployers.
const (
	HelmReleases   = "helmreleases.helm.toolkit.fluxcd.io"
	Kustomizations = "kustomizations.kustomize.toolkit.fluxcd.io"
	Applications   = "applications.argoproj.io"
	// Releases stands for the releases of Helm. A release is no object, but a series of records.
	Releases = "(releases of Helm)"
)

// IsDeployer says whether an object is one of Flux's or Argo CD's deployers.
func (h *KeyHistory) IsDeployer() bool { return isDeployer(h.ID()) }

// marks are the deployers that an object names. An ID without a name stands for none.
type marks struct{ release, helmRelease, kustomization, application ID }

func marksOf(o metav1.Object) (m marks) {
	labels := o.GetLabels()
	if namespace, name := nature.HelmRelease(o); name != "" {
		m.release = ID{Releases, namespace, name}
	}
	if name := labels["helm.toolkit.fluxcd.io/name"]; name != "" {
		m.helmRelease = ID{HelmReleases, labels["helm.toolkit.fluxcd.io/namespace"], name}
	}
	if name := labels["kustomize.toolkit.fluxcd.io/name"]; name != "" {
		m.kustomization = ID{Kustomizations, labels["kustomize.toolkit.fluxcd.io/namespace"], name}
	}
	m.application = applicationOf(o)
	return m
}

// applicationOf returns an ID without a namespace for an Application in Argo CD's own namespace, which no mark names.
// Before version 3, Argo CD marked objects with a label, which Helm's charts use for their releases, too.
func applicationOf(o metav1.Object) ID {
	name, _, _ := strings.Cut(o.GetAnnotations()["argocd.argoproj.io/tracking-id"], ":")
	name = cmp.Or(name, o.GetLabels()["argocd.argoproj.io/instance"])
	if _, release := nature.HelmRelease(o); name == "" && release == "" {
		name = o.GetLabels()["app.kubernetes.io/instance"]
	}
	if name == "" {
		return ID{}
	}
	if namespace, name, isElsewhere := strings.Cut(name, "_"); isElsewhere {
		return ID{Applications, namespace, name}
	}
	return ID{Applications, "", name}
}

func (m marks) list() []ID {
	return slices.DeleteFunc([]ID{m.release, m.helmRelease, m.kustomization, m.application}, func(id ID) bool { return id.Name == "" })
}

// DeployersOf returns the deployers that an object names.
func DeployersOf(o metav1.Object) []ID { return marksOf(o).list() }

// marksOrNone returns the marks of a version, which may be nil.
func (v *Version) marksOrNone() marks {
	if v == nil || !v.readable {
		return marks{}
	}
	return v.marks.Value()
}

// Deployers returns the deployers that the object of a version names.
func (v *Version) Deployers() []ID { return v.marksOrNone().list() }

// RecordPrefix returns how the names of the records of a release begin.
func RecordPrefix(release string) string { return "sh.helm.release.v1." + release + ".v" }

// namesOfDeployer returns the marks that stand for a version of a deployer. A HelmRelease does not mark its records, so
// it also stands for its release.
func (objects *Objects) namesOfDeployer(h *KeyHistory, v *Version) []ID {
	names := namesOf(h.ID())
	if h.Is(HelmReleases) && v != nil && v.readable {
		if o, err := objects.Load(h, v); err == nil { // its step reports the error
			names = append(names, releaseOf(o))
		}
	}
	return names
}

// releaseOf returns the release of a HelmRelease, in the namespace of its records.
func releaseOf(o *unstructured.Unstructured) ID {
	name := o.GetName()
	if target := Text(o, "spec", "targetNamespace"); target != "" {
		name = target + "-" + name
	}
	name = cmp.Or(Text(o, "spec", "releaseName"), name)
	if history := items(o, "status", "history"); len(history) > 0 { // Flux shortens a long name
		recorded, _ := history[0]["name"].(string)
		name = cmp.Or(recorded, name)
	}
	return ID{Releases, cmp.Or(Text(o, "status", "storageNamespace"), Text(o, "spec", "storageNamespace"), o.GetNamespace()), name}
}

// deploysAs returns the marks that stand for a deleted object, or nothing if it was no deployer. Of the records of a
// release, the one counts that Helm has marked when it began to uninstall.
func (p *planner) deploysAs(d *deletion) []ID {
	if d.IsDeployer() {
		return p.namesOfDeployer(d.KeyHistory, d.lastChoice().known)
	}
	if mark := d.mark(); mark != nil && !mark.deleting {
		return []ID{mark.marksOrNone().release}
	}
	return nil
}

// deployedBy returns the deleted objects that come back with a deployer: all that it has lost since the point in time,
// or else since its own deletion began.
func (p *planner) deployedBy(deployer *deletion) (all []*deletion) {
	for _, name := range p.deploysAs(deployer) {
		for _, d := range p.byMark[name] {
			wentWithIt := d.endsAfter(deployer.earliestStart()-1) && deployer.endsAfter(d.createdAt())
			if p.HasPoint {
				wentWithIt = p.deletionOf(d.KeyHistory) == d
			}
			if wentWithIt && d.KeyHistory != deployer.KeyHistory {
				all = append(all, d)
			}
		}
	}
	return all
}

// dropOrders removes what would make a restored deployer repeat its last action, which may have been the mistake. Argo
// CD syncs the commit of the field operation, and a Kustomization prunes what the inventory in its status lists.
func dropOrders(h *KeyHistory, o *unstructured.Unstructured) {
	dropOrder(o)
	if h.Is(Kustomizations) {
		delete(o.Object, "status")
	}
}

// Disarming returns the merge patch after which the deletion of a deployer deletes nothing else, or nil if that holds
// already. Flux leaves the objects of a suspended deployer alone, and Argo CD deletes only through its finalizers.
func Disarming(h *KeyHistory, live *unstructured.Unstructured) map[string]any {
	if h.Is(Applications) {
		kept := slices.DeleteFunc(live.GetFinalizers(), func(name string) bool { return strings.Contains(name, "argocd.argoproj.io") })
		if len(kept) == len(live.GetFinalizers()) {
			return nil
		}
		return map[string]any{"metadata": map[string]any{"finalizers": kept}}
	}
	if isSuspended(live) {
		return nil
	}
	return map[string]any{"spec": map[string]any{"suspend": true}}
}

// guardDeployers notes the deployers that the plan prunes, and holds back a prune that would take another deployer with
// it. The finalizer of that one would delete all that it has deployed.
func (p *planner) guardDeployers() {
	pruned := map[types.UID]*Step{}
	for _, s := range p.plan.Open() {
		if s.Action == Prune {
			pruned[s.Last().uid] = s
		}
	}
	for _, h := range p.existing.all {
		if !h.IsDeployer() || h.IsPending() {
			continue
		}
		if s := pruned[h.Last().uid]; s != nil {
			s.Note("without the objects that it has deployed")
			p.dropGitOpsWarnings(h)
			continue
		}
		for _, uid := range p.existing.ancestors(h) {
			if s := pruned[uid]; s != nil {
				s.holdBack(fmt.Sprintf("%s would be deleted with it, and would then delete all that it has deployed. "+
					"Prune that object first, by passing its name", h.Where()))
			}
		}
	}
}

// targetNamespace returns where a deployer puts its objects, or "" if each object says that itself.
func targetNamespace(o *unstructured.Unstructured) string {
	return cmp.Or(Text(o, "spec", "targetNamespace"), Text(o, "spec", "destination", "namespace"))
}
