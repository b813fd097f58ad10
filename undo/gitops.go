// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"slices"

	"keelson.io/keelson/undo/fields"
)

// changesGitOpsField says whether a revert changes a field that Flux or Argo CD manages. A field that is missing now
// has no manager, so its manager at the point in time counts.
func (p *planner) changesGitOpsField(c *change, then *Version) bool {
	old, err := p.Load(c.KeyHistory, then)
	if err != nil {
		return false
	}
	managersNow := fields.Entries(c.now)
	managersThen := fields.Entries(old)
	shape := &fields.Shape{}
	shape.Learn(managersNow)
	shape.Learn(managersThen)
	for path := range shape.Changed(c.now.Object, c.target.Object).Paths() {
		owners := fields.Owners(managersNow, path)
		if len(owners) == 0 {
			owners = fields.Owners(managersThen, path)
		}
		if slices.ContainsFunc(owners, func(e fields.Entry) bool { return deployerOfManager(e.Manager) != "" }) {
			return true
		}
	}
	return false
}

// dropGitOpsWarnings is for the objects of a deployer that the plan prunes, which won't reset them.
func (p *planner) dropGitOpsWarnings(deployer *KeyHistory) {
	names := p.namesOfDeployer(deployer, deployer.Last())
	for _, s := range p.plan.Steps {
		if slices.ContainsFunc(s.Last().Deployers(), func(id ID) bool { return slices.Contains(names, id) }) {
			s.Differences &^= ManagedByGitOps
		}
	}
}
