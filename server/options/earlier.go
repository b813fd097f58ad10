// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"go.etcd.io/etcd/pkg/v3/featuregate"
	"go.etcd.io/etcd/server/v3/features"
)

// experimental is the prefix that some flags had before etcd 3.6.
const experimental = "experimental-"

// onceExperimental lists these flags, without the prefix.
var onceExperimental = []string{
	"backend-bbolt-freelist-type", "bootstrap-defrag-threshold-megabytes", "compact-hash-check-time", "compaction-batch-limit",
	"compaction-sleep-interval", "corrupt-check-time", "distributed-tracing-address", "distributed-tracing-instance-id",
	"distributed-tracing-sampling-rate", "distributed-tracing-service-name", "downgrade-check-time", "enable-distributed-tracing",
	"memory-mlock", "peer-skip-client-san-verification", "snapshot-catchup-entries", "warning-apply-duration",
	"warning-unary-request-duration", "watch-progress-notify-interval",
}

// onceFlags maps experimental flags, without the prefix, to the feature gates that replaced them.
var onceFlags = map[string]featuregate.Feature{
	"compact-hash-check-enabled":        features.CompactHashCheck,
	"enable-lease-checkpoint":           features.LeaseCheckpoint,
	"enable-lease-checkpoint-persist":   features.LeaseCheckpointPersist,
	"initial-corrupt-check":             features.InitialCorruptCheck,
	"stop-grpc-service-on-defrag":       features.StopGRPCServiceOnDefrag,
	"txn-mode-write-with-shared-buffer": features.TxnModeWriteWithSharedBuffer,
}

// onceKeys maps former keys of the configuration file to the flags that they set.
var onceKeys = map[string]string{
	experimental + "snapshot-catch-up-entries": "snapshot-catchup-entries",
	"log-output":                         "log-outputs",
	clientTLSKey + "ca-file":             "trusted-ca-file",
	peerTLSKey + "ca-file":               "peer-trusted-ca-file",
	peerTLSKey + "peer-cert-file":        "peer-cert-file",
	peerTLSKey + "peer-key-file":         "peer-key-file",
	peerTLSKey + "peer-client-cert-auth": "peer-client-cert-auth",
	peerTLSKey + "peer-trusted-ca-file":  "peer-trusted-ca-file",
}

// goneKeys are former keys of the configuration file that etcd ignores too.
var goneKeys = []string{
	"discovery", "discovery-fallback", "discovery-proxy", "enable-v2", "log-package-levels", "proxy", "proxy-dial-timeout",
	"proxy-failure-wait", "proxy-read-timeout", "proxy-refresh-interval", "proxy-write-timeout",
}

const gone = " has no meaning any more and is ignored."

// earlierOptions returns the settings that earlier versions of etcd 3 had and etcd 3.7 has removed or renamed. A
// renamed setting writes to the value of its successor in now, the list of today's options.
func (c *Config) earlierOptions(now []option) []option {
	byName := map[string]option{}
	for _, o := range now {
		byName[o.name] = o
	}
	var options []option
	for _, name := range onceExperimental {
		options = append(options, option{name: experimental + name, value: byName[name].value, renamed: name, warning: replaced(experimental+name, "--"+name)})
	}
	for _, name := range slices.Sorted(maps.Keys(onceFlags)) {
		gate := onceFlags[name]
		set := func(on bool) error { return c.Gates.given.Set(fmt.Sprintf("%s=%t", gate, on)) }
		options = append(options, option{
			name: experimental + name, value: toggle{func() bool { return c.Gates.Enabled(gate) }, set},
			warning: replaced(experimental+name, fmt.Sprintf("--feature-gates=%s=true", gate)),
		})
	}
	for _, key := range slices.Sorted(maps.Keys(onceKeys)) {
		o := byName[onceKeys[key]]
		options = append(options, option{key: key, value: o.value, renamed: o.name, anyForm: key == "log-output", warning: ofTheFile(key, o.fileKey())})
	}
	for _, key := range goneKeys {
		options = append(options, option{key: key, value: anything{}, anyForm: true, warning: key + gone})
	}
	const v2v3 = experimental + "enable-v2v3"
	debug := toggle{func() bool { return c.LogLevel == "debug" }, func(on bool) error {
		if on {
			c.LogLevel = "debug"
		}
		return nil
	}}
	return append(options,
		option{key: "debug", value: debug, warning: ofTheFile("debug", "log-level")},
		option{name: v2v3, value: anything{}, anyForm: true, warning: v2v3 + gone})
}

// replaced is the warning that etcd 3.6 logs for a renamed flag.
func replaced(name, by string) string {
	return fmt.Sprintf("--%s is deprecated in v3.6 and will be decommissioned in v3.7. Use '%s' instead.", name, by)
}

func ofTheFile(key, by string) string {
	return fmt.Sprintf("%s is a configuration key of earlier etcd versions. Use '%s' instead.", key, by)
}

// toggle is a boolean setting whose value is stored elsewhere.
type toggle struct {
	get func() bool
	set func(bool) error
}

func (v toggle) String() string {
	if v.get == nil {
		return ""
	}
	return strconv.FormatBool(v.get())
}

func (v toggle) Set(text string) error {
	on, err := strconv.ParseBool(text)
	if err != nil {
		return err
	}
	return v.set(on)
}

func (v toggle) Get() any         { return v.get() }
func (v toggle) IsBoolFlag() bool { return true }

// flagText converts a text, a number or a list of the file to the text that a flag would have.
func flagText(given any) string {
	items, ok := given.([]any)
	if !ok {
		return plain(given)
	}
	texts := make([]string, len(items))
	for i, item := range items {
		texts[i] = plain(item)
	}
	return strings.Join(texts, ",")
}
