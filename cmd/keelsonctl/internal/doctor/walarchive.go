// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	dto "github.com/prometheus/client_model/go"
	"k8s.io/apimachinery/pkg/util/duration"
)

const (
	walArchiveCheck    = "stored-log"
	secondClusterCheck = "second-cluster"
	archiveMetric      = "keelson_snapshot_log_"
	listPeriods        = "keelsonctl snapshot ls LOCATION lists the periods."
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
			f := finding{levelWarning, walArchiveCheck, p.Name, "does not store the log while it leads",
				"Run all members as keelson, with the same --snapshot-log-interval."}
			if p.Role == roleLeader {
				f.Level = levelError
			}
			found = append(found, f)
		}
		if p.metrics.value(archiveMetric+"forks_total") > 0 {
			found = append(found, finding{levelError, walArchiveCheck, p.Name,
				"has found a fork since its start: another machine has stored a log under this cluster's timeline",
				"Stop the cloned machine, or give it a backup location of its own. " + listPeriods})
		}
		if n := p.metrics.value(archiveMetric + "gaps_total"); n > 0 {
			found = append(found, finding{levelWarning, walArchiveCheck, p.Name, fmt.Sprintf("has noticed gaps in the log since its start (%.0f)", n),
				"The member's log says why. " + listPeriods})
		}
	}
	return found
}

// archiveAge says how much would be lost with all members.
func archiveAge(p *probedMember, complete float64, now time.Time) finding {
	const look = "The member's log says why. Until the log is stored, make snapshots by hand: keelsonctl snapshot save LOCATION"
	if complete == 0 {
		return finding{levelWarning, walArchiveCheck, p.Name,
			"no write is known to be stored yet: the first snapshot is being made, or the backup location does not answer", look}
	}
	age := max(now.Sub(time.Unix(int64(complete), 0)), 0)
	// The slack is for the clocks of two machines, and for the time that doctor takes.
	usual := 30*time.Second + 3*archiveInterval(p)
	if age <= usual {
		return finding{levelOK, walArchiveCheck, p.Name, "all writes up to " + duration.HumanDuration(age) + " ago are stored", ""}
	}
	f := finding{levelWarning, walArchiveCheck, p.Name, "the log is late: the writes of the last " + duration.HumanDuration(age) + " are not stored", look}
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
				fmt.Sprintf("the log has a gap from %s to %s", to, edges[strconv.Itoa(i-1)+"from"]),
				"Only snapshots can be restored in it. " + listPeriods})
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
			fmt.Sprintf("two clusters have served, so \"latest\" is refused: the one that %s leads is %s, and the other %s. "+
				"The members are those of their last snapshots", p.Name, show(sides[i]), show(other)),
			fmt.Sprintf("Choose the one that counts, and stop the other. To keep the timeline %[1]s, run: %[3]s%[2]s. "+
				"To keep the timeline %[2]s, run: %[3]s%[1]s. Either gives up the writes that only the dropped timeline has. "+
				"A restore bumps the revision, so compare the times. If both are meant to run, first give one a backup location of its own.", own, plain(id), drop)}
		if labelOf(other, "side") == "foreign" {
			f.Level = levelWarning
			f.Check = walArchiveCheck
			f.Do += " They are of different stores, so also move the snapshots of the wrong one away."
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
		stored := fmt.Sprintf("the timeline %s has stored its log in this cluster's backup location %s ago", plain(id), duration.HumanDuration(age))
		found = append(found, finding{levelWarning, walArchiveCheck, p.Name, `a restore of "latest" is refused, or takes another cluster: ` + stored,
			listPeriods + " If its cluster runs, give it a backup location of its own. If nobody needs its writes, run: " +
				"keelsonctl snapshot prune LOCATION --drop-log " + plain(id) + " (if it is of another store, also move its snapshots away). " +
				"Until then, restore with --timeline."})
	}
	n := p.metrics.value(archiveMetric + "other_timelines")
	if n == 0 || len(found) > 0 {
		return found
	}
	f := finding{levelOK, walArchiveCheck, p.Name, fmt.Sprintf("the backup location has the logs of other timelines (%.0f), with their Secrets", n),
		"The log from before a restore goes by itself, after --snapshot-log-retention."}
	if p.metrics[archiveMetric+"rivals"] == nil { // its release does not tell which kind they are
		f.Level = levelWarning
		f.Do += " " + listPeriods + " snapshot prune --drop-log is only for a timeline that nobody needs: its points in time are then lost."
	}
	return []finding{f}
}

func archiveInterval(p *probedMember) time.Duration {
	return time.Duration(p.metrics.value(archiveMetric+"interval_seconds") * float64(time.Second))
}
