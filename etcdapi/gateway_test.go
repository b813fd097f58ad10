// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
)

// endless is a body that begins as JSON and does not end.
type endless struct {
	head io.Reader
	sent *atomic.Int64
	stop int64
}

func (e endless) Read(p []byte) (int, error) {
	if e.sent.Load() > e.stop {
		return 0, io.EOF
	}
	n, _ := e.head.Read(p)
	for i := n; i < len(p); i++ {
		p[i] = 'A'
	}
	e.sent.Add(int64(len(p)))
	return len(p), nil
}

// The gateway does not read more of a body than the largest valid request has.
func TestGatewayBoundsRequests(t *testing.T) {
	n := startNode(t, t.TempDir(), Options{MaxRequestBytes: 64 << 10})
	limit := int64(jsonShare * n.assembly.opts.maxMessageBytes())
	client := &http.Client{Transport: &http.Transport{}}
	defer client.CloseIdleConnections()
	for _, path := range []string{"/v3/kv/put", "/v3/watch"} {
		var sent atomic.Int64
		body := endless{head: strings.NewReader(`{"key":"`), sent: &sent, stop: 20 * limit}
		r, err := http.NewRequestWithContext(testContext(t), http.MethodPost, "http://"+n.addr+path, body)
		if err != nil {
			t.Fatal(err)
		}
		resp, err := client.Do(r)
		if err != nil {
			t.Errorf("%s: %v", path, err)
		} else {
			text, err := io.ReadAll(resp.Body)
			if err != nil || resp.StatusCode != http.StatusBadRequest || !strings.Contains(string(text), "etcdserver: request is too large") {
				t.Errorf("%s: %s: %.200s, %v", path, resp.Status, text, err)
			}
			_ = resp.Body.Close() // was read
		}
		if sent.Load() > 10*limit {
			t.Errorf("%s: %d bytes were taken", path, sent.Load())
		}
	}
}
