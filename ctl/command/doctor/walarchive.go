// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/dustin/go-humanize/english"
	dto "github.com/prometheus/client_model/go"
	"k8s.io/apimachinery/pkg/util/duration"
)

const (
	walArchiveCheck    = "stored-log"
	secondClusterCheck = "second-cluster"
	archiveMetric      = "keelson_snapshot_log_"
	listPeriods        = "'keelsonctl snapshot ls LOCATION' lists the periods that can be restored."
)

// examineWALArchive checks the WAL archive, which the leader writes, by the metrics of the members.
func examineWALArchive(members []*probedMember, now time.Time) (found []finding) {
	archives := func(p *probedMember) bool { return p.metrics[archiveMetric+"interval_seconds"] != nil }
	if !slices.ContainsFunc(members, archives) {
		return nil
	}
	var complete float64 // a new leader may not know it yet
	for _, p := range members {
		complete = max(complete, p.metrics.value(archiveMetric+"complete_timestamp_seconds"))
	}
	for _, p := range members {
		switch {
		case archives(p) && p.Role == roleLeader:
			found = slices.Concat(found, []finding{archiveAge(p, complete, now)}, archivePeriods(p), otherTimelines(p, now))
		case !archives(p) && p.featuresKnown():
			f := finding{levelWarning, walArchiveCheck, p.Name, "has WAL archiving turned off, so no writes are archived while it is the leader",
				"Run keelson on all members, with the same --snapshot-log-interval."}
			if p.Role == roleLeader {
				f.Level = levelError
			}
			found = append(found, f)
		}
		if p.metrics.value(archiveMetric+"forks_total") > 0 {
			found = append(found, finding{levelError, walArchiveCheck, p.Name,
				"has found a fork in the WAL archive since it started. Another machine has archived its WAL under this cluster's timeline",
				"Stop the cloned machine, or give it its own backup location. " + listPeriods})
		}
		if n := p.metrics.value(archiveMetric + "gaps_total"); n > 0 {
			found = append(found, finding{levelWarning, walArchiveCheck, p.Name,
				fmt.Sprintf("has found %s in the WAL archive since it started", english.Plural(int(n), "gap", "")),
				"The member's server log shows the cause. " + listPeriods})
		}
	}
	return found
}

// archiveAge says how much would be lost with all members.
func archiveAge(p *probedMember, complete float64, now time.Time) finding {
	const look = "The member's server log shows the cause. " +
		"Until WAL archiving works, save snapshots manually: keelsonctl snapshot save LOCATION"
	if complete == 0 {
		return finding{levelWarning, walArchiveCheck, p.Name,
			"no write is known to be archived yet. Either the first snapshot is still being taken, or the backup location does not respond",
			look}
	}
	age := max(now.Sub(time.Unix(int64(complete), 0)), 0)
	// The slack is for the clocks of two machines, and for the time that doctor takes.
	usual := 30*time.Second + 3*archiveInterval(p)
	if age <= usual {
		return finding{levelOK, walArchiveCheck, p.Name, "all writes up to " + duration.HumanDuration(age) + " ago are archived", ""}
	}
	f := finding{levelWarning, walArchiveCheck, p.Name,
		"WAL archiving is behind, so the writes of the last " + duration.HumanDuration(age) + " are not archived", look}
	if age > usual+5*time.Minute {
		f.Level = levelError
	}
	return f
}

// archivePeriods names the periods that can be restored, and the gaps between them.
func archivePeriods(p *probedMember) (found []finding) {
	edges := map[string]string{}
	for _, series := range p.metrics[archiveMetric+"period_timestamp_seconds"].GetMetric() {
		edges[labelOf(series, "period")+labelOf(series, "edge")] = time.Unix(int64(series.GetGauge().GetValue()), 0).UTC().Format(time.RFC3339)
	}
	for i := len(edges)/2 - 1; i >= 0; i-- { // 0 is the newest
		from, to := edges[strconv.Itoa(i)+"from"], edges[strconv.Itoa(i)+"to"]
		found = append(found, finding{levelOK, walArchiveCheck, p.Name, fmt.Sprintf("every point in time from %s to %s can be restored", from, to), ""})
		if i > 0 {
			found = append(found, finding{levelWarning, walArchiveCheck, p.Name,
				fmt.Sprintf("the WAL archive has a gap from %s to %s", to, edges[strconv.Itoa(i-1)+"from"]),
				"Within the gap, you can restore only snapshots, not arbitrary points in time. " + listPeriods})
		}
	}
	return found
}

