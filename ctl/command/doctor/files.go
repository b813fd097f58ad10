// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/repair"
	"keelson.io/keelson/repair/salvage"
	"keelson.io/keelson/repair/spare"
	"keelson.io/keelson/sqlstore/boltfile"
)

const (
	filesCheck  = "store and WAL"
	spareCheck  = "spare snapshot"
	spareMetric = "keelson_spare_snapshot_timestamp_seconds"
)

// files reads the store and the WAL of a stopped member. It returns true if they have a fault.
func (e *examination) files(ctx context.Context, dir datadir.Dir) (hasFault bool) {
	if _, err := os.Stat(dir.WAL); err != nil { // machine asks for --wal-dir
		return false
	}
	report, err := salvage.Examine(ctx, dir)
	switch {
	case errors.Is(err, disk.ErrHeld), errors.Is(err, boltfile.ErrInUse):
		if _, err := runningOn(dir); err != nil {
			e.add(finding{levelWarning, filesCheck, dir.Data, "not checked, because another process has locked the data directory",
				"That is normal while the member is running. If the member fails to start, keep it from restarting, and run doctor again."})
		}
	case datadir.IsDamage(err):
		e.add(finding{levelError, filesCheck, dir.Data, err.Error(), repair.First})
		return true
	case err != nil:
		e.add(finding{levelWarning, filesCheck, dir.Data, fmt.Sprint("not checked: ", err), otherUser(err)})
	case len(report.Faults) > 0:
		e.add(finding{levelError, filesCheck, dir.Data, strings.Join(report.Faults, ". Also, "), report.Advice()})
		return true
	case report.Doubt != "":
		e.add(finding{levelWarning, filesCheck, dir.Data, "no fault was found, but " + report.Doubt + ". " + report.UncheckedText(),
			"This matters only if the machine has lost power. In that case, compare these objects with their sources."})
	case report.Unchecked > 0:
		e.add(finding{levelOK, filesCheck, dir.Data, "no fault was found in the rows or in the WAL. " + report.UncheckedText(),
			"This matters only if the machine has lost power. This command lists the affected keys, and changes nothing:\n  " + report.Listing})
	default:
		e.add(finding{levelOK, filesCheck, dir.Data, "no fault was found in any row of the store, or in the newer entries of the WAL", ""})
	}
	return false
}

// spareIn judges the files of a keelson that has no record of backups.
func (e *examination) spareIn(ctx context.Context, dir datadir.Dir) {
	if _, err := os.Stat(dir.Store()); err != nil || repair.HasBackups(dir) {
		return
	}
	all, err := spare.List(ctx, dir)
	switch {
	case err != nil:
		e.add(finding{levelWarning, spareCheck, dir.Data, fmt.Sprint("not checked: ", err), otherUser(err)})
	case len(all) == 0:
		e.add(lacksSpare(dir.Data))
	default:
		e.add(hasSpare(dir.Data, time.Since(all[len(all)-1].Time)))
	}
}

// examineSpare judges the metrics of a cluster without a schedule.
func examineSpare(members []*probedMember, now time.Time) (found []finding) {
	for _, p := range members {
		if made := p.metrics.value(spareMetric); made > 0 {
			found = append(found, hasSpare(p.Name, now.Sub(time.Unix(int64(made), 0))))
		} else if p.metrics[spareMetric] != nil {
			found = append(found, lacksSpare(p.Name))
		}
	}
	return found
}

func hasSpare(of string, age time.Duration) finding {
	return finding{levelOK, spareCheck, of,
		duration.HumanDuration(max(age, 0)) + " old. It is on the member's own disk, so it does not help if that disk is lost", ""}
}

func lacksSpare(of string) finding {
	return finding{levelWarning, spareCheck, of,
		"the member has neither a spare snapshot nor backups, so all of its data may be lost if a power cut corrupts its store",
		"Set up backups (see docs/backup.md). A member keeps a spare snapshot only if it has enough free space, its store fits " +
			"--spare-snapshot-max-bytes, and --history-retention keeps Secrets for at least a day (see " + repair.Runbook + ")."}
}
