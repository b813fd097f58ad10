// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"cmp"
	"slices"

	"keelson.io/keelson/backup/monitor"
)

const (
	locationCheck   = "backup-location"
	temporaryMetric = "keelson_snapshot_location_temporary"
	sharedMetric    = "keelson_snapshot_location_shared"
)

// temporaryCauses explains the label cause of temporaryMetric.
var temporaryCauses = map[string]string{
	"container":   "the backups vanish with the container, because --snapshot-dir is not on a volume",
	"empty_dir":   "the backups vanish with the Pod, because --snapshot-dir is in an emptyDir",
	"private_tmp": "the backups vanish when the service stops, because --snapshot-dir is in systemd's PrivateTmp",
	"memory":      "the backups vanish at the next reboot or sooner, because --snapshot-dir is on a tmpfs",
}

// examineLocation says whether a restore would find the backups of a member. Only the member sees its mounts.
func examineLocation(p *probedMember) (found []finding) {
	for _, series := range p.metrics[temporaryMetric].GetMetric() {
		f := finding{levelError, locationCheck, p.Name,
			cmp.Or(temporaryCauses[labelOf(series, "cause")], "the backups are in a temporary directory"),
			"A restart may delete the backups, so first save a snapshot elsewhere with 'keelsonctl snapshot save LOCATION'. " +
				"Then put --snapshot-dir on a persistent volume, or use S3 (see docs/backup.md)."}
		if labelOf(series, "with_data") == "true" { // such a member is usually a trial
			f.Level = levelWarning
			f.Text += ". The data directory is temporary, too"
		}
		found = append(found, f)
	}
	switch shared, compared := p.metrics.by(sharedMetric, "")[""]; {
	case compared && shared == 0:
		found = append(found, finding{levelError, locationCheck, p.Name,
			"does not see the leader's backups. The members do not share one backup location, so a restore on this node would lose writes",
			"Mount one shared directory at --snapshot-dir on all nodes, readable by each member, " +
				"or give all members the same S3 bucket and prefix. " +
				"Until then, compare the output of 'keelsonctl snapshot ls' on all nodes before a restore. " +
				"The member's server log shows which backups are missing."})
	case compared && len(found) == 0:
		found = append(found, finding{levelOK, locationCheck, p.Name, "sees the leader's backups", ""})
	}
	return found
}

// examineLoss reports backups that a member remembers, and that have ended without an error.
func examineLoss(p *probedMember) (found []finding) {
	for cause := range p.metrics.by("keelson_snapshot_lost", "cause") {
		text, do := monitor.ExplainLoss(cause)
		found = append(found, finding{levelError, locationCheck, p.Name, text, do})
	}
	return found
}

// dropFalseOKs removes what is ok about backups that a restore would not find.
func (e *examination) dropFalseOKs() {
	isLost := func(f finding) bool { return f.Check == locationCheck && f.Level == levelError }
	if !slices.ContainsFunc(e.Findings, isLost) {
		return
	}
	e.Findings = slices.DeleteFunc(e.Findings, func(f finding) bool {
		return f.Level == levelOK && slices.Contains([]string{snapshotsCheck, walArchiveCheck, rehearsalCheck}, f.Check)
	})
}
