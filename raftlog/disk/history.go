// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import "go.etcd.io/etcd/server/v3/storage/wal/walpb"

// There are two kinds of snapshot records. If the member took the snapshot itself, the record follows the snapshot's
// entry. If the snapshot came from another member, the log begins anew after the record, and earlier entries are void
// whatever their index.
//
// A record may also be void itself: it is written before the state that commits its index, and a crash may come between
// the two. The files do not mark these cases. The content of the log before the record, and the next record, tell them
// apart:
//
//   - The log held the snapshot's entry, with its term: the member took the snapshot itself.
//   - Otherwise, the next entry is the entry after the snapshot, or there is no next entry and the last state has
//     committed the snapshot: the snapshot came from another member.
//   - Otherwise the record is void. The log continued from its old end, or from an earlier index, which is at most the
//     snapshot's: the snapshot's entry is committed, so it first had to replace the entry that the log held at its
//     index.

// recorded is an event in a segment: a snapshot or, if snapshot is nil, entries of one term with consecutive indexes.
type recorded struct {
	snapshot          *walpb.Snapshot
	first, last, term uint64
	earlier           uint64 // the number of entry records before these; set by places
}

// history lists the events of the scanned segments, in order.
type history struct {
	events []recorded
	commit uint64 // of the last state
}

// prepend inserts the events of an older segment.
func (h *history) prepend(s *segmentScan) {
	h.events = append(s.events[:len(s.events):len(s.events)], h.events...)
	if h.commit == 0 {
		h.commit = s.state.commit
	}
}

// place is a snapshot record at which a log can be opened.
type place struct {
	snapshot *walpb.Snapshot
	// received says that the snapshot came from another member.
	received bool
}

// places returns the valid snapshot records, in order, and the content of the log at its end.
func (h *history) places() (all []place, log entryRuns) {
	records := uint64(0)
	for i, e := range h.events {
		if e.snapshot == nil {
			e.earlier = records
			records += e.last - e.first + 1
			log = log.record(e)
			continue
		}
		index := e.snapshot.GetIndex()
		p := place{snapshot: e.snapshot}
		if index > 0 && log.term(index) != e.snapshot.GetTerm() {
			next, found := h.entryAfter(i)
			p.received = found && next == index+1 || !found && h.commit >= index
			if !p.received {
				continue
			}
			// The entry may be older than the scanned segments and still have the term. Then the log continues. If not,
			// a later snapshot does not match it either.
			if found || len(log) == 0 || index >= log[0].first {
				log = nil
			}
		}
		all = append(all, p)
	}
	return all, log
}

// entryAfter returns the index of the first entry recorded after event i.
func (h *history) entryAfter(i int) (uint64, bool) {
	for _, e := range h.events[i:] {
		if e.snapshot == nil {
			return e.first, true
		}
	}
	return 0, false
}

// start returns the newest place that is not newer than applied, or nil. With nil, gap is the index of a snapshot from
// another member after applied, 0 if there is no such snapshot.
func (h *history) start(applied uint64) (p *place, gap uint64) {
	all, _ := h.places()
	for i := len(all) - 1; i >= 0; i-- {
		if all[i].snapshot.GetIndex() <= applied {
			return &all[i], 0
		}
		if all[i].received {
			return nil, all[i].snapshot.GetIndex()
		}
	}
	return nil, 0
}

// entryRuns is the content of a log at some moment.
type entryRuns []recorded

// record returns the log after e was recorded. e replaces all entries from its first index on.
func (l entryRuns) record(e recorded) entryRuns {
	for len(l) > 0 && l[len(l)-1].first >= e.first {
		l = l[:len(l)-1]
	}
	if n := len(l); n > 0 && l[n-1].last >= e.first {
		l[n-1].last = e.first - 1
	}
	return append(l, e)
}

// last returns the index of the last entry, 0 if there is none. Replaced entries may have had higher indexes.
func (l entryRuns) last() uint64 {
	if len(l) == 0 {
		return 0
	}
	return l[len(l)-1].last
}

// term returns the term of the entry at index, 0 if the log has no such entry.
func (l entryRuns) term(index uint64) uint64 {
	for i := len(l) - 1; i >= 0; i-- {
		if l[i].first <= index && index <= l[i].last {
			return l[i].term
		}
	}
	return 0
}

// picker finds the entries of a log when the records of its history are read again. It knows an entry by the position
// of its record. Index and term would not do: etcd's --force-new-cluster replaces entries within their term.
type picker struct {
	log     entryRuns // without the runs that were passed
	records uint64    // of entries, so far
}

// pick takes the next record, and returns its entry if the log has it.
func (p *picker) pick(r record) (Committed, bool) {
	if r.kind != recordEntry || len(p.log) == 0 {
		return Committed{}, false
	}
	run := p.log[0]
	if p.records++; p.records <= run.earlier {
		return Committed{}, false
	}
	e, data, ok := parseEntry(r.data)
	if e.index == run.last {
		p.log = p.log[1:]
	}
	return Committed{Index: e.index, Term: e.term, Type: uint8(e.kind), Data: data}, ok
}
