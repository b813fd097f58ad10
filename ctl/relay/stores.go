// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// The Pods may belong to several stores, for example if kube-apiserver keeps its Events in a second store. This file
// chooses one store by the facts in the greetings, and never by their order.

// stragglerLimit is how long the other relays have after the first greeting, if they all may be of the known stores.
// A member on a lost node must not delay each command by the whole startLimit.
const stragglerLimit = time.Second

// storeID tells stores apart. Two single-node clusters with default settings have the same cluster ID, so such a store
// is also named by its Pod.
type storeID struct {
	cluster uint64
	onlyPod string
}

func storeOf(pod string, g greeting) storeID {
	if g.Members == 1 {
		return storeID{g.ClusterID, pod}
	}
	return storeID{cluster: g.ClusterID}
}

// store is what the greetings of its Pods say about a store.
type store struct {
	id            storeID
	pods          []string // in the order of their greetings
	members       int      // 0 if unknown
	hasNamespaces bool
}

// survey is what the relays in some Pods have answered.
type survey struct {
	pods     int
	stores   []*store
	failures map[string]error // by Pod
}

// takeSurvey waits for the relays, except for stragglers.
func takeSurvey(ctx context.Context, sessions map[string]*session) *survey {
	type result struct {
		pod string
		err error
	}
	results := make(chan result, len(sessions))
	for pod, s := range sessions {
		go func() { results <- result{pod, s.await(ctx)} }()
	}
	s := &survey{pods: len(sessions), failures: map[string]error{}}
	var enough <-chan time.Time
	for range sessions {
		select {
		case <-enough:
			return s
		case r := <-results:
			if r.err != nil {
				s.failures[r.pod] = r.err
			} else {
				s.add(r.pod, sessions[r.pod].greeting)
			}
		}
		if enough == nil && s.explainsAllPods() {
			enough = time.After(stragglerLimit)
		}
	}
	return s
}

func (s *survey) add(pod string, g greeting) {
	id := storeOf(pod, g)
	i := slices.IndexFunc(s.stores, func(known *store) bool { return known.id == id })
	if i < 0 {
		i = len(s.stores)
		s.stores = append(s.stores, &store{id: id})
	}
	known := s.stores[i]
	known.pods = append(known.pods, pod)
	known.members = max(known.members, g.Members)
	known.hasNamespaces = known.hasNamespaces || g.HasNamespaces
}

// explainsAllPods says whether the known stores have enough members for all Pods. If not, a Pod that has not greeted
// belongs to another store.
func (s *survey) explainsAllPods() bool {
	members := 0
	for _, known := range s.stores {
		members += cmp.Or(known.members, s.pods)
	}
	return members >= s.pods
}

// choose returns the only store, or else the only one with the cluster's namespaces. With hasPrefix, the greetings
// don't tell where those are.
func (s *survey) choose(hasPrefix bool) (*store, error) {
	withNamespaces := slices.DeleteFunc(slices.Clone(s.stores), func(known *store) bool { return !known.hasNamespaces })
	switch {
	case len(s.stores) == 0:
		return nil, joinFailures(s.failures)
	case len(s.stores) == 1 && s.explainsAllPods():
		return s.stores[0], nil
	case len(withNamespaces) == 1 && !hasPrefix:
		return withNamespaces[0], nil
	}
	var lines []string
	for _, known := range s.stores {
		lines = append(lines, "  "+known.describe())
	}
	slices.Sort(lines)
	err := errors.New("the Pods belong to more than one store. Select the store that has the objects:\n" + strings.Join(lines, "\n"))
	if len(s.failures) > 0 {
		err = errors.Join(err, joinFailures(s.failures))
	}
	return nil, err
}

// flag returns the flag that selects the store.
func (s *store) flag() string {
	return "--pod " + strings.Join(slices.Sorted(slices.Values(s.pods)), ",")
}

func (s *store) describe() string {
	content := "has " + systemNamespace
	if !s.hasNamespaces {
		content = systemNamespace + " was not found"
	}
	return fmt.Sprintf("%s  (cluster ID %x, %s)", s.flag(), s.id.cluster, content)
}
