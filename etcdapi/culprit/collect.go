// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package culprit

import (
	"github.com/prometheus/client_golang/prometheus"

	"keelson.io/keelson/metrics"
)

var (
	culpritDesc = prometheus.NewDesc("keelson_quota_culprit_bytes",
		"Bytes in objects and in history of the resources that fill the store, or of a limit. Only reported from 80% usage.",
		[]string{"kind", "culprit", "cause"}, nil)
	loopDesc = prometheus.NewDesc("keelson_hot_object_writes_per_second",
		"Writes per second of the fastest object of a resource that is rewritten in a loop.", []string{"resource"}, nil)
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
	// Several culprits can have the same labels, and a series that comes twice would fail the whole scrape.
	values := map[series]float64{}
	for _, l := range f.opts.Report(0).Limits {
		values[seriesOf(limitDesc, l.Name)] += float64(l.Bytes)
		values[seriesOf(limitUsedDesc, l.Name)] += float64(l.UsedBytes)
		values[seriesOf(refusalsDesc, l.Name)] += float64(l.Refusals)
	}
	for _, c := range *f.newest.Load() {
		if c.Kind == Loop {
			s := seriesOf(loopDesc, c.publicName())
			values[s] = max(values[s], c.WritesPerSecond)
			continue
		}
		cause := "objects"
		if c.byHistory() {
			cause = "history"
		}
		values[seriesOf(culpritDesc, string(c.Kind), c.publicName(), cause)] += float64(c.Bytes + c.HistoryBytes)
	}
	for s, value := range values {
		kind := prometheus.GaugeValue
		if s.desc == refusalsDesc {
			kind = prometheus.CounterValue
		}
		ch <- prometheus.MustNewConstMetric(s.desc, kind, value, s.labels[:s.n]...)
	}
}

// publicName returns what a client without credentials may learn of a culprit.
func (c *Culprit) publicName() string {
	switch {
	case c.Kind == Limit:
		return c.Name
	case c.Kind == Quota && !c.survey.objects: // another program's keys may only look like those of a resource
		return metrics.OtherLabel
	}
	return c.resource
}

// series is a metric with the values of its n labels.
type series struct {
	desc   *prometheus.Desc
	labels [3]string
	n      int
}

func seriesOf(desc *prometheus.Desc, labels ...string) series {
	s := series{desc: desc, n: len(labels)}
	for i, text := range labels {
		s.labels[i] = metrics.Label(text)
	}
	return s
}
