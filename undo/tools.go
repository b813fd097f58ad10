// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"slices"

	"keelson.io/keelson/undo/fields"
	"keelson.io/keelson/undo/nature"
)

// No list has the names of all deployment tools. Terraform's field manager is called HashiCorp, for example. But
// whoever has written the template of a workload that no controller owns has deployed that workload. So that manager
// counts as a deployment tool in the workload's namespace, whatever its name.

// tool is a field manager in a namespace.
type tool struct{ namespace, manager string }

// findTools notes the tools that package nature does not know by their names.
func (p *planner) findTools() {
	p.tools = map[tool]bool{}
	for _, h := range p.known {
		if !h.isWorkload() || h.Is(Pods) {
			continue
		}
		v := cmp.Or(h.at(h.Then), h.lastReadable())
		if h.natureOf(v) != nature.Declared {
			continue
		}
		for _, manager := range p.edgesAt(h, v).managers {
			if !nature.IsKnownTool(manager) && !nature.IsKubernetes(manager) {
				p.tools[tool{h.Object.Namespace, manager}] = true
			}
		}
	}
}

// isTool says whether an entry of an object's managed fields is that of a person's tool, or of a deployment tool.
func (objects *Objects) isTool(h *KeyHistory, e fields.Entry) bool {
	namespace := h.Object.Namespace
	if h.Is(Namespaces) {
		namespace = h.Object.Name
	}
	return nature.IsKnownTool(e.Manager) || (e.Subresource == "" && objects.tools[tool{namespace, e.Manager}])
}

// natureAt is KeyHistory.natureOf, with the tools of the object's namespace.
func (p *planner) natureAt(h *KeyHistory, v *Version) nature.Nature {
	n := h.natureOf(v)
	if n != nature.Unproven || len(p.tools) == 0 {
		return n
	}
	o, err := p.Load(h, v)
	if err != nil {
		return n // its step reports that
	}
	isDeployed := slices.ContainsFunc(fields.Entries(o), func(e fields.Entry) bool {
		return !nature.IsKnownTool(e.Manager) && p.isTool(h, e)
	})
	if isDeployed {
		return nature.Declared
	}
	return n
}
