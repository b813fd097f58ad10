// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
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
)

// examineCrowding names the resources that shorten the history. The members get the same writes, so a resource has one
// finding for all of them.
func examineCrowding(members []*probedMember) (findings []finding) {
	shortened := map[string][]*probedMember{} // by resource
	for _, p := range members {
		for resource := range p.metrics.by(crowdedMetric, "resource") {
			shortened[resource] = append(shortened[resource], p)
		}
	}
	for _, resource := range slices.Sorted(maps.Keys(shortened)) {
		var names []string
		var since float64
		for _, p := range shortened[resource] {
			names = append(names, p.Name)
			since = max(since, p.metrics.value(completeSinceMetric))
		}
		text := fmt.Sprintf("the resource %s has taken more than half of the history on %s, so old versions were deleted early",
			resource, strings.Join(names, ", "))
		if since > 0 {
			text += ". The history is complete only since " + time.Unix(int64(since), 0).Format(time.DateTime)
		}
		findings = append(findings, finding{levelWarning, historyCheck, "", text,
			`Run "keelsonctl top" to see who writes these objects, and stop a controller that rewrites them needlessly. ` +
				"If the writes are normal, raise the size in --history-retention. This warning ends when the deleted versions would have expired."})
	}
	return findings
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
