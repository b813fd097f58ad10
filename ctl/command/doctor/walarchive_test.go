// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"keelson.io/keelson/metrics"
)

func TestExamineWALArchive(t *testing.T) {
	now := time.Unix(1e9, 0)
	type shipping = metrics.Shipping
	leader := func(change func(*shipping)) *probedMember {
		reg := prometheus.NewRegistry()
		m := metrics.NewShipping(reg, nil)
		m.Interval.Set(5)
		m.Complete.Set(float64(now.Unix() - 3))
		change(m)
		families, err := reg.Gather()
		if err != nil {
			t.Fatal(err)
		}
		p := &probedMember{Role: roleLeader, metrics: scrape{}}
		for _, family := range families {
			p.metrics[family.GetName()] = family
		}
		return p
	}
	twoPeriods := leader(func(m *shipping) {
		for i, labels := range [][]string{{"1", "from"}, {"1", "to"}, {"0", "from"}, {"0", "to"}} {
			m.Periods.WithLabelValues(labels...).Set(float64(60 * i))
		}
	})
	rival := func(kind string) *probedMember {
		return leader(func(m *shipping) {
			m.RivalWrites.WithLabelValues("8f").Set(60)
			if kind != "" {
				m.Sides.WithLabelValues("own", "7e", "a,b", "/backups").Set(50)
				m.Sides.WithLabelValues(kind, "8f", "c", "/backups").Set(1e9)
				m.SideWrites.WithLabelValues("8f").Set(60)
			}
		})
	}
	for _, test := range []struct {
		members []*probedMember
		level   level
		text    string
	}{
		{[]*probedMember{leader(func(*shipping) {})}, levelOK, "up to 3s ago"},
		{[]*probedMember{leader(func(m *shipping) { m.Complete.Set(0) })}, levelWarning, "no write is known"},
		{[]*probedMember{leader(func(m *shipping) { m.Complete.Sub(60) })}, levelWarning, "is behind"},
		{[]*probedMember{leader(func(m *shipping) { m.Complete.Sub(600) })}, levelError, "is behind"},
		{[]*probedMember{leader(func(m *shipping) { m.Forks.Inc() })}, levelError, "fork"},
		{[]*probedMember{leader(func(m *shipping) { m.Gaps.Inc() })}, levelWarning, "1 gap in"},
		{[]*probedMember{leader(func(m *shipping) { m.OtherTimelines.Set(1) })}, levelOK, "other timelines"},
		{[]*probedMember{rival("other")}, levelError, "7e of a,b, up to rev:50 (1970-01-01T00:00:00Z). The other cluster is the timeline 8f of c, up to rev:1000000000 (1970-01-01T00:01:00Z)"},
		{[]*probedMember{rival("foreign")}, levelWarning, "two clusters have served"},
		{[]*probedMember{rival("")}, levelWarning, `"latest" is rejected`},
		{[]*probedMember{twoPeriods}, levelWarning, "gap from 1970-01-01T00:01:00Z to 1970-01-01T00:02:00Z"},
		{[]*probedMember{twoPeriods}, levelOK, "from 1970-01-01T00:02:00Z to 1970-01-01T00:03:00Z can be restored"},
		{[]*probedMember{twoPeriods, {Role: roleFollower, Server: "etcd"}}, levelWarning, "WAL archiving turned off"},
	} {
		found := examineWALArchive(test.members, now)
		if !slices.ContainsFunc(found, func(f finding) bool { return f.Level == test.level && strings.Contains(f.Text, test.text) }) {
			t.Errorf("want %s, %s: %+v", test.level, test.text, found)
		}
	}
}
