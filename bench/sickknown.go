// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import "slices"

// knownAs returns the row of "Where etcd does better" in docs/reference/membership.md that explains a finding, or "".
func (r seedResult) knownAs(f finding) string {
	fails := f.measure == failedRequests
	client := r.runs[0][f.peer].clients[f.client]
	onlyNoLeader := f.measure == brokenWatches && client.noLeader == client.harm[brokenWatches]
	switch {
	case r.schedule.ever(cutsOffPeer):
		return "CA bundle"
	case fails && r.schedule.ever(reserveActs):
		return "disk reserve"
	case fails && client.kind == neverRepeats && r.excess(f) <= clientTimeout.Seconds()*clientRate:
		return "no repeat" // the requests that would have waited until the repair
	case onlyNoLeader && r.schedule.ever(slowAndCutOff):
		return "no leader"
	}
	return ""
}

// excess returns by how much a peer is worse in each run, at least.
func (r seedResult) excess(f finding) float64 {
	all := r.figures(f, f.peer)
	for run, reference := range r.figures(f, 0) {
		all[run] -= reference
	}
	return slices.Min(all)
}

// reserveActs says that a member lacks space, and can't know of a quorum of others with room.
func reserveActs(member, other symptoms) bool {
	lossy := member.loses != packetLoss{} || other.loses != packetLoss{}
	silent := other.down || other.paused || lossy || member.files.newCertificate || other.files.newCertificate
	unfit := silent || other.fill != roomy
	return member.fill != roomy && unfit
}

// slowAndCutOff says that a member loses packets while etcd's clock would wait for its syncs.
func slowAndCutOff(member, _ symptoms) bool {
	return member.syncDelay > 0 && member.loses != packetLoss{}
}

// cutsOffPeer says that a member has a new CA bundle that accepts its own certificate, and that it and another member
// don't accept each other.
func cutsOffPeer(member, other symptoms) bool {
	fits := member.files.withNewCA && member.files.accept(member.files)
	agree := member.files.accept(other.files) && other.files.accept(member.files)
	return fits && !agree
}

// accept says whether the CA bundle of these files accepts the certificate of others.
func (f peerFiles) accept(others peerFiles) bool {
	if others.newCertificate {
		return f.withNewCA
	}
	return !f.withoutOldCA
}
