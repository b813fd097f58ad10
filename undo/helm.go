// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/internal/cmdline"
	"keelson.io/keelson/undo/nature"
)

// Helm keeps each revision of a release in a Secret or a ConfigMap, whose labels have its status.

// isUninstalled says whether Helm has marked the record of a release. It refuses to upgrade such a release.
func isUninstalled(labels map[string]string) bool {
	return labels["owner"] == "helm" && slices.Contains([]string{"uninstalling", "uninstalled"}, labels["status"])
}

// recordLabels returns the labels of a version, which may be nil, if it is a record that can be read.
func (p *planner) recordLabels(h *KeyHistory, v *Version) map[string]string {
	if v == nil || !v.readable || !strings.HasPrefix(h.Object.Name, "sh.helm.release.") {
		return nil
	}
	o, err := p.Load(h, v)
	if err != nil { // its step reports that
		return nil
	}
	return o.GetLabels()
}

// release returns the release whose record a version is, with its namespace, and whether it is the deployed one. The
// name is empty for any other version, and for nil.
func (p *planner) release(h *KeyHistory, v *Version) (name string, isDeployed bool) {
	labels := p.recordLabels(h, v)
	if labels == nil {
		return "", false
	}
	return h.Object.Namespace + "/" + labels["name"], labels["status"] == "deployed"
}

// wentWithRelease says whether Helm was uninstalling the release of an object when that was deleted.
func (p *planner) wentWithRelease(d *deletion, o *unstructured.Unstructured) bool {
	namespace, name := nature.HelmRelease(o)
	return name != "" && slices.ContainsFunc(p.histories, func(h *KeyHistory) bool {
		isRecord := h.Object.Namespace == namespace && strings.HasPrefix(h.Object.Name, RecordPrefix(name))
		if !isRecord {
			return false
		}
		labels := p.recordLabels(h, h.at(d.start().Revision))
		return labels["name"] == name && labels["status"] == "uninstalling"
	})
}

// Helm marks its record before it touches an object, so "just before the damage" lies inside its operation. With that
// mark, it refuses the next upgrade.

// longestOperation is far above Helm's default --timeout.
const longestOperation = time.Hour

func isInOperation(status string) bool {
	return status == "uninstalling" || strings.HasPrefix(status, "pending-")
}

// recordsWithEarlierMarks returns the records that were read from inside an operation on. Helm writes its record again
// for each hook, so the mark may be an earlier version.
func (p *planner) recordsWithEarlierMarks() map[*KeyHistory]time.Time {
	records := map[*KeyHistory]time.Time{}
	for _, h := range p.histories {
		first := h.Versions[0]
		if first.Revision == first.Created || !isInOperation(p.recordLabels(h, first)["status"]) {
			continue
		}
		records[h] = time.Time{}
		if first.Seconds > 0 {
			records[h] = time.Unix(first.Seconds, 0).Add(-longestOperation)
		}
	}
	return records
}

// guardHelmRecords holds back the records that would come back from inside an operation.
func (p *planner) guardHelmRecords() {
	open := p.plan.Open()
	var before, until int64
	for _, s := range open {
		status := p.recordLabels(s.KeyHistory, s.Base)["status"]
		isNameTaken := s.Action == Create && !s.Last().Deleted
		if !isInOperation(status) || isNameTaken {
			continue
		}
		if p.names(s.KeyHistory) || !p.wasUnderWay(s, open) {
			s.Differences |= StuckRelease
			continue
		}
		mark := p.markOf(s, status)
		when := fmt.Sprint("rev:", mark.Revision)
		if seconds := p.writtenAt(s.KeyHistory, mark); seconds > 0 {
			when += time.Unix(seconds, 0).Local().Format(" (" + time.DateTime + ")")
		}
		s.holdBack(fmt.Sprintf("Helm had marked the release as %s at %s, and would refuse to upgrade it. "+
			"To restore this release record anyway, pass --include %s", status, when, s.Name()))
		before = min(cmp.Or(before, mark.Revision), mark.Revision-1)
		until = s.Until
	}
	if before > 0 {
		p.plan.BeforeHelm = p.Commands.Preview(p.Scope, before, cmp.Or(until, p.lastWrite()))
	}
}

// wasUnderWay tells an operation of this incident from one that was stuck long before. Helm has either ended it
// afterwards, or has written the record just before the first write that the plan undoes. Without times, a person
// decides.
func (p *planner) wasUnderWay(s *Step, open []*Step) bool {
	written := p.writtenAt(s.KeyHistory, s.Base)
	if written == 0 {
		return true
	}
	isWithin := func(v *Version, limit time.Duration) bool {
		return !v.Assumed && v.Seconds <= written+int64(limit.Seconds())
	}
	for v := s.after(s.Base.Revision); v != nil && !v.Deleted; v = s.after(v.Revision) {
		isEnd := slices.Contains([]string{"deployed", "failed", "uninstalled"}, p.recordLabels(s.KeyHistory, v)["status"])
		if isEnd && isWithin(v, longestOperation) {
			return true
		}
	}
	return slices.ContainsFunc(open, func(other *Step) bool { return isWithin(other.First, Nearby) })
}

// writtenAt returns when a version was written, in seconds, or 0. An etcd does not store that, but kube-apiserver notes
// it in the managed fields. Helm's own labels are of no use: it copies their times from each record to the next.
func (p *planner) writtenAt(h *KeyHistory, v *Version) (seconds int64) {
	if v.Seconds > 0 {
		return v.Seconds
	}
	o, err := p.Load(h, v)
	if err != nil {
		return 0
	}
	for _, e := range o.GetManagedFields() {
		if e.Time != nil {
			seconds = max(seconds, e.Time.Unix())
		}
	}
	return seconds
}

// markOf returns the version with which the base of a step got its status.
func (p *planner) markOf(s *Step, status string) *Version {
	mark := s.Base
	for _, h := range []*KeyHistory{s.KeyHistory, cmp.Or(p.Related[s.Key], s.KeyHistory)} {
		for p.recordLabels(h, h.at(mark.Revision-1))["status"] == status {
			mark = h.at(mark.Revision - 1)
		}
	}
	return mark
}

// lastWrite returns the newest revision that was read for the plan.
func (p *planner) lastWrite() (revision int64) {
	for _, h := range p.histories {
		if !h.Last().Assumed {
			revision = max(revision, h.Last().Revision)
		}
	}
	return revision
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
			records = append(records, cmdline.Quote(record.Name()))
			_, isSecond := p.release(record.KeyHistory, record.Last())
			hasSecond = hasSecond || isSecond
		}
		if isDeployed && hasSecond {
			s.Note(`Helm will have two "deployed" revisions, and uses the newer revision until you delete its record`)
			s.Afterwards = p.Commands.Kubectl("delete %s -n %s", strings.Join(records, " "), cmdline.Quote(s.Object.Namespace))
		}
	}
}
