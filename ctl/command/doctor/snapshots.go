// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
	"k8s.io/apimachinery/pkg/util/duration"
)

const (
	snapshotsCheck = "snapshots"
	dueMetric      = "keelson_snapshot_due_timestamp_seconds" // every member with a schedule has it
)

// examineSnapshots judges the schedule by the metrics of the members. They know the backup location and its keys, and
// doctor does not.
func examineSnapshots(members []*probedMember, now time.Time) (found []finding) {
	scheduled := func(p *probedMember) bool { return p.metrics[dueMetric] != nil }
	if !slices.ContainsFunc(members, scheduled) {
		if slices.ContainsFunc(members, func(p *probedMember) bool { return p.metrics != nil }) {
			return append(examineSpare(members, now), finding{levelWarning, snapshotsCheck, "",
				"no backups are scheduled. Without backups, you cannot restore a cluster that has lost its disks, " +
					"or anything that the object history does not contain",
				"Set --snapshot-schedule, --snapshot-log-interval and a backup location on all members (see docs/backup.md). " +
					"Doctor cannot see snapshots that you save in other ways, such as with a cron job."})
		}
		return nil
	}
	for _, p := range members {
		failure, failing := snapshotFailure(p)
		switch {
		case failing:
			found = append(found, failure)
		case scheduled(p) && p.Role == roleLeader:
			found = append(found, snapshotAge(p, now))
		case !scheduled(p) && p.featuresKnown():
			f := finding{levelWarning, snapshotsCheck, p.Name, "has no snapshot schedule, so no snapshots are taken while it is the leader",
				"Run keelson on all members, with the same --snapshot-* flags."}
			if p.Role == roleLeader {
				f.Level = levelError
			}
			found = append(found, f)
		}
		found = slices.Concat(found, compareWithSnapshots(p), examineLocation(p))
	}
	return found
}

const (
	checkKeys   = "Correct the S3 credentials in --snapshot-s3-credentials-file, or in the member's environment variables."
	checkRegion = "Set --snapshot-s3-region and --snapshot-s3-endpoint to the bucket's region and endpoint."
	restoreIt   = "If the cluster has lost its data, stop the API servers and restore a snapshot from before the loss " +
		"(see docs/restore.md). 'keelsonctl snapshot ls LOCATION' lists the snapshots."
)

// snapshotAdvice explains the labels of keelson_snapshot_failing: a cause, or else a reason.
var snapshotAdvice = map[string]struct{ text, do string }{
	"OtherStore": {"the snapshots in the backup location do not match the member's store. " +
		"Either the cluster has lost its data, or another cluster uses the same backup location",
		restoreIt + " If the snapshots belong to another cluster, give this cluster its own backup location."},
	"Clone": {"this cluster is a clone, and its backup location contains another cluster's backups",
		"Give the clone its own backup location with --snapshot-dir or --snapshot-s3-folder."},
	"NoSuchBucket":                 {"the bucket does not exist", "Create the bucket, or correct --snapshot-s3-bucket and --snapshot-s3-endpoint."},
	"InvalidAccessKeyId":           {"the S3 server does not know the access key ID", checkKeys},
	"SignatureDoesNotMatch":        {"the S3 secret key is wrong", checkKeys},
	"ExpiredToken":                 {"the temporary S3 credentials have expired", checkKeys},
	"AccessDenied":                 {"the S3 server denies access", "Grant the permissions in manifests/backup/bucket-policy.json."},
	"AuthorizationHeaderMalformed": {"the S3 server expects another region", checkRegion},
	"PermanentRedirect":            {"the bucket is at another endpoint", checkRegion},
	"RequestTimeTooSkewed":         {"the clocks of the member and the S3 server differ", "Synchronise the member's clock."},
	"Certificate": {"the S3 server's certificate is not trusted",
		"Pass the server's CA with --snapshot-s3-ca-file, and check the host name in --snapshot-s3-endpoint."},
	"FolderHangs": {"the backup directory does not respond",
		"Check the file system that holds --snapshot-dir, and its file server."},
	"NotWritable": {"the backup directory is not writable",
		"Mount --snapshot-dir read-write, and make the user that runs the member its owner."},

	"credentials": {"the member cannot read the S3 credentials, the CA file or the file of encryption recipients",
		"Check --snapshot-s3-credentials-file and its credential_process, --snapshot-s3-role, " +
			"--snapshot-s3-ca-file and --snapshot-encrypt-to."},
	"refused":     {"the S3 server rejects the requests", "Check the credentials, the bucket, the region and --snapshot-s3-bucket-lookup-type."},
	"unreachable": {"the S3 server does not answer", "Check --snapshot-s3-endpoint, and the network between the member and the S3 server."},
	"full":        {"the backup location is full", "Add space to the backup location, or keep fewer snapshots with --snapshot-retention."},
	"no_space":    {"the member's disk has no room for a copy of the store", "Free up space on the data directory's disk."},
	"damaged":     {"a snapshot or the member's store is corrupt", "Check the disks of the backup location and of the member."},
}

