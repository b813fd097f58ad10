// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"keelson.io/keelson/registry/object/manifest"
	"keelson.io/keelson/undo/fields"
	"keelson.io/keelson/undo/nature"
)

// This file says why an object in the scope is left out: whyNotCreated for one that was deleted, and whyNotChanged for
// one that exists. The first rule that holds gives the reason.

// Group is a reason that a report gives once, with the number of its objects.
type Group string

// The groups.
const (
	ToControllers Group = "controllers manage them"
	Records       Group = "they record external state, which is not rolled back"
	Unproven      Group = "nothing shows that a person or a deployment tool created them, so they may be a program's own state"
)

// skip is why an object is left out. The zero value leaves nothing out.
type skip struct {
	reason string
	group  Group // empty: the report names the object
	// conflict says that the object should be written, but has changed again after --until.
	conflict bool
	// undecided says that the user must choose whether the object is written.
	undecided bool
	// isKept is as in Step.
	isKept bool
}

// spares says whether a wide command leaves an object of some nature alone, because nobody has declared it. A program's
// Secret or ConfigMap is only spared a change: if it is missing, nothing newer is overwritten. And who names a field
// manager has said that this program's writes to them are wrong.
func (s *Scope) spares(action Action, resource string, n nature.Nature) bool {
	isData := resource == Secrets || resource == ConfigMaps
	if n == nature.Unproven && isData {
		return action != Create && s.Manager == ""
	}
	return n == nature.Record || n == nature.Unproven
}

func spared(n nature.Nature) skip {
	if n == nature.Record {
		return skip{reason: string(Records), group: Records}
	}
	return skip{reason: string(Unproven), group: Unproven}
}

// whyNotCreated says why a deleted object stays deleted.
func (p *planner) whyNotCreated(c *creation) skip {
	if c.step.needed && c.Is(Namespaces, CRDs, PVs) {
		return skip{}
	}
	// "kubectl create" would fail at the blank ServiceAccount that each new namespace gets.
	wouldCollide := p.Manifests && c.Is(serviceAccounts) && c.reason == manifest.Controlled
	if !p.isAskedFor(c.deletion) && (!c.step.needed || wouldCollide) {
		if why := p.whyOnlyOnRequest(c); why != (skip{}) {
			return why
		}
	}
	switch {
	case c.Is(Secrets) && p.Manifests && !p.Reveal && !c.existsAgain():
		c.step.IsOnlyUnprinted = c.known != nil
		return skip{reason: "Secrets are only printed with --reveal"}
	case p.isDeletedAgainLater(c.deletion) && p.Reverts && !p.overwrites(c.KeyHistory):
		return skip{reason: fmt.Sprintf("conflict: it was deleted after %s. To restore it anyway, pass %s",
			p.nameOfEnd(), p.adviseToOverwrite(c.KeyHistory)), conflict: true}
	case p.isDeletedAgainLater(c.deletion) && !p.Reverts:
		return skip{reason: "conflict: it was deleted again after --until. To restore it anyway, omit --until", conflict: true}
	}
	return skip{}
}

// isAskedFor says whether the user wants a deleted object, whatever it is. revert never brings back what did not exist
// at the point in time: a second run would undo the first one's prune.
func (p *planner) isAskedFor(d *deletion) bool {
	wouldUndoPrune := p.Reverts && p.isYounger(d)
	isChosen := p.hasChosen(d.KeyHistory) && (d.natureOf(nil) != nature.Record || (d.Is(PVs) && p.wasRetained(d)))
	return (p.wants(d.KeyHistory) || isChosen) && p.selected[d.KeyHistory] == d && !wouldUndoPrune
}

// whyOnlyOnRequest has the reasons that a name or --include overrules.
func (p *planner) whyOnlyOnRequest(c *creation) skip {
	if p.staysDeletedRecord(c) {
		return spared(c.nature)
	}
	if why := p.whyNotByItself(c); why != (skip{}) {
		return why
	}
	switch {
	case !p.isYounger(c.deletion), p.comesAlthoughYounger(c):
		return skip{}
	case p.Reverts:
		return skip{reason: "it was created after the point in time, and deleted again. " +
			fmt.Sprintf("To restore it, pass its name to %q", p.Commands.command("undelete"))}
	}
	return skip{reason: "they were created after the point in time"}
}

