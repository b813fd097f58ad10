// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"keelson.io/keelson/metrics"
)

func TestExamineLocation(t *testing.T) {
	type location = metrics.BackupLocation
	type why = metrics.Temporary
	for text, test := range map[string]struct {
		set   func(*location)
		level level
	}{
		"sees the leader's backups":       {func(m *location) { m.SetShared() }, levelOK},
		"do not share":                    {func(m *location) { m.SetNotShared() }, levelError},
		"vanish with the container":       {func(m *location) { m.SetTemporary(why{Cause: "container"}) }, levelError},
		"in a temporary directory":        {func(m *location) { m.SetTemporary(why{Cause: "of a later release"}) }, levelError},
		"The data directory is temporary": {func(m *location) { m.SetTemporary(why{Cause: "memory", WithData: true}) }, levelWarning},
	} {
		reg := prometheus.NewRegistry()
		test.set(metrics.NewBackupLocation(reg))
		families, err := reg.Gather()
		if err != nil {
			t.Fatal(err)
		}
		p := &probedMember{metrics: scrape{families[0].GetName(): families[0]}}
		e := &examination{Findings: examineLocation(p)}
		if len(e.Findings) != 1 || e.Findings[0].Level != test.level || !strings.Contains(e.Findings[0].Text, text) {
			t.Errorf("want %s, %s: %+v", test.level, text, e.Findings)
		}
		stored := finding{Level: levelOK, Check: walArchiveCheck}
		e.add(stored)
		e.dropFalseOKs()
		if trusted := slices.Contains(e.Findings, stored); trusted != (test.level != levelError) {
			t.Errorf("%s: the findings are %+v", text, e.Findings)
		}
	}
}
