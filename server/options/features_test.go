// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"os"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/server/v3/features"
)

func TestFeatureGates(t *testing.T) {
	c, err := parse([]string{"--feature-gates=AllAlpha=true,CompactHashCheck=false", "--initial-advertise-peer-urls=http://name:1,http://127.0.0.1:1,http://10.1.2.3:1"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if !c.Gates.Enabled(features.LeaseCheckpoint) || c.Gates.Enabled(features.CompactHashCheck) {
		t.Errorf("the gates are not as given: %+v", c.Gates)
	}
	if c.PeerTLS.LocalAddr != "10.1.2.3" {
		t.Errorf("connections to members come from %q", c.PeerTLS.LocalAddr)
	}
	c, err = parse([]string{"--feature-gates=SetMemberLocalAddr=true", "--initial-advertise-peer-urls=http://[fd00::1]:1"}, nil)
	if err == nil {
		_, err = transport.NewTransport(c.PeerTLS, time.Second)
	}
	if err != nil {
		t.Errorf("with an IPv6 address: %v", err)
	}
	if c, err := parse([]string{"--initial-advertise-peer-urls=http://10.1.2.3:1"}, nil); err != nil || c.PeerTLS.LocalAddr != "" {
		t.Errorf("without the gate connections come from %q, %v", c.PeerTLS.LocalAddr, err)
	}
	for _, test := range []struct{ args, want string }{
		{"--feature-gates=NoSuch=true", `invalid value "NoSuch=true" for flag -feature-gates: unrecognized feature gate: NoSuch`},
		{"--feature-gates=AllAlpha", `invalid value "AllAlpha" for flag -feature-gates: missing bool value for AllAlpha`},
		{"--feature-gates=AllAlpha=maybe", `invalid value of AllAlpha=maybe, err: strconv.ParseBool: parsing "maybe": invalid syntax`},
		{"--feature-gates=LeaseCheckpointPersist=true", "enabling feature gate LeaseCheckpointPersist requires enabling feature gate LeaseCheckpoint"},
	} {
		if _, err := parse(strings.Fields(test.args), nil); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v, want %q", test.args, err, test.want)
		}
	}
}

// TestFeatureGateWarnings checks that exactly the gates that ask for a behaviour that keelson does not have cause a
// warning.
func TestFeatureGateWarnings(t *testing.T) {
	for _, test := range []struct{ gates, warned string }{
		{"InitialCorruptCheck=true", ""},
		{"InitialCorruptCheck=false", "InitialCorruptCheck=false"},
		{"FastLeaseKeepAlive=true,PriorityRequest=true,SetMemberLocalAddr=true", ""},
		{"FastLeaseKeepAlive=false,PriorityRequest=false", "FastLeaseKeepAlive=false PriorityRequest=false"},
		{"AllAlpha=true,CompactHashCheck=false", "CompactHashCheck=false StopGRPCServiceOnDefrag=true"},
	} {
		c, err := parse([]string{"--feature-gates=" + test.gates}, nil)
		if err != nil {
			t.Fatal(err)
		}
		var warned []string
		for _, n := range c.Notes {
			if strings.HasPrefix(n.Text, "feature gate") {
				warned = append(warned, n.Fields[0].String)
			}
		}
		if got := strings.Join(warned, " "); got != test.warned {
			t.Errorf("%s: warnings of %q, want %q", test.gates, got, test.warned)
		}
	}
}

// TestFeatureGatesAreKnown checks that each gate of etcd has an effect or is listed as one without, in settledGates and
// in docs/compatibility.md.
func TestFeatureGatesAreKnown(t *testing.T) {
	doc, err := os.ReadFile("../../docs/compatibility.md")
	if err != nil {
		t.Fatal(err)
	}
	for name := range features.DefaultEtcdServerFeatureGates {
		if _, ok := settledGates[name]; !ok && name != features.SetMemberLocalAddr {
			t.Errorf("nothing is known of etcd's feature gate %s", name)
		}
		if !strings.Contains(string(doc), "`"+string(name)+"`") {
			t.Errorf("docs/compatibility.md says nothing of %s", name)
		}
	}
	for name := range settledGates {
		if _, ok := features.DefaultEtcdServerFeatureGates[name]; !ok {
			t.Errorf("etcd has no gate %s", name)
		}
	}
}
