// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"keelson.io/keelson/metrics"
)

func TestExamineRehearsal(t *testing.T) {
	now := time.Unix(1e9, 0)
	saw := func(age time.Duration, failure string) *probedMember {
		reg := prometheus.NewRegistry()
		metrics.NewRehearsals(reg).Set(now.Add(-age), failure, 12.5)
		families, err := reg.Gather()
		if err != nil {
			t.Fatal(err)
		}
		p := &probedMember{metrics: scrape{}}
		for _, family := range families {
			p.metrics[family.GetName()] = family
		}
		return p
	}
	down := &probedMember{Role: roleDown}
	unaware := &probedMember{metrics: scrape{}}
	if found := examineRehearsal([]*probedMember{down, unaware}, now); found != nil {
		t.Errorf("without a rehearsal: %+v", found)
	}
	for _, test := range []struct {
		members []*probedMember
		level   level
		text    string
	}{
		{[]*probedMember{down, saw(5*time.Hour, ""), unaware}, levelOK, "5h ago, restored the latest point in time in 12.5 s"},
		{[]*probedMember{saw(-time.Hour, "")}, levelOK, "0s ago"},
		{[]*probedMember{saw(48*time.Hour, "")}, levelOK, "restored"},
		{[]*probedMember{saw(49*time.Hour, "")}, levelWarning, "overdue"},
		{[]*probedMember{saw(49*time.Hour, "damaged")}, levelError, "failed, so"},
		{[]*probedMember{saw(72*time.Hour, "damaged"), saw(5*time.Hour, "")}, levelOK, "5h ago"},
		{[]*probedMember{saw(5*time.Hour, "damaged"), saw(29*time.Hour, "")}, levelError, "5h ago, failed"},
	} {
		found := examineRehearsal(test.members, now)
		if len(found) != 1 || found[0].Level != test.level || !strings.Contains(found[0].Text, test.text) ||
			(found[0].Do == "") != (test.level == levelOK) {
			t.Errorf("want %s, %s: %+v", test.level, test.text, found)
		}
	}
}
