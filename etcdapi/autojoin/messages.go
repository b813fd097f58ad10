// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package autojoin

import "slices"

// State says what a process at a peer URL has.
type State string

// The states of a process.
const (
	// Silent stands for no answer.
	Silent State = ""
	// Empty has no data.
	Empty State = "empty"
	// Damaged has data on which it can't start, or has moved them aside.
	Damaged State = "damaged"
	// Starting has data, or is writing its first ones, and does not run yet.
	Starting State = "starting"
	// Unused runs on the WAL of an initial member. It has seen no election, and its store has no write.
	Unused State = "unused"
	// Running is any other member that runs with --auto-join.
	Running State = "running"
	// Plain is an etcd, or a keelson without --auto-join. It tells ClusterID and Members, if it runs.
	Plain State = "plain"
)

// Answer is what a process says about itself.
type Answer struct {
	// URL is where it was asked. Error says why it is Silent.
	URL   string `json:"-"`
	Error string `json:"-"`

	State State  `json:"state"`
	Name  string `json:"name"`
	// Process is the id that the process has drawn at its start, whether it uses it or not.
	Process uint64 `json:"process"`
	// ClusterID is that of its WAL. For an Empty process it is that of the cluster that it would bootstrap.
	ClusterID uint64 `json:"clusterID,omitempty"`
	// Obstacle says why an Empty process vetoes a bootstrap: it has no proof that there are no backups.
	Obstacle string `json:"obstacle,omitempty"`
	// Witnessed is Step.Witnessed, if this process has bootstrapped the cluster.
	Witnessed []uint64 `json:"witnessed,omitempty"`
	// Leader and Members are what it has applied so far.
	Leader  uint64   `json:"leader,omitempty"`
	Members []Member `json:"members,omitempty"`
}

// Member is a member of a cluster.
type Member struct {
	ID uint64 `json:"id"`
	// Name is empty for a member that an operator has added, until it starts.
	Name     string   `json:"name,omitempty"`
	PeerURLs []string `json:"peerURLs"`
	Learner  bool     `json:"learner,omitempty"`
	// Started says that it has published its client URLs, or has acknowledged an entry.
	Started bool `json:"started,omitempty"`
}

// Request asks the leader to add a member.
type Request struct {
	// ID comes from NewID, and is also the Process of the asker's Answer.
	ID       uint64   `json:"id"`
	Name     string   `json:"name"`
	PeerURLs []string `json:"peerURLs"`
	// Token is --initial-cluster-token, or empty if that is not set.
	Token string `json:"token,omitempty"`
	// FreeBytes is the free space of the asker's disk.
	FreeBytes int64 `json:"freeBytes"`
	// Damage is set while the asker has a corrupt directory. The request then changes nothing. Done allows the asker to
	// move the directory aside, and to ask again without it.
	Damage *Damage `json:"damage,omitempty"`
}

// Damage has the ids in a corrupt directory. One that can't be read is 0.
type Damage struct {
	ClusterID uint64 `json:"clusterID"`
	MemberID  uint64 `json:"memberID"`
	// Listed is any member in its store. It tells the cluster if the WAL does not.
	Listed uint64 `json:"listed,omitempty"`
}

// Action is what to do next.
type Action string

// The actions of Seeker and Leader.
const (
	// Wait: try again soon.
	Wait Action = "wait"
	// Refuse: the process must end, and leave its directory as it is.
	Refuse Action = "refuse"
	// Found: bootstrap the cluster, as an initial member.
	Found Action = "found"
	// Adopt: start as the member that an operator has added.
	Adopt Action = "adopt"
	// Ask: send the Request to the leader.
	Ask Action = "ask"
	// Remove, Add (as a learner, with the name and URLs of the Request) and Promote: propose this change in the term of
	// the decision, and decide again.
	Remove  Action = "remove"
	Add     Action = "add"
	Promote Action = "promote"
	// Done: the request is fulfilled.
	Done Action = "done"
)

// Step is a decision.
type Step struct {
	Do Action `json:"do"`
	// Why explains Wait and Refuse to an operator.
	Why string `json:"why,omitempty"`
	// ID is the member to Adopt, Remove, Add or Promote.
	ID uint64 `json:"id,omitempty"`
	// ClusterID and Members come with Adopt and Done.
	ClusterID uint64   `json:"clusterID,omitempty"`
	Members   []Member `json:"members,omitempty"`
	// URLs come with Ask, and are the leader's.
	URLs []string `json:"-"`
	// Witnessed comes with Found. It lists the processes that were empty at the same time.
	Witnessed []uint64 `json:"-"`
}

func find(members []Member, id uint64) (Member, bool) {
	i := slices.IndexFunc(members, func(m Member) bool { return m.ID == id })
	if i < 0 {
		return Member{}, false
	}
	return members[i], true
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(url string) bool { return slices.Contains(b, url) })
}

// at returns the answers that came from one of these URLs.
func at(answers []Answer, urls []string) []Answer {
	return slices.DeleteFunc(slices.Clone(answers), func(a Answer) bool { return a.State == Silent || !slices.Contains(urls, a.URL) })
}

func distinct(urls []string) []string { return slices.Compact(slices.Sorted(slices.Values(urls))) }

func quorumOf(voters int) int { return voters/2 + 1 }
