// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import "slices"

// This file keeps some of the objects that the chosen incidents have created.

// whyKept says why an object stays that the incidents have created, although revert would prune it.
func (p *planner) whyKept(c *change) skip {
	isRecord := releaseOfRecord(c.ID()).Name != ""
	advice := ". To delete it, pass --include " + c.Name()
	switch {
	case p.Chosen == nil, p.wants(c.KeyHistory), isRecord:
	case c.IsDeployer():
		return skip{reason: "the incident has created it, but what it has deployed would go with it" + advice, isKept: true}
	case c.IsCustom():
		return skip{reason: "the incident has created it, but a custom resource may stand for data outside the cluster" + advice, isKept: true}
	case c.Is(Secrets):
		return skip{reason: "the incident has created it, but a Secret may hold the only copy of a key" + advice, isKept: true}
	case c.later != "" && !p.Force:
		return skip{reason: "the incident has created it, but " + c.later + " changed later" + advice, isKept: true}
	}
	return skip{}
}

// keepWithDeployers keeps what a new deployer that stays has deployed, including the records of its release.
func (p *planner) keepWithDeployers() {
	for _, deployer := range p.plan.Steps {
		if !deployer.IsKept || !deployer.IsDeployer() {
			continue
		}
		names := p.namesOfDeployer(deployer.KeyHistory, deployer.Last())
		for _, s := range p.plan.Steps {
			isDeployed := slices.ContainsFunc(s.Last().Deployers(), func(id ID) bool { return slices.Contains(names, id) })
			if s.Action == Prune && isDeployed && (s.IsOpen() || s.IsKept) && !s.IsDeployer() && !p.wants(s.KeyHistory) {
				s.leaveOut(skip{reason: "it stays with " + deployer.Name()})
			}
		}
	}
}