// snapshotFailure says why the last attempt of a member has failed, if it has.
func snapshotFailure(p *probedMember) (f finding, failing bool) {
	series := p.metrics["keelson_snapshot_failing"].GetMetric()
	if len(series) == 0 {
		return f, false
	}
	cause := labelOf(series[0], "cause")
	advice, known := snapshotAdvice[cause]
	if !known {
		advice = snapshotAdvice[labelOf(series[0], "reason")]
	}
	f = finding{levelError, snapshotsCheck, p.Name, "scheduled snapshots are failing, because ", "The member's server log contains the full error."}
	if p.Role != roleLeader {
		f.Level = levelWarning
		f.Text = "scheduled snapshots will fail when this member becomes the leader, because "
	}
	f.Text += cmp.Or(advice.text, "of an error that is in the server log")
	if cause != "" {
		f.Text += " (" + cause + ")"
	}
	if advice.do != "" {
		f.Do = advice.do + " " + f.Do
	}
	return f, true
}

// snapshotAge says whether the leader's newest snapshot is as recent as the schedule wants it.
func snapshotAge(p *probedMember, now time.Time) finding {
	const look = "Look for \"scheduled snapshot\" in the member's server log. " +
		"Until scheduled snapshots work, save snapshots manually: keelsonctl snapshot save LOCATION"
	at := func(metric string) time.Time { return time.Unix(int64(p.metrics.value(metric)), 0) }
	if p.metrics.value(dueMetric) == 0 {
		return finding{levelWarning, snapshotsCheck, p.Name,
			"no snapshot is known yet. Either the first snapshot is still being taken, or the backup location does not respond", look}
	}
	age := duration.HumanDuration(max(now.Sub(at("keelson_snapshot_last_success_timestamp_seconds")), 0))
	f := finding{levelOK, snapshotsCheck, p.Name, "the newest snapshot is " + age + " old", ""}
	// A snapshot that is being made is not overdue.
	usual := time.Minute + 2*time.Duration(p.metrics.value("keelson_snapshot_duration_seconds")*float64(time.Second))
	if late := now.Sub(at(dueMetric)); late > usual {
		f.Level = levelWarning
		f.Text += ", and the next one is overdue by " + duration.HumanDuration(late)
		f.Do = look
		if late > time.Hour { // as for the alert KeelsonBackupOverdue
			f.Level = levelError
		}
	}
	return f
}

func countObjects(n float64) string {
	return humanize.Commaf(n) + " " + english.PluralWord(int(n), "object", "")
}

// compareWithSnapshots looks for a store that has lost what the snapshots have. A cluster that begins anew may get a
// new id, and its API server writes some hundred objects at once.
func compareWithSnapshots(p *probedMember) []finding {
	stored := p.metrics.by("keelson_snapshot_objects", "origin")
	keys := p.metrics.value("etcd_debugging_mvcc_keys_total")
	most := max(stored["own"], stored["other"])
	const otherwise = " If this cluster does not need those snapshots, give the cluster its own backup location."
	switch {
	case keys == 0 && most > 0:
		return []finding{{levelError, snapshotsCheck, p.Name,
			fmt.Sprintf("the cluster is empty, but a snapshot in its backup location contains %s", countObjects(most)), restoreIt + otherwise}}
	case keys < stored["other"]/2:
		return []finding{{levelWarning, snapshotsCheck, p.Name,
			fmt.Sprintf("the cluster has %s, but its backup location contains a snapshot with a different cluster ID that has %s",
				countObjects(keys), humanize.Commaf(stored["other"])), restoreIt + otherwise}}
	}
	return nil
}
