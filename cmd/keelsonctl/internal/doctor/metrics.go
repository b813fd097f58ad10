// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net/http"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"keelson.io/keelson/cmd/keelsonctl/internal/connect"
)

// readMetrics reads the metrics of the members that are keelsons. Only these tell keelson's own version.
func (c *clinic) readMetrics(ctx context.Context) {
	config, err := c.Connection.ClientTLS()
	if err != nil {
		return // checkConnections reports it
	}
	c.each(len(c.Members), func(i int) {
		p := c.Members[i]
		if p.status == nil || p.Server == "etcd" {
			return
		}
		p.metrics, p.unscraped = connect.Within(ctx, c.Connection.CommandTimeout, func(ctx context.Context) (scrape, error) {
			return scrapeAt(ctx, p.httpURL("/metrics", config), config)
		})
		for version := range p.metrics.by("keelson_build_info", "version") {
			p.Keelson = version
		}
	})
}

// checkMetrics examines what members tell only by their metrics: their snapshots, and how they were started.
func (c *clinic) checkMetrics() {
	for _, p := range c.Members {
		if p.unscraped != nil {
			c.add(finding{levelWarning, snapshotsCheck, p.Name, "not examined, because the client URL serves no metrics: " + p.unscraped.Error(),
				"Look at keelson_snapshot_failing and keelson_snapshot_due_timestamp_seconds in the member's metrics."})
		}
		if p.metrics.value("keelson_force_new_cluster") == 1 {
			c.add(forcedFinding(p.Name, "was started with it"))
		}
	}
	c.add(examineSnapshots(c.Members, time.Now())...)
	c.add(examineStoredLog(c.Members, time.Now())...)
	c.add(examineRehearsal(c.Members, time.Now())...)
}

// scrape has the metrics of a member by name.
type scrape map[string]*dto.MetricFamily

// maxScrapeBytes is many times what a member exports.
const maxScrapeBytes = 32 << 20

func scrapeAt(ctx context.Context, url string, config *tls.Config) (scrape, error) {
	transport := &http.Transport{TLSClientConfig: config}
	defer transport.CloseIdleConnections()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	if response.StatusCode != http.StatusOK {
		return nil, errors.New(response.Status)
	}
	return parseScrape(io.LimitReader(response.Body, maxScrapeBytes))
}

func parseScrape(text io.Reader) (scrape, error) {
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(text)
	if err != nil {
		return nil, err
	}
	return families, nil
}

// value returns a gauge that has no labels, or 0 if there is none.
func (s scrape) value(name string) float64 { return s.by(name, "")[""] }

// by returns the series of a gauge or a counter by the values of a label.
func (s scrape) by(name, label string) map[string]float64 {
	values := map[string]float64{}
	for _, m := range s[name].GetMetric() {
		values[labelOf(m, label)] = m.GetGauge().GetValue() + m.GetCounter().GetValue()
	}
	return values
}

func labelOf(m *dto.Metric, name string) string {
	for _, label := range m.GetLabel() {
		if label.GetName() == name {
			return label.GetValue()
		}
	}
	return ""
}
