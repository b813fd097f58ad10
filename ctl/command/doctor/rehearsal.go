// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"
)

const (
	rehearsalCheck  = "rehearsal"
	rehearsalMetric = "keelson_snapshot_rehearsal_"
	// rehearsalOverdue is the limit of the alert KeelsonBackupRehearsalOverdue. One daily run may be missed.
	rehearsalOverdue = 48 * time.Hour
)

// examineRehearsal names the last rehearsal of a restore, if a member has seen one. The newest result counts: a member
// that can't read the backup location keeps an old one.
func examineRehearsal(members []*probedMember, now time.Time) []finding {
	const stamp = rehearsalMetric + "timestamp_seconds"
	var last scrape
	for _, p := range members {
		if p.metrics.value(stamp) > last.value(stamp) {
			last = p.metrics
		}
	}
	if last == nil {
		return nil
	}
	age := max(now.Sub(time.Unix(int64(last.value(stamp)), 0)), 0)
	text := "the last rehearsal, " + duration.HumanDuration(age) + " ago, "
	if last.value(rehearsalMetric+"success") == 0 {
		return []finding{{levelError, rehearsalCheck, "", text + "failed, so the backups may not be restorable",
			"Run 'keelsonctl snapshot ls LOCATION' to see the error. Fix its cause, and then run: keelsonctl snapshot rehearse LOCATION"}}
	}
	text += fmt.Sprintf("restored the latest point in time in %.1f s", last.value(rehearsalMetric+"restore_seconds"))
	if age > rehearsalOverdue {
		return []finding{{levelWarning, rehearsalCheck, "", text + ", but the next rehearsal is overdue",
			"Check that the timer or CronJob for 'keelsonctl snapshot rehearse' runs, and that it can write to the backup location. " +
				"If you stopped the rehearsals on purpose, remove rehearsal.json and rehearsals/ from the backup location."}}
	}
	return []finding{{levelOK, rehearsalCheck, "", text, ""}}
}
