// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdwal

import (
	"fmt"
	"hash/maphash"

	"github.com/dustin/go-humanize/english"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/wire"
)

// A WAL has no results, but kube-apiserver's updates and deletions name the revision that etcd has given their key. If
// the replay misses one write, or has one too many, all later revisions are off, and these transactions fail in it.
//
// A transaction that succeeds confirms the revision that it expects. One that expects a revision at which the replay
// has not written its key is a mismatch. A client may name a wrong revision, so mismatches are strays once a revision
// that was written after them is confirmed. Otherwise the replay is out of step.

// revisionCheck follows one replay.
type revisionCheck struct {
	// base is the snapshot's revision. The replay has no part in those up to it.
	base int64
	// written has, for each later revision, the bitwise OR of the hashes of the keys that its entry may have put.
	// The store can't tell that, because it compacts.
	written []uint64
	seed    maphash.Seed

	confirmed    int64
	open, strays mismatches
	// lowest is the least revision that an open mismatch expects, and reached the replay's at the last of them.
	lowest, reached int64

	request pb.InternalRaftRequest
	memory  wire.EntryMemory
}

// mismatches has the number of such transactions, and a description of the first.
type mismatches struct {
	count int
	first string
}

func (m *mismatches) add(more mismatches) {
	if m.count == 0 {
		m.first = more.first
	}
	m.count += more.count
}

func (m mismatches) String() string {
	if m.count > 1 {
		return fmt.Sprintf("%s (%d such entries)", m.first, m.count)
	}
	return m.first
}

func newRevisionCheck(base int64) *revisionCheck {
	return &revisionCheck{base: base, confirmed: base, seed: maphash.MakeSeed()}
}

func (c *revisionCheck) revision() int64 { return c.base + int64(len(c.written)) }

func (c *revisionCheck) isOutOfStep() bool { return c.open.count > 0 }

// observe takes the next entry that the replay has applied.
func (c *revisionCheck) observe(e raftlog.Entry, outcome *sqlstore.Outcome) {
	if len(e.Data) == 0 || wire.UnmarshalEntry(e.Data, &c.request, &c.memory) != nil {
		return
	}
	response, _ := outcome.Response.(*wire.TxnResponse)
	for _, compare := range c.request.Txn.GetCompare() {
		namesRevision := compare.Target == pb.Compare_MOD && compare.Result == pb.Compare_EQUAL && len(compare.RangeEnd) == 0
		expected := compare.GetModRevision()
		switch {
		case !namesRevision, expected <= c.base:
		case response != nil && response.Succeeded:
			// In a replay that is ahead, each failed update takes one revision back, so for a moment they agree again.
			isDisputed := c.isOutOfStep() && c.lowest < expected && expected <= c.reached
			if !isDisputed {
				c.confirm(expected)
			}
		case expected > c.revision():
			c.mismatch(e.Index, compare, "which the replay has not reached")
		case !c.mayHaveWritten(expected, compare.Key):
			c.mismatch(e.Index, compare, "which is another write in the replay")
		}
	}
	if outcome.Revision > c.revision() { // an entry adds at most one
		var keys uint64
		visitPuts(c.request.Put, c.request.Txn, func(put *pb.PutRequest) { keys |= maphash.Bytes(c.seed, put.Key) })
		c.written = append(c.written, keys)
	}
}

func (c *revisionCheck) mayHaveWritten(revision int64, key []byte) bool {
	bits := maphash.Bytes(c.seed, key)
	return c.written[revision-c.base-1]&bits == bits
}

func (c *revisionCheck) mismatch(index uint64, compare *pb.Compare, why string) {
	expected := compare.GetModRevision()
	if !c.isOutOfStep() || expected < c.lowest {
		c.lowest = expected
	}
	c.reached = c.revision()
	c.open.add(mismatches{1, fmt.Sprintf("entry %d expects %.300q at revision %d, %s", index, compare.Key, expected, why)})
}

// confirm notes that etcd has given a revision to the same write as the replay.
func (c *revisionCheck) confirm(revision int64) {
	c.confirmed = max(c.confirmed, revision)
	if revision > c.reached {
		c.strays.add(c.open)
		c.open = mismatches{}
	}
}

// describe says how far a store at a revision was checked.
func (c *revisionCheck) describe(revision int64) string {
	text := fmt.Sprintf("the revisions up to %d are confirmed", min(c.confirmed, revision))
	if revision > c.confirmed {
		text += fmt.Sprintf(", and %s after that could not be cross-checked", english.Plural(int(revision-c.confirmed), "revision", ""))
	}
	if c.strays.count > 0 {
		text += fmt.Sprintf(". Because later revisions are confirmed, this mismatch counts as a client's mistake: %s", c.strays)
	}
	return text
}

// OutOfStepError says that the replay has other revisions than etcd had.
type OutOfStepError struct {
	// Confirmed is the last revision that is known to be etcd's.
	Confirmed  int64
	evidence   mismatches
	singleNode bool
}

func (e *OutOfStepError) Error() string {
	text := fmt.Sprintf("the replay of the WAL is out of step with etcd's revisions, so updates and deletions fail in the replay: %s. "+
		"Use a snapshot from after revision %d, which is the last confirmed revision", e.evidence, e.Confirmed)
	if !e.singleNode {
		text += ", or use the WAL of another member"
	}
	return text
}
