// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/metrics"
)

// scheduled returns a member with 100 keys whose schedule is well, except for a change.
func scheduled(t *testing.T, role string, now time.Time, change func(*metrics.Snapshots)) *probedMember {
	t.Helper()
	reg := prometheus.NewRegistry()
	metrics.NewStore(reg, func() metrics.StoreStats { return metrics.StoreStats{Keys: 100} })
	m := metrics.NewSnapshots(reg, archive.Reasons)
	m.LastSuccess.Set(float64(now.Add(-5 * time.Hour).Unix()))
	m.Due.Set(float64(now.Unix()))
	change(m)
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	p := &probedMember{Role: role, metrics: scrape{}}
	for _, family := range families {
		p.metrics[family.GetName()] = family
	}
	return p
}

func TestExamineSnapshots(t *testing.T) {
	now := time.Now()
	type snapshots = metrics.Snapshots
	leader := func(change func(*snapshots)) *probedMember { return scheduled(t, roleLeader, now, change) }
	late := func(by time.Duration, took float64) *probedMember {
		return leader(func(m *snapshots) { m.Due.Sub(by.Seconds()); m.LastDuration.Set(took) })
	}
	failing := func(role, reason, cause string) *probedMember {
		return scheduled(t, role, now, func(m *snapshots) { m.Failing.WithLabelValues(reason, cause).Set(1) })
	}
	stored := func(origin string, objects float64) *probedMember {
		return leader(func(m *snapshots) { m.Objects.WithLabelValues(origin).Set(objects) })
	}
	well := late(0, 0)
	follower := scheduled(t, roleFollower, now, func(m *snapshots) { m.Due.Set(1) })
	for _, test := range []struct {
		members []*probedMember
		level   level
		text    string
	}{
		{[]*probedMember{{metrics: scrape{}}}, levelWarning, "no backups are scheduled"},
		{[]*probedMember{follower, well, {Role: roleDown}}, levelOK, "5h old"},
		{[]*probedMember{late(10*time.Minute, 600)}, levelOK, "5h old"},
		{[]*probedMember{late(10*time.Minute, 1)}, levelWarning, "overdue by 10m"},
		{[]*probedMember{late(2*time.Hour, 1)}, levelError, "overdue"},
		{[]*probedMember{leader(func(m *snapshots) { m.Due.Set(0) })}, levelWarning, "no snapshot is known"},
		{[]*probedMember{failing(roleLeader, "refused", "NoSuchBucket")}, levelError, "the bucket does not exist"},
		{[]*probedMember{failing(roleLeader, "refused", "SlowDown")}, levelError, "rejects the requests (SlowDown)"},
		{[]*probedMember{failing(roleLeader, "other", "Clone")}, levelError, "is a clone"},
		{[]*probedMember{failing(roleLeader, "other", "")}, levelError, "in the server log"},
		{[]*probedMember{well, failing(roleFollower, "credentials", "")}, levelWarning, "when this member becomes the leader"},
		{[]*probedMember{well, {Role: roleFollower, metrics: scrape{}}}, levelWarning, "has no snapshot schedule"},
		{[]*probedMember{follower, {Role: roleLeader, Server: "etcd"}}, levelError, "has no snapshot schedule"},
		{[]*probedMember{stored("own", 5000)}, levelOK, "old"},
		{[]*probedMember{stored("other", 150)}, levelOK, "old"},
		{[]*probedMember{stored("other", 5000)}, levelWarning,
			"has 100 objects, but its backup location contains a snapshot with a different cluster ID that has 5,000"},
	} {
		found := examineSnapshots(test.members, now)
		if f := found[len(found)-1]; f.Level != test.level || !strings.Contains(f.Text, test.text) || (f.Do == "") != (f.Level == levelOK) {
			t.Errorf("want %s, %s: %+v", test.level, test.text, found)
		}
	}
	for _, reason := range archive.Reasons {
		if _, known := snapshotAdvice[reason]; !known && reason != "other" {
			t.Errorf("there is no advice for %s", reason)
		}
	}
}

// TestAdviceNeedsQuorum checks that doctor advises a change of the members only to a cluster that can make one, and
// that the way back to a quorum comes first.
func TestAdviceNeedsQuorum(t *testing.T) {
	for _, test := range []struct {
		alive  int
		leader uint64
		remove bool
	}{{2, 1, true}, {2, 0, false}, {1, 0, false}, {1, 1, false}} {
		c := &clusterChecker{examination: &examination{Members: []*probedMember{{Role: roleDown}, {Role: roleDown}, {Role: roleDown}}}}
		for _, p := range c.Members[:test.alive] {
			p.Role = roleFollower
			p.status = &pb.StatusResponse{Leader: test.leader}
		}
		c.checkQuorum()
		if text := c.text(cli.Unbroken); strings.Contains(text, "member remove") != test.remove || c.Findings[0].Check != "quorum" {
			t.Errorf("%+v:\n%s", test, text)
		}
	}
}
