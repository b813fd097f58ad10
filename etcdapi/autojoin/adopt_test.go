// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package autojoin

import "testing"

// TestAdoptAsksTheLeader has a learner that a person added. It may have acknowledged entries and lost its disk, which
// the followers don't know.
func TestAdoptAsksTheLeader(t *testing.T) {
	answer := func(name string, started bool) Answer {
		return Answer{URL: name, State: Running, Name: name, ClusterID: 7, Leader: 1, Members: []Member{
			{ID: 1, Name: "a", PeerURLs: []string{"a"}}, {ID: 2, Name: "b", PeerURLs: []string{"b"}}, {ID: 3, Name: "c", PeerURLs: []string{"c"}},
			{ID: 4, PeerURLs: []string{"d"}, Learner: true, Started: started},
		}}
	}
	for want, leader := range map[Action]Answer{Adopt: answer("a", false), Ask: answer("a", true), Wait: {URL: "a"}} {
		s := Seeker{Request: Request{ID: NewID(1), Name: "d", PeerURLs: []string{"d"}}, Founders: map[string][]string{"a": {"a"}, "d": {"d"}}}
		if step := s.Next([]Answer{leader, answer("b", false), answer("c", false)}); step.Do != want {
			t.Errorf("%+v, want %s", step, want)
		}
	}
}
