// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package quota

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/registry"
)

const (
	widgets    = "/registry/example.com/widgets/a/"
	gadgets    = "/registry/example.com/gadgets/a/"
	pods       = "/registry/pods/default/"
	configMaps = "/registry/configmaps/"
	anEvent    = "/registry/events/default/e"
	aNode      = "/registry/minions/n"
	heartbeat  = "/registry/leases/kube-node-lease/n"
)

func TestWhoIsRefused(t *testing.T) {
	for name, test := range map[string]struct {
		before           map[string]int // percentages of the quota
		flood            []string
		refused, accepts []string
	}{
		"new objects": {
			before: map[string]int{pods + "%d": 35}, flood: []string{widgets + "%d"},
			refused: []string{widgets + "x", "/registry/example.com/widgets/kube-system/x"}, accepts: []string{pods + "x", gadgets + "x"},
		},
		"a hot loop": {flood: []string{widgets + "hot"}, refused: []string{widgets + "x"}, accepts: []string{pods + "x"}},
		"several": {
			flood:   []string{widgets + "%d", gadgets + "%d", configMaps + "a/%d"},
			refused: []string{widgets + "x", gadgets + "x", configMaps + "a/x"}, accepts: []string{configMaps + "b/x"},
		},
		"one namespace": {
			before: map[string]int{configMaps + "b/%d": 20}, flood: []string{configMaps + "a/%d"},
			refused: []string{configMaps + "a/x"}, accepts: []string{configMaps + "b/x", "/registry/secrets/a/x"},
		},
		"many namespaces": {
			before: map[string]int{pods + "%d": 30, configMaps + "n%d/c": 71}, flood: []string{configMaps + "n0/c"},
			refused: []string{configMaps + "n7/x"}, accepts: []string{pods + "x", configMaps + "default/x", configMaps + "kube-system/x"},
		},
		"Events": {before: map[string]int{pods + "%d": 30}, flood: []string{anEvent + "%d"}, accepts: []string{pods + "x"}},
		"another control plane": {
			flood:   []string{"/tenant-a/pods/default/%d"},
			refused: []string{"/tenant-a/pods/default/x"}, accepts: []string{"/tenant-b/pods/default/x"},
		},
		"kube-system": {
			before: map[string]int{configMaps + "kube-system/%d": 80, configMaps + "a/%d": 21}, flood: []string{anEvent},
			accepts: []string{configMaps + "kube-system/x", configMaps + "a/x"},
		},
		"nodes":        {before: map[string]int{aNode + "%d": 80, pods + "%d": 21}, flood: []string{anEvent}, accepts: []string{pods + "x"}},
		"foreign keys": {before: map[string]int{pods + "%d": 30}, flood: []string{"app/%d"}, accepts: []string{pods + "x"}},
	} {
		t.Run(name, func(t *testing.T) {
			m := newModel(t, "")
			for key, percent := range test.before {
				m.load(key, percent)
			}
			m.flood(test.flood...)
			if m.space.used > modelQuota*105/100 || !m.space.alarmed {
				t.Errorf("%d bytes are used, alarm: %v", m.space.used, m.space.alarmed)
			}
			m.want(false, append(test.refused, anEvent, "app/x")...)
			m.want(true, append(test.accepts, aNode)...)
			if m.write(pods+"y", "no object") {
				t.Error("another program's value is accepted")
			}
		})
	}
}

func TestLaterRunawaysLeaveSpace(t *testing.T) {
	for _, second := range []string{gadgets + "%d", gadgets + "hot", configMaps + "a/%d", configMaps + "n%d/c"} {
		m := newModel(t, "")
		m.flood(widgets + "%d")
		m.flood(second)
		if room := m.room(m.space.used); room < m.margin()/10 || room > m.margin()/3 {
			t.Errorf("%s leaves %d of %d bytes", second, room, m.margin())
		}
		m.want(true, pods+"x", configMaps+"kube-system/x")
	}
}

