// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"keelson.io/keelson/ctl/connect"
)

// readMetrics reads the metrics of the members that are keelsons. Only these tell keelson's own version.
func (c *clusterChecker) readMetrics(ctx context.Context) {
	config, err := c.Connection.ClientTLS()
	if err != nil {
		return // checkConnections reports it
	}
	c.each(len(c.Members), func(i int) {
		p := c.Members[i]
		if p.status == nil {
			return
		}
		metrics, err := c.scrapeMember(ctx, p, config)
		if p.Server == "etcd" { // only its clock needs the URL
			return
		}
		p.metrics = metrics
		p.unscraped = err
		for version := range p.metrics.by("keelson_build_info", "version") {
			p.Keelson = version
		}
	})
}

// scrapeMember reads a member's metrics at its endpoint, or else finds the URL at which it serves HTTP.
func (c *clusterChecker) scrapeMember(ctx context.Context, p *probedMember, config *tls.Config) (scrape, error) {
	read := func(url string, limit time.Duration) (scrape, error) {
		return connect.Within(ctx, limit, func(ctx context.Context) (scrape, error) { return scrapeAt(ctx, url, config) })
	}
	metrics, err := read(p.Endpoint, c.Connection.CommandTimeout)
	if err == nil {
		return metrics, nil
	}
	for _, url := range c.otherURLs(p) {
		metrics, _ := read(url, c.Connection.DialTimeout) // the endpoint's error is the one to show
		if metrics.by("etcd_server_id", "server_id")[p.ID] == 1 {
			p.httpURL = url
			return metrics, nil
		}
	}
	return nil, err
}

// checkMetrics examines what members tell only by their metrics: their history, their snapshots, their CA bundles,
// and how they were started.
func (c *clusterChecker) checkMetrics() {
	for _, p := range c.Members {
		if p.unscraped != nil {
			c.add(finding{levelWarning, snapshotsCheck, p.Name,
				"the member's backups and its other metrics were not checked, because " + httpFailure(p.unscraped),
				nameHTTP + " To check the backups manually, look at the metrics keelson_snapshot_failing and " + dueMetric + "."})
		}
		c.add(examineLoss(p)...)
		if p.metrics.value("keelson_force_new_cluster") == 1 {
			c.add(forcedFinding(p.Name, "was started with --force-new-cluster"))
		}
		for file, rejects := range p.metrics.by("keelson_tls_peer_ca_rejects_own_certificate", "file") {
			if rejects == 1 {
				c.add(finding{levelWarning, certificate, p.Name, "the peer CA bundle " + file + " rejects the member's own certificate",
					"Before you restart any member, give every member a valid certificate and a CA bundle that contains the CAs of all members. " +
						"Until then, this member keeps its connections and its previous CA bundle. Its server log shows the cause."})
			}
		}
	}
	c.add(examineHistory(c.Members)...)
	c.add(examineCrowding(c.Members)...)
	c.add(examineSnapshots(c.Members, time.Now())...)
	c.add(examineWALArchive(c.Members, time.Now())...)
	c.add(examineRehearsal(c.Members, time.Now())...)
}

// featuresKnown says whether a missing metric means that the member lacks the feature. An etcd has none of keelson's.
func (p *probedMember) featuresKnown() bool { return p.metrics != nil || p.Server == "etcd" }

// scrape has the metrics of a member by name.
type scrape map[string]*dto.MetricFamily

// maxScrapeBytes is many times what a member exports.
const maxScrapeBytes = 32 << 20

func scrapeAt(ctx context.Context, endpoint string, config *tls.Config) (scrape, error) {
	transport, base := reachHTTP(endpoint, config, 0)
	defer transport.CloseIdleConnections()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, base+"/metrics", nil)
	if err != nil {
		return nil, err
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("/metrics returned HTTP status %d", response.StatusCode)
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