// staysDeletedRecord says whether an object is a record whose end a controller may have decided. None has if it went
// with its namespace, its CRD or an owner that comes back. A retained PV comes back if somebody has deployed it.
func (p *planner) staysDeletedRecord(c *creation) bool {
	if !p.spares(Create, c.Resource(), c.nature) || p.lists(c.KeyHistory) {
		return false
	}
	if c.Is(PVs) && IsRetained(c.object) && nature.IsDeployed(c.object) {
		return false
	}
	wasCascaded := !p.HasPoint || p.wentWithRestored(c.deletion)
	return !wasCascaded || c.step.isOrphaned()
}

// wentWithRestored says whether an object went with a namespace or a CRD that the user has not given up, or with an
// owner that comes back.
func (p *planner) wentWithRestored(d *deletion) bool {
	return slices.ContainsFunc(d.causes, func(cause *deletion) bool {
		if !d.wentWith(cause) {
			return false
		}
		if cause.isContainer() {
			return !p.isYounger(cause) || p.isAskedFor(cause)
		}
		owner := p.planCreation(cause)
		return p.selected[cause.KeyHistory] == cause && owner.Result != LeftOut
	})
}

// isOrphaned says whether the plan has owners of an object, and leaves them all out.
func (s *Step) isOrphaned() bool {
	for _, owner := range s.Owners {
		if owner.Result != LeftOut {
			return false
		}
	}
	return len(s.Owners) > 0
}

// comesAlthoughYounger says whether an object comes back that was created after the point in time. It may be the
// mistake itself, such as a CronJob that deletes too much. But a program's newer records belong to what they went with:
// without them, the program would hand out an address twice. And a named object comes with its contents.
func (p *planner) comesAlthoughYounger(c *creation) bool {
	isPrograms := c.object != nil && c.nature != nature.Declared
	if isPrograms && p.wentWithRestored(c.deletion) {
		return true
	}
	isNamed := func(cause *deletion) bool { return p.isYounger(cause) && p.isAskedFor(cause) }
	for deployer := c.deployer; deployer != nil; deployer = deployer.deployer {
		if isNamed(deployer) {
			return true
		}
	}
	return c.hasCause(isNamed)
}

// whyNotByItself has the reasons that an object itself gives. manifest.LeftOut reads them from its kind, its status and
// its controller.
func (p *planner) whyNotByItself(c *creation) skip {
	if c.object == nil {
		return skip{}
	}
	controller := metav1.GetControllerOfNoCopy(c.object)
	isDefaultAccount := c.Is(serviceAccounts) && c.Object.Name == "default"
	if isDefaultAccount && controller == nil && !p.Manifests {
		return skip{} // kube-apiserver refuses Pods until it exists
	}
	reason := c.reason
	if reason == "" && controller == nil && c.nature == nature.Derived {
		reason = manifest.Controlled
	}
	switch {
	case reason == "":
		return skip{}
	case reason == manifest.Controlled && controller != nil:
		return p.whyLeftToController(c, controller)
	case reason == manifest.Controlled, controller != nil:
		return skip{reason: string(reason), group: ToControllers}
	}
	return skip{reason: string(reason)} // it has ended, and would run again
}

// whyLeftToController decides on an object that has a controller. Only Kubernetes' own controllers are known to create
// their objects again. So those of an operator come back with their owner, if their references can be rewritten.
func (p *planner) whyLeftToController(c *creation, controller *metav1.OwnerReference) skip {
	owner := c.step.Owners[controller.UID]
	ownerEnd := p.byUID[controller.UID]
	ownerMayExist := ownerEnd == nil || ownerEnd.existsAgain() || ownerEnd.start().Assumed
	lostContainer := slices.ContainsFunc(c.causes, func(cause *deletion) bool { return cause.isContainer() && c.wentWith(cause) })
	_, isBuiltin := manifest.Find(controller.Kind + "." + KindOf(*controller).Group)
	switch {
	case p.carriesRollout(c, owner):
		return skip{}
	case c.IsCustom() && lostContainer && ownerMayExist:
		return skip{}
	case isBuiltin, p.Manifests, c.Is(Pods):
		return skip{reason: string(manifest.Controlled), group: ToControllers}
	case owner == nil, owner.Result == LeftOut, owner.Result == Failed:
		return skip{reason: "their controllers are not being restored", group: ToControllers}
	}
	return skip{}
}

