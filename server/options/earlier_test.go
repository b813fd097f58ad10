// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/server/v3/features"
	"go.uber.org/zap"
)

// earlierSettings are keys of configuration files of etcd 3.0 to 3.6 that etcd 3.7 has removed or changed, each with
// its effect on the settings.
var earlierSettings = []struct {
	setting string
	has     func(*Config) bool // nil: no effect
}{
	{"auto-compaction-retention: 1", func(c *Config) bool { return c.AutoCompaction.Period == time.Hour }},
	{"debug: true", func(c *Config) bool { return c.LogLevel == "debug" }},
	{"discovery: http://x", nil},
	{"discovery-fallback: proxy", nil},
	{"discovery-proxy: http://x", nil},
	{"enable-v2: true", nil},
	{"log-output: stdout", func(c *Config) bool { return fmt.Sprint(c.LogOutputs) == "[stdout]" }},
	{"log-output: [stdout, stderr]", func(c *Config) bool { return len(c.LogOutputs) == 2 }},
	{"log-package-levels: etcdserver=DEBUG", nil},
	{"proxy: 'off'", nil},
	{"proxy-dial-timeout: 1000", nil},
	{"proxy-failure-wait: 5000", nil},
	{"proxy-read-timeout: 1", nil},
	{"proxy-refresh-interval: 30000", nil},
	{"proxy-write-timeout: 5000", nil},
	{"client-transport-security: {ca-file: ca}", func(c *Config) bool { return c.ClientTLS.TrustedCAFile == "ca" }},
	{"peer-transport-security: {ca-file: ca}", func(c *Config) bool { return c.PeerTLS.TrustedCAFile == "ca" }},
	{"peer-transport-security: {peer-cert-file: a, peer-key-file: b}", func(c *Config) bool { return c.PeerTLS.CertFile == "a" && c.PeerTLS.KeyFile == "b" }},
	{"peer-transport-security: {peer-client-cert-auth: true, peer-trusted-ca-file: ca}", func(c *Config) bool { return c.PeerTLS.ClientCertAuth && c.PeerTLS.TrustedCAFile == "ca" }},
	{"experimental-backend-bbolt-freelist-type: map", nil},
	{"experimental-bootstrap-defrag-threshold-megabytes: 1", nil},
	{"experimental-compact-hash-check-enabled: true", func(c *Config) bool { return c.Gates.Enabled(features.CompactHashCheck) }},
	{"experimental-compact-hash-check-time: 1000000000", func(c *Config) bool { return c.CompactHashCheckTime == time.Second }},
	{"experimental-compaction-batch-limit: 7", func(c *Config) bool { return c.CompactionBatchLimit == 7 }},
	{"experimental-compaction-sleep-interval: 1000000000", nil},
	{"experimental-corrupt-check-time: 1000000000", func(c *Config) bool { return c.CorruptCheckTime == time.Second }},
	{"experimental-distributed-tracing-address: a:1", func(c *Config) bool { return c.Tracing.Address == "a:1" }},
	{"experimental-distributed-tracing-instance-id: a", func(c *Config) bool { return c.Tracing.Instance == "a" }},
	{"experimental-distributed-tracing-sampling-rate: 7", func(c *Config) bool { return c.Tracing.SamplingRateOfMillion == 7 }},
	{"experimental-distributed-tracing-service-name: a", func(c *Config) bool { return c.Tracing.Service == "a" }},
	{"experimental-downgrade-check-time: 1000000000", func(c *Config) bool { return c.DowngradeCheckTime == time.Second }},
	{"experimental-enable-distributed-tracing: true", func(c *Config) bool { return c.Tracing.Enabled }},
	{"experimental-enable-lease-checkpoint: true", func(c *Config) bool { return c.Gates.Enabled(features.LeaseCheckpoint) }},
	{"experimental-enable-v2v3: /v2", nil},
	{"experimental-initial-corrupt-check: true", func(c *Config) bool { return c.Gates.Enabled(features.InitialCorruptCheck) }},
	{"experimental-memory-mlock: true", nil},
	{"experimental-peer-skip-client-san-verification: true", func(c *Config) bool { return c.PeerTLS.SkipClientSANVerify }},
	{"experimental-snapshot-catch-up-entries: 7", func(c *Config) bool { return c.SnapshotCatchUpEntries == 7 }},
	{"experimental-stop-grpc-service-on-defrag: true", func(c *Config) bool { return c.Gates.Enabled(features.StopGRPCServiceOnDefrag) }},
	{"experimental-txn-mode-write-with-shared-buffer: false", func(c *Config) bool { return !c.Gates.Enabled(features.TxnModeWriteWithSharedBuffer) }},
	{"experimental-warning-apply-duration: 1000000000", func(c *Config) bool { return c.WarningApplyDuration == time.Second }},
	{"experimental-warning-unary-request-duration: 1000000000", func(c *Config) bool { return c.WarningUnaryRequestDuration == time.Second }},
	{"experimental-watch-progress-notify-interval: 1000000000", func(c *Config) bool { return c.WatchProgressInterval == time.Second }},
}

