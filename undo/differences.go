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
)

// keelsonctl can't know how each operator treats a restored object. So this file compares the old object with the
// restored one, and warns of each kind of difference that can hurt. A warning stops no plan and changes no exit code.

// Differences is a set of such kinds.
type Differences uint8

// The kinds.
const (
	LostStatus Differences = 1 << iota
	VoidTokens
	OldUID
	OtherAddress
	LostFields
	StuckRelease
	ManagedByGitOps
)

// differenceKinds has the name of each kind in JSON, and its line, into which the objects go.
var differenceKinds = []struct {
	kind       Differences
	name, line string
}{
	{LostStatus, "status", "the status is not restored for %s. A controller may therefore repeat an initial step, " +
		"such as loading a backup, running a Job's Pods or allocating a load balancer. " +
		"If that could do harm, see docs/objects.md#what-is-not-as-it-was"},
	{VoidTokens, "tokens", "the old tokens remain invalid for %s. Restart the Pods that still use them, " +
		"and issue new tokens to clients outside the cluster"},
	{OldUID, "uid", "restored objects get new UIDs, but a field of %s still contains an old UID. " +
		"If a controller reads that field, correct it with kubectl"},
	{OtherAddress, "address", "the old cluster IP or node port is not restored for %s. " +
		"Update the DNS records, firewalls and clients that use it"},
	{LostFields, "unknown_fields", "fields that this version of keelsonctl does not know are not restored for %s. " +
		"Use a newer keelsonctl, or redeploy these objects"},
	{StuckRelease, "helm", "%s records an unfinished Helm operation, so Helm may reject an upgrade, as it would have at that time. " +
		"See docs/objects.md#helm"},
	{ManagedByGitOps, "gitops", "Flux or Argo CD manages a reverted field of %s, and will reset it to the value in Git. " +
		"If that value is wrong, pause the tool and fix Git (see docs/objects.md#argo-cd-and-flux)"},
}

// Names returns the kinds as JSON has them.
func (d *Differences) Names() (names []string) {
	for _, k := range differenceKinds {
		if *d&k.kind != 0 {
			names = append(names, k.name)
		}
	}
	return names
}

// DescribeDifferences returns a line for each kind that some steps have.
func DescribeDifferences(steps []*Step) (lines []string) {
	for _, k := range differenceKinds {
		var names []string
		for _, s := range steps {
			if s.Differences&k.kind != 0 {
				names = append(names, s.Where())
			}
		}
		if len(names) > 0 {
			lines = append(lines, fmt.Sprintf(k.line, Few(names)))
		}
	}
	return lines
}

// kindsOf returns the kinds that were found.
func kindsOf(found map[Differences]bool) (all Differences) {
	for kind, differs := range found {
		if differs {
			all |= kind
		}
	}
	return all
}

// findDifferencesOfCreations looks at the objects that come back.
func (p *planner) findDifferencesOfCreations() {
	holders := p.holdersOfAddresses()
	keepsStatus := map[metav1.TypeMeta]bool{} // a CRD is large
	for _, s := range p.plan.Open() {
		if s.Action != Create {
			continue
		}
		old, err := s.Wanted()
		if err != nil {
			continue // its write reports that
		}
		kind := metav1.TypeMeta{APIVersion: old.GetAPIVersion(), Kind: old.GetKind()}
		if _, known := keepsStatus[kind]; !known {
			keepsStatus[kind] = s.IsCustom() && HasPlainStatus(p.crdOf(s.KeyHistory), old)
		}
		isTaken := func(address string) bool {
			isFreed := s.Swaps && slices.ContainsFunc(s.Rivals, func(rival *Step) bool { return rival.Key == holders[address] })
			return holders[address] != "" && holders[address] != s.Key && !isFreed
		}
		// The base may be a later version than that of the point in time, if they differ only in unknown fields.
		sources := slices.Compact([]*Version{s.Base, s.at(s.Then)})
		s.Differences |= kindsOf(map[Differences]bool{
			LostStatus:   hasProgress(s.KeyHistory, old) && !keepsStatus[kind],
			VoidTokens:   p.hasTokens(s, old),
			OtherAddress: s.Is(Services) && slices.ContainsFunc(addressesOf(old), isTaken),
			LostFields:   slices.ContainsFunc(sources, p.hasUnknownFields),
			OldUID:       p.hasOldUID(old),
		})
	}
}

