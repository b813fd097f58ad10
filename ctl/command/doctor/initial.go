// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/server/start"
)

const initialCheck = "initial-cluster"

// initialCluster returns the peer URLs in a member's --initial-cluster by name. Only a member with --auto-join tells
// them: for the others, the list means nothing after the first start.
func (p *probedMember) initialCluster() map[string][]string {
	urls := map[string][]string{}
	for _, series := range p.metrics["keelson_auto_join_initial_member"].GetMetric() {
		name := plain(labelOf(series, "name"))
		urls[name] = append(urls[name], plain(labelOf(series, "peer_url")))
	}
	return urls
}

// missingMember is a name in --initial-cluster that the cluster lacks.
type missingMember struct {
	name     string
	urls     []string
	listedBy []string
	answer   *start.Process // nil if there is none
}

// missingMembers returns them in the order of their names. A member that has not started is known only by its URL.
func missingMembers(members []*probedMember) []*missingMember {
	all := map[string]*missingMember{}
	for _, p := range members {
		for name, urls := range p.initialCluster() {
			if slices.ContainsFunc(members, func(m *probedMember) bool { return m.Name == name || overlap(m.peerURLs, urls) }) {
				continue
			}
			if all[name] == nil {
				all[name] = &missingMember{name: name, urls: urls}
			}
			all[name].listedBy = append(all[name].listedBy, p.Name)
		}
	}
	return slices.SortedFunc(maps.Values(all), func(a, b *missingMember) int { return strings.Compare(a.name, b.name) })
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(url string) bool { return slices.Contains(b, url) })
}

// checkInitialCluster compares the members with their --initial-cluster, and asks those that are missing.
func (c *clusterChecker) checkInitialCluster(ctx context.Context, clusterID uint64) {
	missing := missingMembers(c.Members)
	stale := make([][]finding, len(c.Members))
	c.each(len(missing)+len(c.Members), func(i int) {
		if i < len(c.Members) {
			stale[i] = c.checkPeerURLs(ctx, c.Members[i])
		} else {
			m := missing[i-len(c.Members)]
			m.answer = c.askPeerPort(ctx, m.urls)
		}
	})
	c.add(slices.Concat(stale...)...)
	if len(missing) > 0 {
		c.add(missingFinding(missing, len(c.Members)))
	}
	for _, m := range missing {
		if m.answer == nil || plain(m.answer.Name) != m.name { // another server may have got the address
			continue
		}
		told := slices.ContainsFunc(c.Findings, func(f finding) bool { return f.Check == startCheck && f.Of == m.name })
		if reason := reasonOf(m.answer); reason != nil && !told {
			c.add(waitFinding(m.name, reason))
		} else if c.servesOtherCluster(ctx, m.answer, clusterID) {
			c.add(finding{levelError, secondClusterCheck, m.name,
				fmt.Sprintf("accepts writes at %s in another cluster. It belongs to %s. The members at --endpoints belong to %s",
					strings.Join(m.urls, ","), plain(m.answer.Side(0).String()), c.ownSide(ctx, m)),
				"This is a split brain. Stop the cluster that you don't want to keep, move its members' data directories away, " +
					"and start those members again, so that they join the remaining cluster. " +
					"If both clusters are meant to run, remove " + m.name + " from --initial-cluster."})
		}
	}
}

// ownSide describes the examined cluster as a member tells it that lists a missing one.
func (c *clusterChecker) ownSide(ctx context.Context, m *missingMember) string {
	for _, p := range c.Members {
		if !slices.Contains(m.listedBy, p.Name) {
			continue
		}
		if said := c.askPeerPort(ctx, p.peerURLs); said != nil {
			return plain(said.Side(0).String())
		}
	}
	return "the cluster in the table of members"
}

// missingFinding counts the names that are no members. After a scale-down, the list is at fault, so it is no error.
func missingFinding(missing []*missingMember, members int) finding {
	var names, listedBy []string
	for _, m := range missing {
		names = append(names, m.name)
		listedBy = append(listedBy, m.listedBy...)
	}
	slices.Sort(listedBy)
	return finding{levelWarning, initialCheck, "",
		fmt.Sprintf("the cluster has %s, and is missing %d of the members in --initial-cluster: %s",
			english.Plural(members, "member", ""), len(missing), strings.Join(names, ", ")),
		"Start each missing member with an empty data directory, and it joins automatically. " +
			"If a member is gone for good, remove it from --initial-cluster on " +
			strings.Join(slices.Compact(listedBy), ", ") + ". That change takes effect at the next restart."}
}

// servesOtherCluster says whether a process that was no member has a leader in another cluster. A recovery keeps the
// id of the cluster, so with the same id only a second list tells that from a member that has just joined.
func (c *clusterChecker) servesOtherCluster(ctx context.Context, p *start.Process, clusterID uint64) bool {
	if !p.Serves || p.ClusterID.IsClone() {
		return false
	}
	if uint64(p.ClusterID) != clusterID {
		return true
	}
	list, err := c.listMembers(ctx)
	return err == nil && !slices.ContainsFunc(list.Members, func(m *pb.Member) bool { return m.ID == uint64(p.MemberID) })
}

// checkPeerURLs looks for a member that the cluster lists at an address that it has left. For a member that does not
// answer, the flags of the others tell the new one.
func (c *clusterChecker) checkPeerURLs(ctx context.Context, p *probedMember) []finding {
	urls := p.initialCluster()[p.Name]
	for _, other := range c.Members {
		if urls == nil && p.status == nil {
			urls = other.initialCluster()[p.Name]
		}
	}
	if urls == nil || overlap(urls, p.peerURLs) {
		return nil
	}
	if said := c.askPeerPort(ctx, p.peerURLs); said != nil && plain(said.Name) == p.Name { // two names of one machine
		return nil
	}
	listed := strings.Join(p.peerURLs, ",")
	flagged := strings.Join(urls, ",")
	return []finding{{levelWarning, "peer URL", p.Name,
		fmt.Sprintf("the cluster lists this member at %s, but --initial-cluster lists it at %s", listed, flagged),
		fmt.Sprintf("If the member has not moved, correct --initial-cluster. If it has moved, run: etcdctl member update %s --peer-urls %s",
			p.ID, flagged)}}
}