// warnings returns the texts of the notes that are warnings.
func (c *Config) warnings() (all []string) {
	for _, n := range c.Notes {
		if n.Level == zap.WarnLevel {
			all = append(all, n.Text)
		}
	}
	return all
}

// TestEarlierFiles checks that each setting of earlier versions is accepted, has its effect, and causes a warning that
// names it.
func TestEarlierFiles(t *testing.T) {
	for _, test := range earlierSettings {
		c, err := parse([]string{"--config-file", writeFile(t, test.setting)}, nil)
		if err != nil {
			t.Errorf("%s: %v", test.setting, err)
			continue
		}
		if test.has != nil && !test.has(c) {
			t.Errorf("%s: not as it was meant", test.setting)
		}
		key := strings.FieldsFunc(test.setting, func(r rune) bool { return strings.ContainsRune(":{ ", r) })
		if key[0] != "auto-compaction-retention" && !strings.Contains(strings.Join(c.warnings(), "\n"), key[0]) {
			t.Errorf("%s: the warnings are %q", test.setting, c.warnings())
		}
	}
}

// TestEarlierFlags checks that flags of etcd 3.6 are accepted with etcd's warnings, and that unknown flags are refused.
func TestEarlierFlags(t *testing.T) {
	c, err := parse([]string{
		"--experimental-initial-corrupt-check", "--experimental-watch-progress-notify-interval=5s", "--experimental-snapshot-catchup-entries=7",
		"--experimental-enable-lease-checkpoint=true", "--experimental-enable-lease-checkpoint-persist=true", "--max-snapshots=3", "--v2-deprecation=not-yet",
	}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if !c.Gates.Enabled(features.InitialCorruptCheck) || c.WatchProgressInterval != 5*time.Second || c.SnapshotCatchUpEntries != 7 || !c.Gates.Enabled(features.LeaseCheckpointPersist) {
		t.Errorf("the flags did not arrive: %+v", c)
	}
	want := []string{
		"--experimental-initial-corrupt-check is deprecated in v3.6 and will be decommissioned in v3.7. Use '--feature-gates=InitialCorruptCheck=true' instead.",
		"--experimental-watch-progress-notify-interval is deprecated in v3.6 and will be decommissioned in v3.7. Use '--watch-progress-notify-interval' instead.",
		"--experimental-snapshot-catchup-entries is deprecated in v3.6 and will be decommissioned in v3.7. Use '--snapshot-catchup-entries' instead.",
		"--experimental-enable-lease-checkpoint is deprecated in v3.6 and will be decommissioned in v3.7. Use '--feature-gates=LeaseCheckpoint=true' instead.",
		"--experimental-enable-lease-checkpoint-persist is deprecated in v3.6 and will be decommissioned in v3.7. Use '--feature-gates=LeaseCheckpointPersist=true' instead.",
		"--max-snapshots is deprecated in 3.6 and will be decommissioned in 3.8.",
		"--v2-deprecation is deprecated and scheduled for removal in v3.8. The default value is enforced, ignoring user input.",
	}
	if got := strings.Join(c.warnings(), "\n"); got != strings.Join(want, "\n") {
		t.Errorf("warnings:\n%s\nwant:\n%s", got, strings.Join(want, "\n"))
	}
	for _, name := range []string{"experimental-name", "experimental-no-such", "proxy", "debug"} {
		if _, err := parse([]string{"--" + name + "=1"}, nil); err == nil || !strings.Contains(err.Error(), "flag provided but not defined: -"+name) {
			t.Errorf("--%s: %v", name, err)
		}
	}
}
