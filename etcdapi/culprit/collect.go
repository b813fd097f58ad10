// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package culprit

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"keelson.io/keelson/metrics"
)

var (
	culpritDesc = prometheus.NewDesc("keelson_quota_culprit_bytes",
		"Bytes in objects and in history of the consumers that fill the store or a limit. Only reported from 80% usage.",
		[]string{"kind", "culprit", "cause", "managers"}, nil)
	loopDesc = prometheus.NewDesc("keelson_hot_object_writes_per_second",
		"Writes per second of the objects that are rewritten in a loop, for at most ten objects.", []string{"object", "managers"}, nil)
	limitDesc = prometheus.NewDesc("keelson_quota_limit_bytes",
		"The limits of --quota-limits.", []string{"limit"}, nil)
	limitUsedDesc = prometheus.NewDesc("keelson_quota_limit_used_bytes",
		"Objects and history that count against a limit of --quota-limits.", []string{"limit"}, nil)
	refusalsDesc = prometheus.NewDesc("keelson_quota_limit_refusals_total",
		"Writes that this member has refused because of a limit of --quota-limits.", []string{"limit"}, nil)
)

// Describe sends the descriptions.
func (f *Finder) Describe(ch chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{culpritDesc, loopDesc, limitDesc, limitUsedDesc, refusalsDesc} {
		ch <- desc
	}
}

// Collect sends the limits, and the culprits of the last look.
func (f *Finder) Collect(ch chan<- prometheus.Metric) {
	// Names that are withheld or cut can be equal, and a series that comes twice would fail the whole scrape.
	type series struct {
		desc   *prometheus.Desc
		labels [4]string
		n      int
	}
	sums := map[series]float64{}
	add := func(desc *prometheus.Desc, value float64, labels ...string) {
		s := series{desc: desc, n: len(labels)}
		for i, text := range labels {
			s.labels[i] = label(text)
		}
		sums[s] += value
	}
	for _, l := range f.opts.Report(0).Limits {
		add(limitDesc, float64(l.Bytes), l.Name)
		add(limitUsedDesc, float64(l.UsedBytes), l.Name)
		add(refusalsDesc, float64(l.Refusals), l.Name)
	}
	for _, c := range *f.newest.Load() {
		name := c.Name
		managers := strings.Join(c.Managers(), ", ")
		if c.Kind == Loop {
			add(loopDesc, c.WritesPerSecond, name, managers)
			continue
		}
		if c.Kind == Quota && !c.survey.objects {
			name = metrics.OtherLabel
		}
		cause := "objects"
		if c.byHistory() {
			cause = "history"
		}
		add(culpritDesc, float64(c.Bytes+c.HistoryBytes), string(c.Kind), name, cause, managers)
	}
	for s, value := range sums {
		kind := prometheus.GaugeValue
		if s.desc == refusalsDesc {
			kind = prometheus.CounterValue
		}
		ch <- prometheus.MustNewConstMetric(s.desc, kind, value, s.labels[:s.n]...)
	}
}

// maxLabelBytes is the length that no other label of keelson exceeds.
const maxLabelBytes = 253

// label returns a text as the value of a label. A long one loses its middle.
func label(text string) string {
	if half := (maxLabelBytes - len("...")) / 2; len(text) > maxLabelBytes {
		text = text[:half] + "..." + text[len(text)-half:]
	}
	return strings.ToValidUTF8(text, "")
}
