// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"errors"
	"flag"
	"net/netip"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/etcd/pkg/v3/featuregate"
	"go.etcd.io/etcd/server/v3/features"
	"go.uber.org/zap"

	"keelson.io/keelson/metrics"
)

// settled says how keelson behaves, whether a gate is on or off.
type settled struct {
	open   bool // keelson behaves as etcd does with the gate on
	reason string
}

// settledGates are the gates of etcd that have no effect in keelson. docs/compatibility.md lists them.
var settledGates = map[featuregate.Feature]settled{
	features.StopGRPCServiceOnDefrag:      {false, "defragmentation does not block clients"},
	features.InitialCorruptCheck:          {true, "the check is always on"},
	features.CompactHashCheck:             {true, "the check is always on"},
	features.TxnModeWriteWithSharedBuffer: {true, "there is no buffer to copy"},
	features.LeaseCheckpoint:              {true, "checkpoints are written while all members run keelson"},
	features.LeaseCheckpointPersist:       {true, "checkpoints are kept while all members run keelson"},
	features.FastLeaseKeepAlive:           {true, "the renewal of a known lease does not wait until the leader has applied all entries"},
	features.PriorityRequest:              {true, "revocations of leases never wait for a queue of writes"},
}

// Gates are etcd's feature gates with etcd's defaults.
type Gates struct {
	featuregate.MutableFeatureGate
	given flag.Value // the gates that --feature-gates has set, as name=true,name=false
}

// value returns the destination of --feature-gates.
func (g *Gates) value() flag.Value {
	// The constructor's result type lacks methods that are needed here, and that the value has.
	g.MutableFeatureGate = features.NewDefaultServerFeatureGate(defaultName, nil).(featuregate.MutableFeatureGate)
	fs := flag.NewFlagSet("", flag.ContinueOnError)
	g.AddFlag(fs, "gates")
	g.given = fs.Lookup("gates").Value
	return g.given
}

// check returns an error if one gate requires another that is off. It warns of each gate that asks for a behaviour that
// keelson does not have.
func (g *Gates) check(c *Config) error {
	if g.Enabled(features.LeaseCheckpointPersist) && !g.Enabled(features.LeaseCheckpoint) {
		return errors.New("enabling feature gate LeaseCheckpointPersist requires enabling feature gate LeaseCheckpoint")
	}
	for gate := range strings.SplitSeq(g.given.String(), ",") {
		name, wish, _ := strings.Cut(gate, "=")
		if is, ok := settledGates[featuregate.Feature(name)]; ok && wish != strconv.FormatBool(is.open) {
			c.warn("feature gate has no meaning in keelson and is ignored", zap.String("feature-gate", gate), zap.String("reason", is.reason))
		}
	}
	return nil
}

// Export sets etcd's metric of the feature gates.
func (g *Gates) Export(reg prometheus.Registerer) {
	enabled := metrics.NewFeatures(reg)
	for name, spec := range g.GetAll() {
		state := 0.0
		if g.Enabled(name) {
			state = 1
		}
		enabled.WithLabelValues(string(name), string(spec.PreRelease)).Set(state)
	}
}

// peerAddress returns the local address of connections to other members. With the gate SetMemberLocalAddr, it is the
// first advertised IP address that is no loopback address. Otherwise it is empty, and the system chooses.
func (c *Config) peerAddress() string {
	if !c.Gates.Enabled(features.SetMemberLocalAddr) {
		return ""
	}
	for _, u := range c.InitialAdvertisePeerURLs {
		if addr, err := netip.ParseAddr(u.Hostname()); err == nil && !addr.IsLoopback() && !addr.IsUnspecified() {
			c.note("setting member local address", zap.String("LocalAddr", addr.String()))
			if addr.Is6() {
				return "[" + addr.String() + "]" // etcd's package appends a port
			}
			return addr.String()
		}
	}
	c.warn("unable to set a member local address due to lack of suitable local addresses",
		zap.Strings("advertise-peer-urls", c.InitialAdvertisePeerURLs.StringSlice()))
	return ""
}
