// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

const (
	historyCheck           = "object history"
	secretsRetentionMetric = "keelson_history_secrets_retention_seconds"
	completeSinceMetric    = "keelson_history_complete_since_timestamp_seconds"
	crowdedMetric          = "keelson_history_crowded"
	crowdedSinceMetric     = "keelson_history_crowded_since_timestamp_seconds"

	// shortHistory is the time below which a full history deserves a warning, as in the alert KeelsonHistoryShort.
	shortHistory = 3 * time.Hour
	// namedResources is how many crowded resources a finding names.
	namedResources = 3
)

// examineCrowding says how far back a full history reaches, and which resources limit that. Ordinary writes can fill
// the history too, so only a short history is a warning, and no resource is blamed. The members get the same writes,
// so they have one finding.
func examineCrowding(members []*probedMember) []finding {
	var full []string
	begins := map[string]float64{} // by resource
	for _, p := range members {
		crowded := p.metrics.by(crowdedMetric, "resource")
		if len(crowded) > 0 {
			full = append(full, p.Name)
		}
		since := p.metrics.by(crowdedSinceMetric, "resource")
		for resource := range crowded {
			begins[resource] = max(begins[resource], cmp.Or(since[resource], p.metrics.value(completeSinceMetric)))
		}
	}
	if len(full) == 0 {
		return nil
	}
	resources := slices.Sorted(maps.Keys(begins))
	slices.SortStableFunc(resources, func(a, b string) int { return cmp.Compare(begins[b], begins[a]) })
	since := time.Unix(int64(begins[resources[0]]), 0)
	f := finding{Level: levelOK, Check: historyCheck}
	f.Text = fmt.Sprintf("the history is full on %s, and is complete only since %s. The oldest versions were deleted early for %s",
		strings.Join(full, ", "), since.Format(time.DateTime), nameResources(resources))
	if time.Since(since) < shortHistory {
		f.Level = levelWarning
		f.Do = `Run "keelsonctl top" to see who writes these objects. If the writes are expected, raise the size in --history-retention.`
	}
	return []finding{f}
}

// nameResources names the first of some resources, and counts the others.
func nameResources(resources []string) string {
	switch more := len(resources) - namedResources; {
	case len(resources) == 1:
		return "the resource " + resources[0]
	case more > 0:
		return fmt.Sprintf("the resources %s and %d more", strings.Join(resources[:namedResources], ", "), more)
	}
	return "the resources " + strings.Join(resources, ", ")
}

// examineHistory says whether the members keep old Secrets. Both choices are fine, but one that only some members have
// neither erases Secrets nor brings them back reliably.
func examineHistory(members []*probedMember) []finding {
	var keep, drop []string
	var longest time.Duration
	for _, p := range members {
		age := time.Duration(p.metrics.value(secretsRetentionMetric)) * time.Second
		longest = max(longest, age)
		if age > 0 {
			keep = append(keep, p.Name)
		} else if p.metrics[secretsRetentionMetric] != nil {
			drop = append(drop, p.Name)
		}
	}
	switch {
	case len(keep) > 0 && len(drop) > 0:
		return []finding{{levelWarning, historyCheck, "",
			fmt.Sprintf("old Secrets are kept by %s, but not by %s", strings.Join(keep, ", "), strings.Join(drop, ", ")),
			"Set the same --history-retention on all members."}}
	case len(keep) > 0:
		return []finding{{levelOK, historyCheck, "",
			fmt.Sprintf("configured to keep old Secrets for %v. They are in plain text, unless encryption at rest was on when they were written",
				longest), ""}}
	case len(drop) > 0:
		return []finding{{levelOK, historyCheck, "",
			"configured not to keep the contents of Secrets, so a deleted Secret can be restored only from backups", ""}}
	}
	return nil
}
