// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package peerapi

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"

	"keelson.io/keelson/raftlog/health"
)

// HealthPath tells at once whether a member can take the clients of another one. etcd has no such path.
const HealthPath = "/members/health"

// paddingHeader is in a question at HealthPath, and in its answer, to make both large.
const paddingHeader = "X-Keelson-Padding"

// padding fills a jumbo frame.
var padding = strings.Repeat("x", 10<<10)

// maxHealthBytes is the size limit of an answer at HealthPath.
const maxHealthBytes = 4 << 10

// WriteHealth answers a question at HealthPath.
func WriteHealth(w http.ResponseWriter, r *http.Request, report health.Report) {
	if r.Header.Get(paddingHeader) != "" {
		w.Header().Set(paddingHeader, padding)
	}
	WriteJSON(w, report)
}

func (c *Client) askHealth(ctx context.Context, url string, header http.Header) (Answer, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url+HealthPath, nil)
	if err != nil {
		return Answer{}, err
	}
	r.Header = header
	return c.Do(r, maxHealthBytes)
}

// Health returns the report of the member at a peer URL, and whether anything answers there. The report is empty if
// that is no member of the cluster. An etcd is well if it can make a linearizable read before ctx ends.
func (c *Client) Health(ctx context.Context, url, clusterID string) (report health.Report, answers bool) {
	got, err := c.askHealth(ctx, url, http.Header{})
	if err != nil {
		return health.Report{}, false
	}
	if got.Status == http.StatusNotFound {
		got, err = c.get(ctx, url+DowngradeEnabledPath, MaxVersionBytes)
		report = health.Report{Well: true, Quick: true}
	} else {
		err = json.Unmarshal(got.Body, &report)
	}
	if err != nil || got.Header.Get(ClusterIDHeader) != clusterID {
		return health.Report{}, true
	}
	report.Room = report.Room || report.Well // all that an etcd tells of its disk
	return report, true
}

// Reaches says whether the member at a peer URL gives any answer to a question that needs packets of the full size.
func (c *Client) Reaches(ctx context.Context, url string) bool {
	_, err := c.askHealth(ctx, url, http.Header{paddingHeader: {padding}})
	return err == nil
}