func TestBeyondTheMargin(t *testing.T) {
	m := newModel(t, "")
	m.want(true, heartbeat)
	m.flood(widgets + "%d")
	m.flood(configMaps + "kube-system/%d")
	if room := m.room(m.space.used); room < 0 || room > 4<<10 {
		t.Errorf("%d bytes of the margin are left", room)
	}
	m.space.used += 4 << 10
	m.want(false, pods+"x", aNode)
	// Heartbeats have as much space as without a margin.
	m.space.used = modelQuota + m.margin() + vitalBytes - 1
	m.want(true, heartbeat)
	m.want(false, heartbeat)
}

// The clock stands still, as it nearly does for a fast writer.
func TestAFastWriterIsSeen(t *testing.T) {
	m := newModel(t, "")
	for m.Check(t.Context(), 1000) == nil {
		if m.space.used += 1000; m.space.used > modelQuota*101/100 {
			t.Fatal("the writer is not stopped at the quota")
		}
	}
}

func TestNoMargin(t *testing.T) {
	m := newModel(t, "")
	m.opts.AsEtcd = true
	m.flood(widgets + "%d")
	m.want(false, pods+"x")

	m = newModel(t, "")
	m.load(widgets+"%d", 50)
	m.space.alarmed = true // by an operator
	m.watchShortage()
	m.want(false, pods+"x")
}

func TestAlarmOfALargerMember(t *testing.T) {
	m := newModel(t, "")
	m.load(widgets+"%d", 85)
	m.space.alarmed = true
	m.want(true, pods+"x")
	m.want(false, widgets+"x")
}

// The ledger shrinks before the database does, and the alarm stays until a twentieth of the quota is free.
func TestTheNextLargestIsNotBlamed(t *testing.T) {
	m := newModel(t, "")
	m.load(pods+"%d", 30)
	m.flood(widgets + "hot")
	freed := m.compactIndex()
	m.watchShortage()
	m.want(true, pods+"x")
	m.space.used -= freed
	m.watchShortage()
	m.want(true, pods+"y")

	// The next shortage has its own culprit, even if it comes at once.
	m.heal(t.Context())
	m.load(configMaps+"n%d/c", 71)
	m.want(false, configMaps+"n1/x")
	m.want(true, widgets+"x", pods+"z")
}

func TestShortageEnds(t *testing.T) {
	m := newModel(t, "")
	m.flood(widgets + "hot")
	m.compact()
	m.heal(t.Context())
	for range quietChecks {
		m.watchShortage()
	}
	m.want(true, widgets+"hot", anEvent)
	m.space.alarmed = true // by an operator
	m.want(false, pods+"x")
}

// A write arrives while a snapshot from the leader is loaded.
func TestCulpritsAfterALoad(t *testing.T) {
	m := newModel(t, "")
	m.load(pods+"%d", 30)
	m.flood(widgets + "%d")
	m.opts.Ledger.Observe(registry.Change{Op: registry.OpReset})
	for _, prefix := range []string{pods, widgets} {
		for key, k := range m.keys {
			if strings.HasPrefix(key, prefix) && k.value != "" {
				m.opts.Ledger.Observe(registry.Change{Op: registry.OpLoad, Key: key, NewSize: int64(len(k.value))})
			}
		}
		m.accepts(replacing(aNode, sized(1, ""), 0))
	}
	m.want(true, pods+"x")
	m.want(false, widgets+"x")
}

func TestTransactionsPassWhole(t *testing.T) {
	m := newModel(t, "")
	m.flood(widgets + "%d")
	for key, want := range map[string]bool{aNode: true, widgets + "x": false, anEvent: false, "app/x": false} {
		r := replacing(pods+"x", sized(1, ""), 0)
		r.Failure = []*pb.RequestOp{{Request: &pb.RequestOp_RequestTxn{RequestTxn: replacing(key, sized(1, ""), 0)}}}
		if got := m.accepts(r); got != want {
			t.Errorf("with %s deep inside: accepted: %v", key, got)
		}
	}
}

