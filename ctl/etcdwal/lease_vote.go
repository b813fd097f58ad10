// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdwal

// Times in milliseconds.
const (
	// renewInterval is the longest usual time between two renewals: that of a kubelet.
	renewInterval = 10_000
	// slack is how long a renewal may take to get into the log.
	slack = 1000
)

// nearRenewals is for how many renewals of the others a node still votes after its last one, and already before its
// first one. Beyond that, it counts as switched off.
const nearRenewals = 64

// node is a machine with a clock.
type node struct {
	name           string
	isControlPlane bool

	// renewals are indexes into the ordered renewals. passed counts those that the vote has left behind.
	renewals []int
	passed   int
	outvoted int
}

// weight is almost equal for all nodes: the difference only decides a tie.
func (n *node) weight() int {
	if n.isControlPlane {
		return 1001
	}
	return 1000
}

// ballot is the period in which a renewal was made, by the clock of another node.
type ballot struct {
	from, to int64
	weight   int
}

// ballotFor returns what the node says about all[i], the renewal that the vote has come to.
func (n *node) ballotFor(all []renewal, i int) (_ ballot, votes bool) {
	before := n.renewals[max(n.passed-1, 0)]
	after := n.renewals[min(n.passed, len(n.renewals)-1)]
	b := ballot{all[before].time - slack, all[after].time + slack, n.weight()}
	switch {
	case after < i:
		b.to += renewInterval
		return b, i-after <= nearRenewals
	case before > i:
		b.from -= renewInterval
		return b, before-i <= nearRenewals
	}
	return b, true
}

func support(ballots []ballot, time int64) (weight int) {
	for _, b := range ballots {
		if b.from <= time && time <= b.to {
			weight += b.weight
		}
	}
	return weight
}

// wins says whether more nodes agree with the time of a renewal than with any other time.
func (r renewal) wins(ballots []ballot) bool {
	own := r.node.weight() + support(ballots, r.time)
	for _, b := range ballots {
		if support(ballots, b.from) >= own {
			return false
		}
	}
	return true
}

// vote returns the renewals that win, and the nodes that lose most of theirs. all is in the order of positions.
func vote(all []renewal) (confirmed []renewal, wrong []string) {
	var nodes []*node
	for i, r := range all {
		if len(r.node.renewals) == 0 {
			nodes = append(nodes, r.node)
		}
		r.node.renewals = append(r.node.renewals, i)
	}
	var ballots []ballot
	for i, r := range all {
		ballots = ballots[:0]
		for _, n := range nodes {
			if b, votes := n.ballotFor(all, i); votes && n != r.node {
				ballots = append(ballots, b)
			}
		}
		if r.wins(ballots) {
			confirmed = append(confirmed, r)
		} else {
			r.node.outvoted++
		}
		r.node.passed++
	}
	for _, n := range nodes {
		// The last renewal of a node that was switched off long ago loses, too.
		if n.outvoted > 1 && 2*n.outvoted > len(n.renewals) {
			wrong = append(wrong, n.name)
		}
	}
	return confirmed, wrong
}
