// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"time"

	"keelson.io/keelson/internal/defaults"
)

const defaultLogRotation = `{"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}`

func (c *Config) monitoringOptions() []option {
	return []option{
		{name: "enable-pprof", value: value(&c.Pprof, false), help: "Serve /debug/pprof."},
		{name: "metrics", value: value(&c.Metrics, "basic"), help: "Level of detail of the metrics: 'basic', or 'extensive' to add histograms of request durations by method."},
	}
}

func (c *Config) loggingOptions() []option {
	return []option{
		{name: "logger", value: value(&c.Logger, "zap"), help: "Logging library. Only 'zap' is supported."},
		{name: "log-outputs", value: textList(&c.LogOutputs, DefaultOutput), help: "Where to write the server log: stderr, stdout or file paths, separated by commas. The values 'default' (which means stderr) and 'systemd/journal' can only be used alone."},
		{name: "log-level", value: value(&c.LogLevel, "info"), help: "Level of the server log: debug, info, warn, error, panic or fatal."},
		{name: "log-format", value: value(&c.LogFormat, "json"), help: "Format of the server log: json or console."},
		{name: "enable-log-rotation", value: value(&c.RotateLogs, false), help: "Rotate the file that is set in --log-outputs."},
		{name: "log-rotation-config-json", value: value(&c.LogRotation, defaultLogRotation), help: "Log rotation settings, as JSON. maxsize is in MB, maxage is in days, and maxbackups is a number of files (0 means no limit)."},
		{name: "warning-unary-request-duration", value: value(&c.WarningUnaryRequestDuration, defaults.WarningUnaryRequestDuration), help: "Log a request as slow if it takes this long."},
	}
}

func (c *Config) featureOptions() []option {
	return []option{
		{name: "corrupt-check-time", value: value(&c.CorruptCheckTime, 0), help: "How often to compare the members' hashes of all data. 0 turns the check off."},
		{name: "compact-hash-check-time", value: value(&c.CompactHashCheckTime, time.Minute), help: "How often to compare the members' hashes from the most recent compactions."},
		{name: "scrub-interval", value: value(&c.ScrubInterval, 24*time.Hour), help: "How often to scrub the store. A scrub slowly reads the whole store to find corruption on disk. 0 turns periodic scrubs off. Not in etcd."},
		{name: "refuse-when-sick", value: value(&c.RefuseWhenSick, true), help: "While this member has a hung disk or no quorum, reject requests so that clients use their other endpoints. If the store is corrupt, reject only the reads that hit the corruption. Not in etcd."},
		{name: "write-pacing", value: value(&c.WritePacing, true), help: "Delay node heartbeats by up to 30 ms so that many of them share one disk sync, and delay large writes while the disks or the network are busy. Not in etcd."},
		{name: "compaction-batch-limit", value: value(&c.CompactionBatchLimit, 0), help: "Number of keys that compaction processes in one batch. 0 means 1000."},
		{name: "compaction-sleep-interval", value: unused(time.Duration(0)), ignored: true, help: "Pause between the batches of a compaction."},
		{name: "watch-progress-notify-interval", value: value(&c.WatchProgressInterval, 0), help: "Time between progress notifications, for watches that request them. 0 means 10m."},
		{name: "warning-apply-duration", value: value(&c.WarningApplyDuration, defaults.WarningApplyDuration), help: "Log an entry as slow if applying it takes this long."},
		{name: "bootstrap-defrag-threshold-megabytes", value: unused[uint](0), ignored: true, help: "Defragment bbolt's file at startup if that frees at least this many megabytes."},
		{name: "downgrade-check-time", value: value(&c.DowngradeCheckTime, 5*time.Second), help: "How often to check whether an ongoing downgrade is complete."},
		{name: "snapshot-catchup-entries", value: value(&c.SnapshotCatchUpEntries, defaults.SnapshotCatchUpEntries), help: "Number of raft log entries to keep for members that lag behind. A member that needs older entries receives the whole store."},
		{name: "feature-gates", value: c.Gates.value(), help: "Features to turn on or off, as name=true,name=false. All of etcd's gates are accepted, but only SetMemberLocalAddr has an effect."},
		{name: "config-file", key: noKey, value: value(&c.ConfigFile, ""), help: "Configuration file. If it is set, flags and environment variables are ignored, except for settings that have no key in the file format, such as --client-crl-file."},
		{name: "version", key: noKey, unlogged: true, value: value(&c.printVersion, false), help: "Print the versions and exit."},
	}
}

func (c *Config) unsafeOptions() []option {
	return append([]option{
		{name: "force-new-cluster", value: value(&c.ForceNewCluster, false), help: "Start a single-node cluster from this member's data, after the old cluster has permanently lost its quorum. All other members are removed."},
		{name: "unsafe-no-fsync", value: value(&c.UnsafeNoFsync, false), help: "Do not sync the WAL to disk. If the machine crashes, acknowledged writes are lost."},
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
