// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package monitoring

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"keelson.io/keelson/test/harness"
)

// Times of the tests' Prometheus. A condition must last for alertFor before an alert fires, instead of for minutes.
const (
	scrapeEvery = "500ms"
	rateOver    = "2s"
	alertFor    = "2s"
)

// The jobs of the healthy cluster, and of a member with faults.
const (
	job        = "keelson-etcd"
	troubleJob = "trouble-etcd"
)

// fixture is a cluster of three members, a member with faults and a crowded one, which a Prometheus scrapes.
type fixture struct {
	*prometheus
	members harness.Members
	trouble *trouble
	mixin   mixin
	tls     *tls.Config // of a client
	started time.Time
}

func start(t *testing.T) *fixture {
	t.Helper()
	tool(t, "prometheus")
	f := &fixture{mixin: loadMixin(t)}
	authority := harness.NewAuthority(t, "etcd-ca")
	certificate := authority.Issue(harness.Leaf{CN: "member", Hosts: []string{"127.0.0.1"}, Ends: authority.Ends()})
	secured := func(p harness.Pair) harness.Options {
		return harness.Options{TLS: authority.Client(certificate), Args: []string{
			"--cert-file=" + p.CertFile, "--key-file=" + p.KeyFile, "--trusted-ca-file=" + authority.File(), "--client-cert-auth",
		}}
	}
	opts := secured(certificate)
	f.tls = opts.TLS
	opts.Args = append(opts.Args, "--quota-backend-bytes=8589934592", "--metrics=extensive", "--compact-hash-check-time=1s",
		"--snapshot-schedule=@every 1h", "--snapshot-dir="+t.TempDir(), "--snapshot-log-interval=1s")
	f.members = harness.StartMembers(t, harness.Keelson, 3, opts, nil)
	eventually(t, "the first snapshot", func() bool { // until then, the backup is overdue
		return slices.ContainsFunc(f.members, func(m *harness.Server) bool { return snapshotDue.MatchString(f.metrics(t, m)) })
	})
	eventually(t, "the first files of the log", func() bool { // until then, the log is late
		return slices.ContainsFunc(f.members, func(m *harness.Server) bool { return logComplete.MatchString(f.metrics(t, m)) })
	})
	crowded := startCrowded(t, secured(certificate))
	f.trouble = startTrouble(t, secured(authority.Issue(harness.Leaf{CN: "member", Hosts: []string{"127.0.0.1"}})))
	if _, err := f.trouble.Client(t).Put(t.Context(), "/registry/secrets/default/large-first", strings.Repeat("x", 1<<20)); err != nil {
		t.Fatal(err)
	}
	// KeelsonQuotaFillsUp takes a smaller store for that of a member that has just joined.
	eventually(t, "a store of 1 MB", func() bool {
		return storeOfMegabytes.MatchString(f.metrics(t, f.trouble.Server))
	})

	var own ruleFile
	decode(t, read(t, manifests+"rules.yaml"), &own)
	rules := filepath.Join(t.TempDir(), "rules.json")
	own.Groups = append(own.Groups, f.mixin.alerts.Groups...)
	for _, group := range own.Groups {
		for _, rule := range group.Rules {
			rule["for"] = alertFor
		}
	}
	text, err := json.Marshal(own)
	if err != nil {
		t.Fatal(err)
	}
	harness.WriteFile(t, rules, text)

	// The certificates and addresses of the tests take the places of those in the file.
	scrape := func(name string, members ...*harness.Server) any {
		var file struct {
			Configs []map[string]any `json:"scrape_configs"`
		}
		decode(t, read(t, manifests+"scrape.yaml"), &file)
		config := file.Configs[0]
		if name == job && config["job_name"] != name {
			t.Errorf("the job in scrape.yaml is %v", config["job_name"])
		}
		config["job_name"] = name
		config["tls_config"] = map[string]any{"ca_file": authority.File(), "cert_file": certificate.CertFile, "key_file": certificate.KeyFile}
		var targets []any
		for _, m := range members {
			targets = append(targets, map[string]any{"targets": []string{m.Endpoint()}, "labels": map[string]any{"instance": m.Name()}})
		}
		config["static_configs"] = targets
		config["label_value_length_limit"] = 253 // the scrape fails beyond it
		return config
	}
	f.started = time.Now()
	f.prometheus = startPrometheus(t, map[string]any{
		"global":         map[string]any{"scrape_interval": scrapeEvery, "scrape_timeout": scrapeEvery, "evaluation_interval": scrapeEvery},
		"rule_files":     []string{rules},
		"scrape_configs": []any{scrape(job, f.members...), scrape(troubleJob, f.trouble.Server), scrape(crowdedJob, crowded)},
	})
	return f
}

