// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import "time"

const (
	defaultUnaryWarning = 300 * time.Millisecond
	defaultLogRotation  = `{"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}`
)

func (c *Config) monitoringOptions() []option {
	return []option{
		{name: "enable-pprof", value: value(&c.Pprof, false), help: "Serve /debug/pprof."},
		{name: "metrics", value: value(&c.Metrics, "basic"), help: "'basic', or 'extensive' to add histograms of request durations by method."},
	}
}

func (c *Config) loggingOptions() []option {
	return []option{
		{name: "logger", value: value(&c.Logger, "zap"), help: "Logging library. Only 'zap' is left."},
		{name: "log-outputs", value: textList(&c.LogOutputs, DefaultOutput), help: "stderr, stdout and paths of files, separated by commas; or only 'default', which is stderr; or only 'systemd/journal'."},
		{name: "log-level", value: value(&c.LogLevel, "info"), help: "debug, info, warn, error, panic or fatal."},
		{name: "log-format", value: value(&c.LogFormat, "json"), help: "json or console."},
		{name: "enable-log-rotation", value: value(&c.RotateLogs, false), help: "Rotate the file of --log-outputs."},
		{name: "log-rotation-config-json", value: value(&c.LogRotation, defaultLogRotation), help: "When to rotate: maxsize in MB, maxage in days, maxbackups in files (0: no limit)."},
		{name: "warning-unary-request-duration", value: value(&c.WarningUnaryRequestDuration, defaultUnaryWarning), help: "Duration from which a request is logged as slow."},
	}
}

func (c *Config) featureOptions() []option {
	return []option{
		{name: "corrupt-check-time", value: value(&c.CorruptCheckTime, 0), help: "Time between comparisons of the members' hashes over all data; 0: never."},
		{name: "compact-hash-check-time", value: value(&c.CompactHashCheckTime, time.Minute), help: "Time between comparisons of the members' hashes of the last compactions."},
		{name: "scrub-interval", value: value(&c.ScrubInterval, 24*time.Hour), help: "Time between slow reads of the whole store, which find corruption on the disk; 0: never. Not in etcd."},
		{name: "refuse-when-sick", value: value(&c.RefuseWhenSick, true), help: "Send clients to their other endpoints while this member has a hung disk or no quorum. With a corrupt store, send away only the reads that meet the corruption. Not in etcd."},
		{name: "write-pacing", value: value(&c.WritePacing, true), help: "Let the heartbeats of many nodes wait up to 30 ms to share a sync, and let large writes wait while the disks or the network are busy. Not in etcd."},
		{name: "compaction-batch-limit", value: value(&c.CompactionBatchLimit, 0), help: "Keys that compaction visits at a time; 0: 1000."},
		{name: "compaction-sleep-interval", value: unused(time.Duration(0)), ignored: true, help: "Pause between the batches of a compaction."},
		{name: "watch-progress-notify-interval", value: value(&c.WatchProgressInterval, 0), help: "Time between progress notifications, for watches that request them; 0: 10m."},
		{name: "warning-apply-duration", value: value(&c.WarningApplyDuration, 100*time.Millisecond), help: "Duration from which applying an entry is logged as slow."},
		{name: "bootstrap-defrag-threshold-megabytes", value: unused[uint](0), ignored: true, help: "Free megabytes from which bbolt's file is defragmented at the start."},
		{name: "downgrade-check-time", value: value(&c.DowngradeCheckTime, 5*time.Second), help: "Time between checks whether an ongoing downgrade is complete."},
		{name: "snapshot-catchup-entries", value: value(&c.SnapshotCatchUpEntries, 5000), help: "Entries kept for members that lag behind. A member that needs older ones gets the whole store."},
		{name: "feature-gates", value: c.Gates.value(), help: "Features to turn on or off, as name=true,name=false. All gates of etcd are accepted; only SetMemberLocalAddr has an effect."},
		{name: "config-file", key: noKey, value: value(&c.ConfigFile, ""), help: "Configuration file. If set, flags and environment variables are ignored, except those for which its format has no key, such as --client-crl-file."},
		{name: "version", key: noKey, unlogged: true, value: value(&c.printVersion, false), help: "Print the versions and exit."},
	}
}

func (c *Config) unsafeOptions() []option {
	return append([]option{
		{name: "force-new-cluster", value: value(&c.ForceNewCluster, false), help: "Start a cluster of one member from this member's data, after the old cluster has lost its quorum for good. All other members are removed."},
		{name: "unsafe-no-fsync", value: value(&c.UnsafeNoFsync, false), help: "Do not sync the WAL: a crash of the machine loses acknowledged writes."},
	}, pastOptions()...)
}

// pastOptions are former flags, which etcd accepts and ignores, with or without a value.
func pastOptions() []option {
	var options []option
	for _, name := range []string{
		"cluster-active-size", "cluster-remove-delay", "cluster-sync-interval", "config", "force", "max-result-buffer",
		"max-retry-attempts", "peer-heartbeat-interval", "peer-election-timeout", "retry-interval", "snapshot", "v", "vv",
		"test.coverprofile", "test.outputdir",
	} {
		options = append(options, option{name: name, key: noKey, value: anything{}, ignored: true})
	}
	return options
}

// anything is the value of a former flag. It accepts every text.
type anything struct{}

func (anything) String() string   { return "" }
func (anything) Set(string) error { return nil }
func (anything) IsBoolFlag() bool { return true }
