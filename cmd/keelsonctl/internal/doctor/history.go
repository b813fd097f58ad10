// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"fmt"
	"strings"
	"time"
)

const (
	historyCheck           = "object history"
	secretsRetentionMetric = "keelson_history_secrets_retention_seconds"
)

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
			fmt.Sprintf("old Secrets are kept by %s, and not by %s", strings.Join(keep, ", "), strings.Join(drop, ", ")),
			"Give all members the same --history-retention."}}
	case len(keep) > 0:
		return []finding{{levelOK, historyCheck, "",
			fmt.Sprintf("it is set to keep old Secrets for %v as they were stored: in plain text, unless encryption at rest was on then", longest), ""}}
	case len(drop) > 0:
		return []finding{{levelOK, historyCheck, "", "it is set to keep no content of Secrets, so deleted Secrets can't come back without backups", ""}}
	}
	return nil
}