// isDeletedAgainLater says whether the last deletion under an object's name began after --until.
func (p *planner) isDeletedAgainLater(d *deletion) bool {
	all := p.byHistory[d.KeyHistory]
	last := all[len(all)-1]
	return !last.existsAgain() && last.beganAfterUntil()
}

// whyNotChanged says why an object that differs from the point in time stays as it is.
func (p *planner) whyNotChanged(c *change) skip {
	isWanted := p.wants(c.KeyHistory) || (c.Action == Revert && p.hasChosen(c.KeyHistory))
	if !isWanted && !p.lists(c.KeyHistory) && p.spares(c.Action, c.Resource(), c.nature) {
		return spared(c.nature)
	}
	if c.now == nil {
		return skip{}
	}
	isKept := c.nature == nature.Derived || metav1.GetControllerOfNoCopy(c.now) != nil || manifest.LeftOut(c.now) == manifest.Controlled
	hasManagersWrite := c.target != nil || c.conflict
	undoesManager := p.Manager != "" && hasManagersWrite
	switch {
	case isWanted, undoesManager:
	case isKept:
		return skip{reason: "its controller manages it", group: ToControllers}
	case c.Action == Revert && manifest.LeftOut(c.now) == manifest.Finished:
		return skip{reason: "it has already finished"}
	case c.Action == Revert && isRenewedCertificate(c):
		return skip{reason: "a program renews this certificate", group: ToControllers}
	}
	if c.Action == Prune {
		if why := cmp.Or(p.whyNotPruned(c), p.whyKept(c)); why != (skip{}) {
			return why
		}
	}
	if c.later != "" && !p.overwrites(c.KeyHistory) {
		return skip{reason: fmt.Sprintf("conflict: %s changed again after %s. To overwrite that change, pass %s",
			c.later, p.nameOfEnd(), p.adviseToOverwrite(c.KeyHistory)), conflict: true}
	}
	return skip{}
}

func isRenewedCertificate(c *change) bool {
	return c.nature == nature.Unproven && c.Is(Secrets) && Text(c.now, "type") == "kubernetes.io/tls"
}

// whyUndecided finds the Secrets that are left to a program, although their change may be the mistake and no renewal.
func (p *planner) whyUndecided(c *change, why skip) skip {
	if why.group == "" || !c.Is(Secrets) || c.Action != Revert || c.now == nil {
		return skip{}
	}
	choose := fmt.Sprintf(". Pass --include %s to restore the old content, or --exclude %[1]s to keep the current content", c.Name())
	if d := p.selected[c.KeyHistory]; d != nil && !p.hasDataOf(c, d) {
		return skip{reason: "it was deleted, and a program has recreated it" + choose, undecided: true}
	}
	if c.nature != nature.Unproven || isRenewedCertificate(c) {
		return skip{}
	}
	for _, e := range fields.Entries(c.now) {
		if isByPerson(e) { // as it would be for any other resource
			reason := e.Manager + " applies it, and may be either a deployment tool or a program that renews it"
			return skip{reason: reason + choose, undecided: true}
		}
	}
	return skip{}
}

// hasDataOf says whether a Secret is known to have the last data of a deleted one, as after an undelete.
func (p *planner) hasDataOf(c *change, d *deletion) bool {
	last := d.lastChoice()
	if !last.isExact() {
		return false
	}
	old, err := p.Load(d.KeyHistory, last.known)
	return err == nil && reflect.DeepEqual(authored(old, old)["data"], authored(c.now, c.now)["data"])
}

// whyNotPruned says why an object stays that was created since the point in time.
func (p *planner) whyNotPruned(c *change) skip {
	isSnapshot := strings.HasSuffix(c.Object.Group, "snapshot.storage.k8s.io") && !strings.HasSuffix(c.Object.Resource, "classes")
	hasData := c.Is(PVCs, PVs) || isSnapshot
	created := "it was created after the point in time"
	flags := "--prune and --include "
	if p.Chosen != nil {
		created = "the incident has created it"
		flags = "--include "
	}
	switch {
	case !p.Prunes:
		return skip{reason: "it was created after the point in time. To delete it, pass --prune"}
	case hasData && !p.names(c.KeyHistory):
		return skip{reason: created + ", but deleting it would delete its data. To delete it anyway, pass " + flags + c.Name()}
	case c.Is(Namespaces, CRDs, "nodes") && !p.wants(c.KeyHistory):
		return skip{reason: created + ", but deleting it would delete other objects too. To delete it anyway, pass " + flags + c.Name()}
	}
	return skip{}
}