func TestLeasesInTheMargin(t *testing.T) {
	m := newModel(t, "")
	m.flood(widgets + "%d")
	short := &pb.LeaseGrantRequest{TTL: 15}
	long := &pb.LeaseGrantRequest{TTL: 3660}
	if m.AdmitsLease(short) {
		t.Error("a store without a cluster grants a lease")
	}
	m.apply("/registry/namespaces/default", sized(1, ""))
	if !m.AdmitsLease(short) || m.AdmitsLease(long) {
		t.Errorf("an API server's lease: %v, an Event's: %v", m.AdmitsLease(short), m.AdmitsLease(long))
	}
}

func TestReport(t *testing.T) {
	m := newModel(t, "")
	m.load("/t/pods/a/%d", 10)
	m.apply("/private/example.com/names/alice", sized(1, "")[1:])
	m.apply(anEvent, sized(100, ""))
	m.load(widgets+"hot", 70)
	describe := func() (lines []string) {
		for _, c := range m.Report(5).Consumers {
			lines = append(lines, fmt.Sprint(c, " ", c.Keys, " ", c.Objects, c.HistoryBytes > 0, c.Culprit, c.Refused))
		}
		return lines
	}
	for _, full := range []bool{false, true} {
		want := []string{
			fmt.Sprint("widgets.example.com /registry/example.com/widgets/ 1 true true ", full),
			"pods in namespace a below /t /t/pods/a/ 51 false false false",
			fmt.Sprint("events /registry/events/ 1 false false ", full),
			fmt.Sprint("other keys  1 false false ", full),
		}
		if got := describe(); !slices.Equal(got, want) || m.Report(0).Full != full {
			t.Errorf("got %q, want %q", got, want)
		}
		m.flood(widgets + "hot")
	}
	if got := m.Report(1).Consumers; len(got) != 1 || got[0].Resource != "widgets" {
		t.Errorf("the largest: %v", got)
	}
}

// The ledger's sums are the store's, and it keeps nothing of keys that are gone.
func TestLedgerFollowsTheStore(t *testing.T) {
	m := newModel(t, "/registry/=1GiB")
	random := rand.New(rand.NewPCG(1, 2))
	patterns := []string{"/registry/pods/n%d/p", "/registry/g%d.example.com/things/t", "/registry/ranges/serviceips", "/registry/%d",
		"/registry/ranges/r%d", "/registry/pods/n%d/", "/registry/g%d.example.com/things/n/t"}
	for range 2000 {
		key := numbered(patterns[random.IntN(len(patterns))], random.IntN(20))
		switch random.IntN(20) {
		case 0:
			m.compact()
		case 1, 2, 3:
			m.apply(key, "")
		default:
			m.apply(key, sized(random.IntN(100), ""))
		}
		report := m.Report(100)
		sum := int64(0)
		for _, c := range report.Consumers {
			sum += c.LiveBytes + c.HistoryBytes
		}
		if sum != m.space.used || report.Limits[0].UsedBytes != sum {
			t.Fatalf("%d bytes are used, and the report is %+v", m.space.used, report)
		}
	}
	for key := range m.keys {
		m.apply(key, "")
	}
	if m.compact(); len(m.opts.Ledger.resources)+len(m.opts.Ledger.folders) > 0 {
		t.Errorf("accounts are left: %v", m.opts.Ledger.resources)
	}
}

// BenchmarkLedger measures what the accounting adds to a put.
func BenchmarkLedger(b *testing.B) {
	for _, limits := range []string{"", "events=1GiB,/tenant-a/=1GiB"} {
		b.Run(fmt.Sprintf("limits=%v", limits != ""), func(b *testing.B) {
			parsed, err := ParseLimits(limits)
			if err != nil {
				b.Fatal(err)
			}
			l := NewLedger(parsed)
			changes := make([]registry.Change, 1024)
			for i := range changes {
				changes[i] = registry.Change{Key: numbered("/registry/pods/namespace-%d/web-5d78c9869d-%d", i), OldSize: 9, NewSize: 9, History: 9}
				l.Observe(changes[i])
			}
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				l.Observe(changes[i%len(changes)])
			}
		})
	}
}
