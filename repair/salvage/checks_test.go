// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package salvage

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// Each file in these tests has a single fault, which only one check can find.

var (
	filler = strings.Repeat("v", 800)
	// large has blocks without a header on both sides of its middle.
	large = strings.Repeat("<", 3*blockBytes) + "middle" + strings.Repeat(">", 3*blockBytes)
)

// agedHistory has some objects that are older than its WAL. "old-0" has the revision 2.
func agedHistory(t *testing.T) *history {
	h := newHistory(t)
	for i := range 20 {
		h.put(fmt.Sprint("old-", i), filler)
	}
	h.purgeWAL()
	h.put("first", "1")
	return h
}

// finish ends a history with a compaction, and with writes from which a replay can begin.
func (h *history) finish() {
	h.put("last", "1")
	h.compact()
	h.put("last", "2")
}

func wantDamage(t *testing.T, what string, err error, text string) {
	t.Helper()
	if !IsDamage(err) || !strings.Contains(err.Error(), text) {
		t.Errorf("%s: got %v, want corruption with %q", what, err, text)
	}
}

// wantBothReject wants a file to be neither taken whole, nor salvaged.
func (h *history) wantBothReject(content []byte, text string) {
	h.t.Helper()
	f, w := h.open(content)
	_, err := f.Check(h.t.Context(), w)
	wantDamage(h.t, "the whole file", err, text)
	_, err = f.FindBase(h.t.Context(), w)
	wantDamage(h.t, "the salvage", err, text)
}

func (h *history) wantBothAccept(content []byte) (*Sound, *Base) {
	h.t.Helper()
	f, w := h.open(content)
	sound, err := f.Check(h.t.Context(), w)
	must(h.t, err)
	base, err := f.FindBase(h.t.Context(), w)
	must(h.t, err)
	return sound, base
}

func TestValueThatTheWALContradicts(t *testing.T) {
	h := agedHistory(t)
	h.put("new", large)
	h.finish()
	content := h.file()
	h.wantBothAccept(content)
	h.wantBothReject(bytes.ReplaceAll(content, []byte("middle"), []byte("others")), `does not contain the value that the file has for the key "new"`)
}

// A leaf with an earlier content lacks a row. After a compaction, no gap in the revisions shows that.
func TestMissedWrite(t *testing.T) {
	for name, write := range map[string]func(h *history){
		"update":   func(h *history) { h.put("old-3", "changed") },
		"deletion": func(h *history) { h.remove("old-3") },
		"creation": func(h *history) { h.put("new", "1") },
		"update before a deletion that is missed, too": func(h *history) {
			h.put("old-3", "changed")
			h.lose(h.revision)
			h.remove("old-3")
		},
		"update before a failed update": func(h *history) {
			h.put("old-3", "changed")
			h.log(&pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte("old-3"), Lease: 9}})
		},
		"deletion of a range": func(h *history) {
			h.compact()
			h.log(&pb.InternalRaftRequest{DeleteRange: &pb.DeleteRangeRequest{Key: []byte("old-3"), RangeEnd: []byte("old-4")}})
			h.bury("old-3")
		},
		"end of a lease": func(h *history) {
			h.grant(7)
			h.putWithLease("event", "1", 7)
			h.log(&pb.InternalRaftRequest{LeaseRevoke: &pb.LeaseRevokeRequest{ID: 7}})
			h.bury("event")
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := agedHistory(t)
			write(h)
			missed := h.revision
			h.finish()
			h.wantBothAccept(h.file())
			h.lose(missed)
			h.wantBothReject(h.file(), "the file is missing the write to the key")
		})
	}
}

// A client may expect a revision that a key does not have yet. Its write fails, and a later write gives the key that
// very revision.
func TestWriteThatCameTooEarly(t *testing.T) {
	for name, later := range map[string]*pb.PutRequest{
		"a new value":    {Key: []byte("old-3"), Value: []byte("changed")},
		"the same value": {Key: []byte("old-3"), Value: []byte(filler)},
		"a kept value":   {Key: []byte("old-3"), IgnoreValue: true},
	} {
		t.Run(name, func(t *testing.T) {
			h := agedHistory(t)
			h.expecting("old-3", h.revision+1, putOp(&pb.PutRequest{Key: later.Key, Value: []byte("failed")}))
			h.log(&pb.InternalRaftRequest{Put: later})
			h.store(&pb.PutRequest{Key: later.Key, Value: []byte(cmp.Or(string(later.Value), filler))})
			h.finish()
			h.wantBothAccept(h.file())
		})
	}
}

// A write of the old value does not explain the old revision, if the store was far beyond that revision by then.
func TestMissedWritesThatRepeatTheOldValue(t *testing.T) {
	h := agedHistory(t)
	first := h.revision + 1
	for _, value := range []string{"changed", filler, "changed again"} {
		h.put("old-3", value)
	}
	h.finish()
	for revision := first; revision < first+3; revision++ {
		h.lose(revision)
	}
	h.wantBothReject(h.file(), "the file is missing the write to the key")
}

