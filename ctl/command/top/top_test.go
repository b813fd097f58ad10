// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package top

import (
	"io"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/history"
)

// noon is when count ends.
var noon = time.Date(2026, 12, 19, 12, 0, 0, 0, time.UTC)

// count returns a top that has counted for ten seconds on two members.
func count(by ...string) *top {
	t := &top{Env: &cli.Env{}, by: by, sortBy: "writes", answers: map[string]answer{}}
	pods, leases := subject{"", "pods", "default"}, subject{"coordination.k8s.io", "leases", "kube-node-lease"}
	t.answers["a"] = answer{endpoint: "a", revision: 7, sizes: true, spaces: map[subject]space{
		pods: {objects: 300, bytes: 3 << 20, history: 1 << 20, watchers: 2}, leases: {objects: 20, bytes: 10 << 10, watchers: 2},
	}}
	t.answers["b"] = answer{endpoint: "b", revision: 6, sizes: true, spaces: map[subject]space{
		pods: {objects: 299, watchers: 1}, leases: {objects: 20, watchers: 1},
	}}
	t.traffic.begin(noon.Add(-10 * time.Second))
	json := `{"metadata": {"managedFields": [{"manager": "kubelet", "time": "2026-12-19T12:00:00Z"}]}}`
	for range 20 {
		t.traffic.add(noon, []*clientv3.Event{{Kv: &mvccpb.KeyValue{Key: []byte("/registry/leases/kube-node-lease/n1"), Value: []byte(json)}}})
	}
	t.traffic.add(noon, []*clientv3.Event{
		{Kv: &mvccpb.KeyValue{Key: []byte("/registry/pods/default/p"), Value: []byte("k8s:enc:aescbc:v1:key:...")}},
		{Kv: &mvccpb.KeyValue{Key: []byte("/registry/pods/default/p")}, Type: clientv3.EventTypeDelete},
	})
	return t
}

func TestTopFrames(t *testing.T) {
	for _, test := range []struct {
		name          string
		width, height int
		top           *top
		want          string
	}{
		{"wide", 120, 10, count(byResource), `
320 objects, 3.0MiB, 1.0MiB of history, 2.2 writes/s, 255B/s, 4.4 events/s

RESOURCE                    OBJECTS  SIZE    HISTORY  WRITES/S  BYTES/S  EVENTS/S  MANAGERS
leases.coordination.k8s.io  20       10KiB   0B       2.0       248B     4.0       kubelet
pods                        300      3.0MiB  1.0MiB   0.2       7B       0.4       (deletion),(encrypted)`},
		{"narrow", 40, 10, count(byResource), `
320 objects, 3.0MiB, 1.0MiB of history,
2.2 writes/s, 255B/s, 4.4 events/s

RESOURCE                SIZE    WRITES/S
leases.coordination.k…  10KiB   2.0
pods                    3.0MiB  0.2`},
		{"low", 40, 6, count(byNamespace, byManager), `
2.2 writes/s, 255B/s, 4.4 events/s

NAMESPACE        MANAGER     WRITES/S
kube-node-lease  kubelet     2.0
default          (deletion)  0.1
1 more row`},
	} {
		t.Run(test.name, func(t *testing.T) {
			lines := test.top.frame(noon, test.width, test.height)
			if got := "\n" + strings.Join(lines, "\n"); got != test.want {
				t.Errorf("%s\nwant%s", got, test.want)
			}
		})
	}
}

// TestTopEverySize looks for lines that a terminal would break, and for names that it would obey.
func TestTopEverySize(t *testing.T) {
	for width := 10; width < 150; width++ {
		for height := 1; height < 12; height++ {
			top := count(byResource, byNamespace)
			top.answers["a"].spaces[subject{"", "pods", "\x1b[2J"}] = space{objects: 1}
			lines := top.frame(noon, width, height)
			if len(lines) > height {
				t.Errorf("%d lines on %d x %d", len(lines), width, height)
			}
			for _, line := range lines {
				if columns := len([]rune(line)); width >= 40 && columns > width || strings.Contains(line, "\x1b") {
					t.Errorf("on %d x %d: %q", width, height, line)
				}
			}
		}
	}
}

// TestTopSameEndpointTwice covers that a single count ends if an endpoint is given twice.
func TestTopSameEndpointTwice(t *testing.T) {
	top := count(byResource)
	top.Out, top.Err = io.Discard, io.Discard
	top.Connection.Endpoints = []string{"a", "b", "a"}
	if done, err := top.finish(); !done || err != nil {
		t.Errorf("the count has ended: %v (%v)", done, err)
	}
}

func TestTrafficWindow(t *testing.T) {
	var traffic traffic
	now := noon
	traffic.begin(now)
	event := []*clientv3.Event{{Kv: &mvccpb.KeyValue{Key: []byte("k")}}}
	for range 100 {
		traffic.add(now, event)
		now = now.Add(time.Second)
		traffic.next(now)
	}
	writes, seconds := traffic.sum(now)
	if w := writes[origin{subject{resource: "other"}, history.UnknownWriter}]; float64(w.writes) != seconds || seconds < 10 || seconds > 11 {
		t.Errorf("%d writes in the last %v seconds, want one a second in ten", w.writes, seconds)
	}
}
