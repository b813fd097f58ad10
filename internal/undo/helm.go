// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"fmt"
	"slices"
	"strings"

	"keelson.io/keelson/internal/shell"
)

// Helm keeps each revision of a release in a Secret or a ConfigMap, whose labels have its status.

// isUninstalled says whether Helm has marked the record of a release. It refuses to upgrade such a release.
func isUninstalled(labels map[string]string) bool {
	return labels["owner"] == "helm" && slices.Contains([]string{"uninstalling", "uninstalled"}, labels["status"])
}

// release returns the release whose record a version is, with its namespace, and whether it is the deployed one. The
// name is empty for any other version, and for nil.
func (p *planner) release(h *KeyHistory, v *Version) (name string, isDeployed bool) {
	if v == nil || !strings.HasPrefix(h.Object.Name, "sh.helm.release.") {
		return "", false
	}
	o, err := p.Load(h, v)
	if err != nil { // its step reports that
		return "", false
	}
	return h.Object.Namespace + "/" + o.GetLabels()["name"], o.GetLabels()["status"] == "deployed"
}

// noteNewerRevisions says how to remove the revisions of a release that is reverted without a prune. "helm rollback"
// is no such advice: it runs hooks, and deletes the PVCs that the newer revisions have added.
func (p *planner) noteNewerRevisions() {
	newer := map[string][]*Step{} // by release
	for _, s := range p.plan.Steps {
		if name, _ := p.release(s.KeyHistory, s.Last()); name != "" && s.Action == Prune && s.Result == LeftOut {
			newer[name] = append(newer[name], s)
		}
	}
	for _, s := range p.plan.Open() {
		name, isDeployed := p.release(s.KeyHistory, s.Base)
		var records []string
		hasSecond := false
		for _, record := range newer[name] {
			records = append(records, shell.Quote(record.Name()))
			_, isSecond := p.release(record.KeyHistory, record.Last())
			hasSecond = hasSecond || isSecond
		}
		if isDeployed && hasSecond {
			s.Note(`Helm then has two "deployed" revisions, and goes by the newer one until that is deleted`)
			s.Afterwards = fmt.Sprintf("kubectl delete %s -n %s", strings.Join(records, " "), shell.Quote(s.Object.Namespace))
		}
	}
}