func TestGapAfterCompaction(t *testing.T) {
	h := agedHistory(t)
	h.lose(5)
	h.put("last", "1")
	h.wantBothReject(h.file(), "the file is missing rows between the revisions 4 and 6")
}

func TestLostTopPage(t *testing.T) {
	h := agedHistory(t)
	for i := range testRows {
		h.put("first", fmt.Sprint(i, filler))
	}
	h.lose(h.revision - testRows) // so that the WAL does not tell of an older row
	h.finish()
	content := h.file()
	h.wantBothAccept(content)
	loseTop(t, content)
	f, w := h.open(content)
	_, err := f.Check(t.Context(), w)
	wantDamage(t, "the whole file", err, "the file's rows begin after revision")

	// With a lost leaf, the earlier top page is of no use either, and the salvage tries the one that the file names.
	clear(nodeWith(t, content, "old-10"))
	f, w = h.open(content)
	_, err = f.FindBase(t.Context(), w)
	wantDamage(t, "the salvage", err, "")
}

func TestFreePageWithoutTombstoneIsNoFault(t *testing.T) {
	h := newHistory(t)
	for i := range 20 {
		h.put(fmt.Sprint("gone-", i), filler)
	}
	stale := nodeWith(t, h.file(), "gone-10")
	for i := range 20 {
		h.remove(fmt.Sprint("gone-", i))
	}
	h.compact()
	h.rows = nil
	h.purgeWAL()
	for i := range 20 {
		h.put(fmt.Sprint("new-", i), filler)
	}
	h.finish()
	h.wantBothAccept(withFreeNode(h.file(), stale))
}

func TestLostLease(t *testing.T) {
	h := agedHistory(t)
	h.grant(7)
	h.putWithLease("event", "1", 7)
	h.finish()
	h.wantBothAccept(h.file())
	h.leases = nil
	f, w := h.open(h.file())
	_, err := f.Check(t.Context(), w)
	wantDamage(t, "the whole file", err, `the file is missing the lease of the key "event"`)
}

func TestBaseLacksRowThatLaterUpdateExpects(t *testing.T) {
	h := agedHistory(t)
	h.finish()
	h.put("old-3", "changed")
	h.wantBothAccept(h.file())
	h.lose(5)
	f, w := h.open(h.file())
	_, err := f.FindBase(t.Context(), w)
	wantDamage(t, "the salvage", err, `the file is missing revision 5 of the key "old-3"`)
}

func TestValuesThatNothingCanCheck(t *testing.T) {
	h := newHistory(t)
	h.put("old", large)
	h.purgeWAL()
	h.put("new", strings.ToUpper(large))
	h.finish()
	sound := h.file()
	withZeros := bytes.ReplaceAll(sound, []byte("middle"+strings.Repeat(">", blockBytes)), make([]byte, len("middle")+blockBytes))
	torn := bytes.ReplaceAll(sound, []byte("middle"), []byte("others"))
	for name, c := range map[string]struct {
		content []byte
		doubts  Doubts
	}{
		"sound":              {sound, nil},
		"torn without trace": {torn, nil},
		"equal copy":         {withFreeNode(sound, nodeWith(t, sound, "middle")), nil},
		"zeros":              {withZeros, Doubts{"old"}},
		"copy that differs":  {withFreeNode(torn, nodeWith(t, sound, "middle")), Doubts{"old"}},
	} {
		whole, base := h.wantBothAccept(c.content)
		if !slices.Equal(whole.Doubts, c.doubts) || !slices.Equal(base.Doubts, c.doubts) {
			t.Errorf("%s: the doubts are %q and %q, want %q", name, whole.Doubts, base.Doubts, c.doubts)
		}
		if want := []string{"old"}; !slices.Equal(whole.Unchecked, want) || !slices.Equal(base.Unchecked, want) {
			t.Errorf("%s: %q and %q are unchecked, want %q", name, whole.Unchecked, base.Unchecked, want)
		}
	}
	alone, err := openBytes(t, sound).Check(t.Context(), nil)
	must(t, err)
	if !slices.Contains(alone.Unchecked, "old") || !slices.Contains(alone.Unchecked, "new") {
		t.Errorf("without a WAL, only %q are unchecked", alone.Unchecked)
	}
}

func TestWALOfAnotherHistory(t *testing.T) {
	h := newHistory(t)
	h.put("key", large)
	content := h.file()
	other := newHistory(t)
	other.put("key", "of the WAL")
	f, w := other.open(content)
	_, err := f.FindBase(t.Context(), w)
	wantDamage(t, "the salvage", err, "may belong to another cluster")
}