// splitBrain shows both sides of each pair of clusters that have served, by the timeline of the other one.
func splitBrain(p *probedMember) map[string]finding {
	written := p.metrics.by(archiveMetric+"side_timestamp_seconds", "timeline")
	show := func(side *dto.Metric) string {
		id := labelOf(side, "timeline")
		return fmt.Sprintf("the timeline %s of %s, up to rev:%.0f (%s)", plain(id), plain(labelOf(side, "members")),
			side.GetGauge().GetValue(), time.Unix(int64(written[id]), 0).UTC().Format(time.RFC3339))
	}
	sides := p.metrics[archiveMetric+"side_revision"].GetMetric()
	i := slices.IndexFunc(sides, func(side *dto.Metric) bool { return labelOf(side, "side") == "own" })
	found := map[string]finding{}
	for _, other := range sides {
		if i < 0 || other == sides[i] {
			continue
		}
		own := plain(labelOf(sides[i], "timeline"))
		id := labelOf(other, "timeline")
		drop := "keelsonctl snapshot prune " + plain(labelOf(other, "backups")) + " --drop-log "
		f := finding{levelError, secondClusterCheck, "",
			fmt.Sprintf("two clusters have served clients (split brain), so a restore of \"latest\" is rejected. "+
				"The cluster that %s leads is %s. The other cluster is %s. The member names come from each cluster's last snapshot",
				p.Name, show(sides[i]), show(other)),
			fmt.Sprintf("Decide which cluster to keep, and stop the other one. Compare their times, not their revisions, because a restore "+
				"bumps the revision. If both clusters are meant to run, first give one of them its own backup location.\n"+
				"To keep the timeline %[1]s, run:\n  %[3]s%[2]s\nTo keep the timeline %[2]s, run:\n  %[3]s%[1]s\n"+
				"Either command discards the writes that only the dropped timeline contains.", own, plain(id), drop)}
		if labelOf(other, "side") == "foreign" {
			f.Level = levelWarning
			f.Check = walArchiveCheck
			f.Do += " The two clusters have unrelated stores, so also move the dropped cluster's snapshots out of the backup location."
		}
		found[id] = f
	}
	return found
}

// otherTimelines tells a split brain from a predecessor. A WAL archive without a snapshot has no sides to show.
func otherTimelines(p *probedMember, now time.Time) (found []finding) {
	lastArchived := p.metrics.by(archiveMetric+"rival_timestamp_seconds", "timeline")
	split := splitBrain(p)
	for _, id := range slices.Sorted(maps.Keys(lastArchived)) {
		if f, both := split[id]; both {
			found = append(found, f)
			continue
		}
		age := max(now.Sub(time.Unix(int64(lastArchived[id]), 0)), 0)
		stored := fmt.Sprintf("the timeline %s archived its WAL in this cluster's backup location %s ago",
			plain(id), duration.HumanDuration(age))
		found = append(found, finding{levelWarning, walArchiveCheck, p.Name,
			stored + `, so a restore of "latest" is rejected or restores the wrong cluster`,
			listPeriods + " If that timeline's cluster is still running, give it its own backup location. " +
				"If nobody needs that timeline's writes, run:\n  keelsonctl snapshot prune LOCATION --drop-log " + plain(id) + "\n" +
				"If the timeline belongs to an unrelated store, also move its snapshots away. Until then, pass --timeline to every restore."})
	}
	n := p.metrics.value(archiveMetric + "other_timelines")
	if n == 0 || len(found) > 0 {
		return found
	}
	return []finding{{levelOK, walArchiveCheck, p.Name,
		fmt.Sprintf("the backup location also contains the WAL archives of other timelines (%.0f), including their Secrets", n),
		"The WAL archive from before a restore is deleted automatically after --snapshot-log-retention."}}
}

func archiveInterval(p *probedMember) time.Duration {
	return time.Duration(p.metrics.value(archiveMetric+"interval_seconds") * float64(time.Second))
}
