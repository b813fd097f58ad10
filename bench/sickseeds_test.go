// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"io"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
)

// TestScheduleIsPlayed checks that a fault reaches its member, and that only that member's clients notice it.
func TestScheduleIsPlayed(t *testing.T) {
	t.Parallel()
	if err := canMakeSick(); err != nil {
		t.Skip(err)
	}
	dir := t.TempDir()
	peers, err := buildPeers(t.Context(), []string{"etcd", "keelson"}, dir)
	if err != nil {
		t.Fatal(err)
	}
	s := schedule{period: clientTimeout + 3*time.Second}
	s.faults = timedFault{members: []int{2}, until: s.period}.with("hung", func(s *symptoms) { s.syncDelay = hung })
	results, err := comparison{peers: peers, dir: dir}.runAll(t.Context(), s, "")
	if err != nil {
		t.Fatal(err)
	}
	for i, result := range results {
		failed := map[string]float64{}
		for _, client := range result.clients {
			failed[client.name] = client.harm[failedRequests]
		}
		if failed["only m3"] <= failed["only m1"] || len(result.wrong) > 0 || result.megabytes == 0 {
			t.Errorf("%s: %+v", peers[i].name, result)
		}
	}
}

func TestWhatIsAFinding(t *testing.T) {
	run := func(failed float64, wrong ...string) []runResult {
		client := clientResult{kind: oneEndpoint, harm: [measures]float64{failedRequests: failed}}
		return []runResult{{clients: []clientResult{{kind: oneEndpoint}}}, {clients: []clientResult{client}, wrong: wrong}}
	}
	sent := func(megabytes float64) []runResult { return []runResult{{megabytes: 3}, {megabytes: megabytes}} }
	worse := [][]runResult{run(30), run(30), run(30)}
	for name, test := range map[string]struct {
		fullDisks []int
		runs      [][]runResult
		want      error
	}{
		"worse three times": {nil, worse, errFinding},
		"worse twice":       {nil, [][]runResult{run(30), run(30), run(3)}, nil},
		"wrong once":        {[]int{0, 1}, [][]runResult{run(0, "a write is lost")}, errFinding},
		"three floods":      {[]int{0, 1}, [][]runResult{sent(50), sent(50), sent(50)}, errFinding},
		"two floods":        {nil, [][]runResult{sent(50), sent(50), sent(6)}, nil},
		"one full disk":     {[]int{0}, worse, errFinding},
		"two full disks":    {[]int{0, 1}, worse, nil},
	} {
		s := schedule{period: time.Second}
		s.faults = timedFault{members: test.fullDisks, until: s.period}.with("full", func(s *symptoms) { s.fill = full })
		c := comparison{peers: []*peer{knownPeer("etcd"), knownPeer("keelson")}}
		if err := c.printSeed(io.Discard, 1, seedResult{s, test.runs}); !errors.Is(err, test.want) {
			t.Errorf("%s: %v, want %v", name, err, test.want)
		}
	}
}

func TestRecordFindsLostAndDoubledWrites(t *testing.T) {
	var record writeRecord
	record.acknowledge(recordedPrefix + "kept")
	record.acknowledge(recordedPrefix + "lost")
	record.check("m1", map[string]*mvccpb.KeyValue{
		recordedPrefix + "kept":    {Value: []byte(sickValue), Version: 1},
		recordedPrefix + "doubled": {Value: []byte(sickValue), Version: 2},
	})
	if len(record.wrong) != 2 {
		t.Errorf("it finds %q", record.wrong)
	}
}
