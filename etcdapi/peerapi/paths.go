// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package peerapi

// Paths at which a member answers the others, on the listener for members. They are etcd's.
const (
	// RaftPath and all below it carry raft's messages and snapshots.
	RaftPath = "/raft"
	// MembersPath tells the members of the cluster.
	MembersPath = "/members"
	// PromotePrefix has the leader promote the learner whose id follows, in decimal.
	PromotePrefix = "/members/promote/"
	// HashKVPath tells the hash of a member's history at a revision.
	HashKVPath = "/members/hashkv"
	// LeasesPath has the leader renew a lease.
	LeasesPath = "/leases"
	// LeasesInternalPath has the leader tell the remaining time and the keys of a lease.
	LeasesInternalPath = "/leases/internal"
	// VersionPath tells the versions of the member's server and of its cluster.
	VersionPath = "/version"
	// DowngradeEnabledPath tells, after a linearizable read, whether the cluster is being downgraded.
	DowngradeEnabledPath = "/downgrade/enabled"
)

// ClusterIDHeader names the cluster of the member that asks or answers, in hexadecimal.
const ClusterIDHeader = "X-Etcd-Cluster-ID"

// StartHeader is in the responses by which a keelson refuses questions while it is starting. It says whether the member
// has a log. etcd has no such header.
const StartHeader = "X-Keelson-Start"

// Values of StartHeader.
const (
	// Founding is sent by a member that has no log and is to found its cluster.
	Founding = "founding"
	// Reopening is sent by a member that has a log.
	Reopening = "reopening"
	// Objecting is sent by a founder that has no proof that its backup location is empty. No other founder goes on.
	Objecting = "objecting"
)

// Size limits of questions and answers, in bytes.
const (
	// MaxRaftBytes is for the messages that members post to RaftPath. Those are of about a MiB, or of one entry, and up
	// to four come from a member at a time.
	MaxRaftBytes = 64 << 20
	// MaxMembersBytes is for a list of members.
	MaxMembersBytes = 8 << 20
	// MaxVersionBytes is for versions and for the state of a downgrade.
	MaxVersionBytes = 64 << 10
	// MaxHashBytes is for a question for a hash and for its answer.
	MaxHashBytes = 64 << 10
	// MaxLeaseQuestionBytes is for a question about a lease, which carries an id.
	MaxLeaseQuestionBytes = 64 << 10
	// MaxLeaseAnswerBytes is for the answer, which may carry all keys of a lease.
	MaxLeaseAnswerBytes = 100 << 20
)
