// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package monitoring

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/test/harness"
)

// crowdedJob is that of a member whose store is nearly full, and has culprits of all kinds.
const crowdedJob = "crowded-etcd"

// ofCulprits says whether a query has metrics that a healthy cluster without limits does not have.
func ofCulprits(expr string) bool {
	return strings.Contains(expr, "keelson_quota_") || strings.Contains(expr, "keelson_hot_object_") || strings.Contains(expr, "keelson_history_")
}

func customObject(manager string, bytes int) string {
	return fmt.Sprintf(`{"apiVersion":"example.com/v1","data":%q,"metadata":{"managedFields":[{"manager":%q}]}}`,
		strings.Repeat("x", bytes), manager)
}

// incompressible returns a value that exceeds the history of the crowded member.
func incompressible() string {
	value := make([]byte, 5000)
	_, _ = rand.Read(value) // never fails
	return string(value)
}

// startCrowded starts the member. Until the test ends, it gets writes in a loop: of an object, of a Lease at a rate
// that heartbeats have, and of another program's key.
func startCrowded(t *testing.T, opts harness.Options) *harness.Server {
	t.Helper()
	opts.Args = append(opts.Args, fmt.Sprint("--quota-backend-bytes=", 32<<20), "--quota-limits=/tenant/=1MiB", "--history-retention=24h,1kB")
	m := harness.Start(t, harness.Keelson, opts)
	client := m.Client(t)
	put := func(key, value string) {
		if _, err := client.Put(t.Context(), key, value); err != nil {
			t.Fatal(err)
		}
	}
	for range 3 {
		put("/registry/pods/shop/web", incompressible())
	}
	if _, err := client.Compact(t.Context(), 4, clientv3.WithCompactPhysical()); err != nil {
		t.Fatal(err)
	}
	put("/tenant/configmaps/a/b", customObject("helm", 900<<10))
	for i := range 52 {
		put(fmt.Sprint("/registry/example.com/reports/shop/r", i), customObject("scanner", 512<<10))
	}
	var loop sync.WaitGroup
	t.Cleanup(loop.Wait)
	loop.Go(func() {
		ctx := t.Context()
		for ticks := time.Tick(200 * time.Millisecond); ctx.Err() == nil; <-ticks {
			for key, value := range map[string]string{
				"/registry/configmaps/shop/state": customObject("operator", 1), "/registry/leases/shop/lock": customObject("operator", 1),
				"/registry/configmaps/private/token": "no object",
			} {
				_, _ = client.Put(ctx, key, value) // without writes, the alert is missing
			}
		}
	})
	return m
}

// testCulprits checks what the alerts say about the crowded member, which has refused nothing.
func (f *fixture) testCulprits(t *testing.T) {
	want := map[string][]string{
		"KeelsonQuotaCulprit":       {"filled by reports.example.com", "keelsonctl top"},
		"KeelsonLimitNearlyReached": {"/tenant/ in crowded-etcd is near its limit", "keelsonctl top"},
		"KeelsonHistoryShort":       {"is full, and has the pods of only the last"},
		"KeelsonHotObject":          {"One of the configmaps in", "keelsonctl top"},
	}
	for name := range want {
		f.wantAlerts(t, crowdedJob, name)
	}
	for _, alert := range f.alerts(t) {
		name := alert.Labels["alertname"]
		text := alert.Annotations["summary"] + " " + alert.Annotations["description"]
		if alert.Labels["job"] != crowdedJob {
			continue
		}
		for _, part := range want[name] {
			if !strings.Contains(text, part) {
				t.Errorf("%s does not say %q: %s", name, part, text)
			}
		}
		if name == "KeelsonWritesRefused" {
			t.Error(text)
		}
	}
}

type alert struct{ Labels, Annotations map[string]string }

// alerts returns those that are pending or fire.
func (f *fixture) alerts(t *testing.T) []alert {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, f.url+"/api/v1/alerts", nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	var body struct{ Data struct{ Alerts []alert } }
	if err := json.NewDecoder(response.Body).Decode(&body); err != nil || len(body.Data.Alerts) == 0 {
		t.Fatalf("no alerts: %v", err)
	}
	return body.Data.Alerts
}
