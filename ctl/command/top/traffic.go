// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package top

import (
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/etcdapi/objectspb"
)

// trafficWindow is the time over which rates are averages.
const trafficWindow = 10 * time.Second

// traffic counts the writes of the last seconds, in turns.
type traffic struct{ turns []turn }

type turn struct {
	start  time.Time
	writes map[origin]volume
}

// origin is who writes what.
type origin struct {
	subject
	manager string
}

type volume struct{ writes, bytes int64 }

// begin starts the count, unless it runs.
func (t *traffic) begin(now time.Time) {
	if !t.started() {
		t.turns = []turn{{now, map[origin]volume{}}}
	}
}

func (t *traffic) started() bool { return len(t.turns) > 0 }

// next begins another turn, if the count runs, and forgets those before the window.
func (t *traffic) next(now time.Time) {
	if !t.started() {
		return
	}
	for len(t.turns) > 1 && now.Sub(t.turns[1].start) >= trafficWindow {
		t.turns = t.turns[1:]
	}
	t.turns = append(t.turns, turn{now, map[origin]volume{}})
}

// add counts writes that happen now.
func (t *traffic) add(now time.Time, events []*clientv3.Event) {
	for _, e := range events {
		w := history.WriteOf(versions.Version{
			Value: e.Kv.Value, Before: e.PrevKv.GetValue(), Created: e.IsCreate(), Deleted: e.Type == clientv3.EventTypeDelete, Time: now,
			StoredSize: objectspb.StoredSize(e.Kv),
		})
		by := origin{subjectOf(string(e.Kv.Key)), w.Manager}
		writes := t.turns[len(t.turns)-1].writes
		sum := writes[by]
		writes[by] = volume{sum.writes + 1, sum.bytes + int64(len(e.Kv.Key)+w.Size)}
	}
}

// sum returns the writes of all turns, and the seconds that they took.
func (t *traffic) sum(now time.Time) (map[origin]volume, float64) {
	if !t.started() {
		return nil, 1
	}
	all := map[origin]volume{}
	for _, turn := range t.turns {
		for by, v := range turn.writes {
			all[by] = volume{all[by].writes + v.writes, all[by].bytes + v.bytes}
		}
	}
	return all, now.Sub(t.turns[0].start).Seconds()
}