// findDifferencesOfChange looks at an object that exists. What can't be put back gets a note, so that the plan has the
// object also if nothing else has changed.
func (p *planner) findDifferencesOfChange(c *change) {
	then := c.at(c.Then)
	if then == nil || !then.readable {
		return
	}
	if p.UnknownFields(then) != p.UnknownFields(c.Last()) {
		c.Note("some changed fields are unknown to this version of keelsonctl, and are not reverted")
		c.Differences |= LostFields
	}
	if c.target != nil && p.hasOldUID(c.target) {
		c.Differences |= OldUID
	}
	if c.target != nil && p.changesGitOpsField(c, then) {
		c.Differences |= ManagedByGitOps
	}
	if !c.Is(Services) || p.Manager != "" {
		return
	}
	result := cmp.Or(c.target, c.now)
	if old, err := p.Load(c.KeyHistory, then); err == nil {
		if hasProgress(c.KeyHistory, old) && !hasProgress(c.KeyHistory, result) {
			c.Differences |= LostStatus
		}
		if lost := LostAddresses(old, result); len(lost) > 0 {
			c.Note("its old addresses are not restored (" + strings.Join(lost, ", ") + ")")
			c.Differences |= OtherAddress
		}
	}
}

// hasUnknownFields is false for a nil or unreadable version.
func (p *planner) hasUnknownFields(v *Version) bool {
	return v != nil && v.readable && p.UnknownFields(v) != ""
}

// hasProgress says whether the status of an object may hold what its controller can't find out again.
func hasProgress(h *KeyHistory, o *unstructured.Unstructured) bool {
	if h.Is(Services) {
		return len(items(o, "status", "loadBalancer", "ingress")) > 0
	}
	return (h.IsCustom() || h.Is("jobs.batch")) && !isEmpty(o.Object["status"])
}

// crdOf returns the CRD of a custom resource: the existing one, or else a deleted one. It is nil if neither is
// known.
func (p *planner) crdOf(h *KeyHistory) *unstructured.Unstructured {
	name := CRDs + "/" + h.Resource()
	crd, _ := p.existing.load(name)
	if all := p.byName[name]; crd == nil && len(all) > 0 {
		d := cmp.Or(p.selected[all[0].KeyHistory], all[len(all)-1])
		if then, _ := p.choices(d); then.known != nil {
			crd, _ = p.Load(d.KeyHistory, then.known)
		}
	}
	return crd
}

// HasPlainStatus says whether the status of a custom resource is no subresource, and so is created with it. crd may be
// nil.
func HasPlainStatus(crd, o *unstructured.Unstructured) bool {
	return crd != nil && !slices.ContainsFunc(items(crd, "spec", "versions"), func(version map[string]any) bool {
		_, has, _ := unstructured.NestedFieldNoCopy(version, "subresources", "status")
		return has && version["name"] == o.GroupVersionKind().Version
	})
}

// hasTokens says whether tokens may have outlived an object. Those of the ServiceAccount that each namespace has are
// in its Pods, which have gone with it.
func (p *planner) hasTokens(s *Step, old *unstructured.Unstructured) bool {
	if s.Is(Secrets) {
		return Text(old, "type") == accountToken
	}
	wentWithPods := s.Object.Name == "default" && p.selected[s.KeyHistory].isCascaded()
	return s.Is(serviceAccounts) && !wentWithPods
}

// hasOldUID says whether a field that is no owner reference has the UID of an object that comes back.
func (p *planner) hasOldUID(o *unstructured.Unstructured) (found bool) {
	eachText(withoutReferences(content(o, o)).Object, func(text string) {
		if text != "" && p.restoredUIDs[types.UID(text)] {
			found = true
		}
	})
	return found
}

// addressesOf returns the cluster IPs and the node ports of a Service.
func addressesOf(service *unstructured.Unstructured) []string {
	all, _, _ := unstructured.NestedStringSlice(service.Object, "spec", "clusterIPs")
	for _, port := range items(service, "spec", "ports") {
		if port["nodePort"] != nil {
			all = append(all, fmt.Sprint("node port ", port["nodePort"]))
		}
	}
	return slices.DeleteFunc(all, func(address string) bool { return address == "None" })
}

// LostAddresses returns those of a Service that another one lacks.
func LostAddresses(old, now *unstructured.Unstructured) []string {
	has := addressesOf(now)
	return slices.DeleteFunc(addressesOf(old), func(address string) bool { return slices.Contains(has, address) })
}

// holdersOfAddresses returns the keys of the Services that exist, by their addresses. A dry run allocates none.
func (p *planner) holdersOfAddresses() map[string]string {
	holders := map[string]string{}
	for _, h := range p.existing.all {
		if !h.Is(Services) {
			continue
		}
		if service, err := p.Load(h, h.Last()); err == nil {
			for _, address := range addressesOf(service) {
				holders[address] = h.Key
			}
		}
	}
	return holders
}
