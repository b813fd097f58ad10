// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"strings"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"
)

// TestFullHistory wants a warning only if little is left, because ordinary writes fill a history too.
func TestFullHistory(t *testing.T) {
	for pods, want := range map[time.Duration]level{time.Hour: levelWarning, 6 * time.Hour: levelOK} {
		family := &dto.MetricFamily{}
		for resource, reach := range map[string]time.Duration{"nodes": 9 * time.Hour, "pods": pods} {
			family.Metric = append(family.Metric, &dto.Metric{
				Label: []*dto.LabelPair{{Name: new("resource"), Value: new(resource)}},
				Gauge: &dto.Gauge{Value: new(float64(time.Now().Add(-reach).Unix()))},
			})
		}
		member := &probedMember{metrics: scrape{crowdedMetric: family, crowdedSinceMetric: family}}
		member.Name = "a"
		found := examineCrowding([]*probedMember{member})
		if len(found) != 1 || found[0].Level != want || !strings.HasSuffix(found[0].Text, "for the resources pods, nodes") {
			t.Errorf("with %v of Pods, doctor has found %+v", pods, found)
		}
	}
}