func TestAuthenticationThatTheWALHasLost(t *testing.T) {
	h := newHistory(t)
	h.put("key", "1")
	h.applied++
	h.hasAuth = true
	f, w := h.open(h.file())
	_, err := f.FindBase(t.Context(), w)
	wantDamage(t, "the salvage", err, "the file has authentication enabled")
}

func TestPartsThatTheWALDoesNotExplain(t *testing.T) {
	for name, change := range map[string]func(h *history){
		"older than the WAL": func(h *history) { h.applied = h.walAfter - 1 },
		"newer than the WAL, and with authentication": func(h *history) {
			h.applied++
			h.hasAuth = true
		},
		"without the WAL's authentication": func(h *history) {
			h.log(&pb.InternalRaftRequest{AuthEnable: &pb.AuthEnableRequest{}})
			h.finish()
		},
	} {
		h := agedHistory(t)
		h.finish()
		change(h)
		f, w := h.open(h.file())
		_, err := f.FindBase(t.Context(), w)
		wantDamage(t, name, err, "no page of the file records the users and members")
	}
}

// A replay can begin only after a row whose entry is certain, and at which the users were as the file has them.
func TestRowsThatAreNoBeginning(t *testing.T) {
	for name, write := range map[string]func(h *history){
		"a repeated value": func(h *history) { h.put("key", "same") },
		"a value that is kept": func(h *history) {
			h.log(&pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte("key"), IgnoreValue: true}})
			h.revision++
			h.rows[len(h.rows)-1].Revision++
		},
		"a later user": func(h *history) { h.log(&pb.InternalRaftRequest{AuthUserAdd: &pb.AuthUserAddRequest{Name: "root"}}) },
	} {
		h := agedHistory(t)
		h.put("key", "same")
		write(h)
		h.compact()
		f, w := h.open(h.file())
		_, err := f.FindBase(t.Context(), w)
		wantDamage(t, name, err, "the WAL contains none of the rows since the last compaction")
	}
}

func TestFileThatEtcdHasMadeAnew(t *testing.T) {
	h := agedHistory(t)
	h.applied = 0
	f, w := h.open(h.file())
	_, err := f.Check(t.Context(), w)
	wantDamage(t, "the whole file", err, "the file has no applied entry")
}

func TestEntryThatLaterTermHasReplaced(t *testing.T) {
	h := agedHistory(t)
	content := h.file()
	h.entries[len(h.entries)-1].Term = new(uint64(testTerm + 1))
	f, w := h.open(content)
	if sound, err := f.Check(t.Context(), w); err != nil || !sound.IsAhead {
		t.Errorf("got %+v, %v; want a file that is ahead of its WAL", sound, err)
	}
}

func TestLostPageOfLeases(t *testing.T) {
	h := newHistory(t)
	for id := range int64(100) {
		h.grant(0x6c6561736500 + id) // which spells "lease"
	}
	h.purgeWAL()
	h.finish()
	content := h.file()
	h.wantBothAccept(content)
	clear(nodeWith(t, content, "\x00\x00lease\x01"))
	f, w := h.open(content)
	_, err := f.Check(t.Context(), w)
	wantDamage(t, "the whole file", err, "contains zeros or unrelated data")
}

// If the first leaf and all branches are lost, the second leaf must not pass for the beginning of the store.
func TestLostFirstLeafAndBranches(t *testing.T) {
	h := agedHistory(t)
	h.finish()
	content := h.file()
	clear(nodeWith(t, content, "old-0"))
	must(t, openBytes(t, content).eachNode(t.Context(), func(id uint64, n *node) {
		if !n.isLeaf {
			clear(content[id*blockBytes:][:blockBytes])
		}
	}))
	f, w := h.open(content)
	_, err := f.FindBase(t.Context(), w)
	wantDamage(t, "the salvage", err, "contains zeros or unrelated data")
}

// The lost leaf may have further rows of the last revision, so the rows must not seem to end before it.
func TestLostLastLeaf(t *testing.T) {
	h := agedHistory(t)
	content := h.file()
	for bytes.Contains(content, []byte("first")) {
		clear(nodeWith(t, content, "first"))
	}
	f := openBytes(t, content)
	base := &Base{file: f, bucket: f.candidates()[0]}
	wantDamage(t, "the rows", base.eachRow(t.Context(), func(row) bool { return true }), "contains zeros or unrelated data")
}

func TestFreePageOfFormerCluster(t *testing.T) {
	h := agedHistory(t)
	h.finish()
	former := *h
	former.member = 2
	former.applied += 1000
	_, base := h.wantBothAccept(withFreeNode(h.file(), nodeWith(t, former.file(), `{"id":2}`)))
	if members := base.rest.Members; len(members) != 1 || members[0].Member.ID != h.member {
		t.Errorf("the base has the members %+v", members)
	}
}