// snapshotDue finds the time of the next snapshot in a member's metrics.
var snapshotDue = regexp.MustCompile(`(?m)^keelson_snapshot_due_timestamp_seconds [1-9]`)

// logComplete finds the time up to which the log is stored.
var logComplete = regexp.MustCompile(`(?m)^keelson_snapshot_log_complete_timestamp_seconds [1-9]`)

// storeOfMegabytes finds a size of at least 1 MB in a member's metrics.
var storeOfMegabytes = regexp.MustCompile(`(?m)^etcd_mvcc_db_total_size_in_use_in_bytes \S+e\+0[6-9]$`)

// metrics returns what a member exports.
func (f *fixture) metrics(t *testing.T, m *harness.Server) string {
	t.Helper()
	client := http.Client{Transport: &http.Transport{TLSClientConfig: f.tls, DisableKeepAlives: true}}
	response, err := client.Get(m.URL() + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestMonitoring runs a cluster under load, then damages it.
func TestMonitoring(t *testing.T) {
	f := start(t)
	client := f.members[0].Client(t)
	populate(t, client)
	ctx, cancel := context.WithCancel(t.Context())
	var load sync.WaitGroup
	load.Go(func() { work(ctx, client) })
	f.trouble.begin(t)
	t.Run("dashboard", f.testDashboard)
	t.Run("quiet", f.testQuiet)
	cancel()
	load.Wait()
	t.Run("culprits", f.testCulprits)
	t.Run("trouble", f.testTrouble)
	t.Run("members", f.testMembers)
	t.Run("mixin", f.testMixin)
}

// firing returns the alerts of a job that fire now, or that have fired within a time.
func (f *fixture) firing(job, within string) (names []string) {
	f.Helper()
	selector := `ALERTS{alertstate="firing",job="` + job + `"}`
	if within != "" {
		selector = "max_over_time(" + selector + "[" + within + "])"
	}
	for _, s := range f.query(selector) {
		names = append(names, s.Labels["alertname"])
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// wantAlerts waits until alerts fire.
func (f *fixture) wantAlerts(t *testing.T, job string, names ...string) {
	t.Helper()
	for _, name := range names {
		eventually(t, name+" of "+job, func() bool { return slices.Contains(f.firing(job, ""), name) })
		t.Logf("%s fires", name)
	}
}

// Alerts that can be right about a healthy cluster: on a slow machine (a compaction may take longer than alertFor), and
// on one that stands still for seconds.
var (
	whenSlow    = []string{"KeelsonSyncSlow", "KeelsonCompactionBehind", "etcdHighFsyncDurations", "etcdHighCommitDurations", "etcdGRPCRequestsSlow", "etcdMemberCommunicationSlow"}
	whenStalled = []string{
		"KeelsonQuorumAtRisk", "KeelsonQuorumLost", "etcdMembersDown", "etcdInsufficientMembers", "etcdNoLeader",
		"KeelsonBackupOverdue", "KeelsonBackupLogLate", // only the leader tells of the backups
	}
)

// testQuiet checks that nothing has fired for the healthy cluster, and that hostile keys do no harm.
func (f *fixture) testQuiet(t *testing.T) {
	eventually(t, "enough data", func() bool { return len(f.query(`count_over_time(up{job="`+job+`"}[5m]) > 20`)) == len(f.members) })
	allowed := whenSlow
	if len(f.query(`min_over_time(up{job="`+job+`"}[10m]) == 0`)) > 0 {
		allowed = slices.Concat(whenSlow, whenStalled) // a member did not answer in time
	}
	for _, name := range f.firing(job, "10m") {
		if slices.Contains(allowed, name) {
			t.Logf("%s fires: this machine is slow", name)
		} else {
			t.Errorf("%s fires although the cluster is healthy", name)
		}
	}
	for _, s := range f.query(`count by (resource, group) (keelson_registry_objects)`) {
		if name := s.Labels["group"] + s.Labels["resource"]; !regexp.MustCompile(`^[a-z0-9.-]{1,253}$`).MatchString(name) {
			t.Errorf("a client's key has become the label %q", name)
		}
	}
	f.testNames(t)
}

// testNames has promtool check the names and types of keelson's own metrics. Those of etcd break its rules.
func (f *fixture) testNames(t *testing.T) {
	t.Helper()
	check := exec.CommandContext(t.Context(), tool(t, "promtool"), "check", "metrics")
	check.Stdin = strings.NewReader(f.metrics(t, f.members[0]))
	out, err := check.CombinedOutput()
	if exit, ok := err.(*exec.ExitError); err != nil && (!ok || exit.ExitCode() != 3) { // 3: there are remarks
		t.Errorf("promtool check metrics: %v\n%s", err, out)
	}
	for line := range strings.Lines(string(out)) {
		if strings.HasPrefix(line, "keelson_") {
			t.Error(line)
		}
	}
}
