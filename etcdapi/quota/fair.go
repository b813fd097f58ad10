// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package quota

import (
	"bytes"
	"context"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/registry"
)

const (
	// marginShare is the part of the quota that the margin adds to it.
	marginShare = 4
	// nearShare is the part of the quota that is left in a store that is nearly full.
	nearShare = 5
	// quietChecks is the number of checks without an alarm that end a shortage. One check may fall between the entries
	// around a write, which disarm the alarm and raise it again.
	quietChecks = 3
	// maxShortTTL is the longest lease that is granted in the margin, in seconds. An API server announces its address
	// under a lease of 15 seconds. That of an Event lasts an hour.
	maxShortTTL = 60
)

// shortage is the time from when the store becomes full until no alarm is left.
type shortage struct {
	mu     sync.Mutex
	active bool
	// thresholds are those of the beginning. If they fell with the culprit's size, the next largest consumer would be
	// refused while the culprit is cleaned up.
	thresholds thresholds
	loads      int64 // of the ledger, when the thresholds were taken
	// relieved says that there was space in between. If the store fills again, it may be for another reason.
	relieved bool
	quiet    int // checks in a row that found space and no alarm
}

// margin returns the bytes above the quota that innocent consumers may use.
func (q *Quota) margin() int64 {
	if q.opts.AsEtcd || q.opts.Ledger == nil || q.opts.Bytes < 0 {
		return 0
	}
	return q.opts.Bytes / marginShare
}

// room returns the bytes that are left until the margin ends.
func (q *Quota) room(used int64) int64 { return q.opts.Bytes - used + q.margin() }

// tight reports whether the store is too full for its alarm to be disarmed.
func (q *Quota) tight(used int64) bool { return used > q.opts.Bytes-q.opts.Bytes/healShare }

// shortageAt returns the thresholds of the shortage, or false if there is none. Call it under an alarm, or for a write
// that this member has refused. An alarm begins a shortage only if the store is nearly full. Another member's store may
// be somewhat larger, but the alarm of a store with much space is an operator's, who wants to stop all writes.
func (q *Quota) shortageAt(used int64, refused bool) (thresholds, bool) {
	if q.margin() == 0 {
		return thresholds{}, false
	}
	s := &q.shortage
	l := q.opts.Ledger
	s.mu.Lock()
	defer s.mu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	full := refused || used >= q.opts.Bytes-q.opts.Bytes/nearShare
	begins := !s.active && full
	fullAgain := s.relieved && q.tight(used)
	reloaded := s.active && s.loads != l.loads
	if begins || fullAgain || reloaded {
		s.active = true
		s.relieved = false
		s.quiet = 0
		s.thresholds = l.thresholds()
		s.loads = l.loads
		l.mark()
	}
	return s.thresholds, s.active
}

// watchShortage begins a shortage that another member has noticed, and ends one that is over.
func (q *Quota) watchShortage() {
	if q.margin() == 0 {
		return
	}
	used := q.opts.Used()
	alarmed := len(q.opts.Alarms()) > 0
	if alarmed {
		q.shortageAt(used, false)
	}
	s := &q.shortage
	s.mu.Lock()
	defer s.mu.Unlock()
	s.relieved = s.relieved || !q.tight(used)
	s.quiet++
	if alarmed || q.tight(used) {
		s.quiet = 0
	}
	s.active = s.active && s.quiet < quietChecks
}

// Admits reports whether a transaction may use the margin. Call it after the quota or an alarm has refused the
// transaction. Errors: those of Options.Read.
func (q *Quota) Admits(ctx context.Context, r *pb.TxnRequest) (bool, error) {
	used := q.used()
	b, short := q.shortageAt(used, false)
	room := q.room(used)
	if !short || int64(TxnCost(r)) >= room {
		return false, nil
	}
	blamed := false
	for _, put := range putsOf(r) {
		key := string(put.Key)
		k, ok := registry.Parse(key)
		if !ok || !isObject(put.Value) {
			return false, nil
		}
		blamed = blamed || q.opts.Ledger.blames(key, &k, &b, room) || isEvent(&k)
	}
	if !blamed {
		return true, nil
	}
	return q.cleansUp(ctx, r, &q.cleanup, q.margin(), room)
}

// AdmitsLease is Admits for the grant of a lease. A grant has no key, so its length must tell what it is for.
func (q *Quota) AdmitsLease(r *pb.LeaseGrantRequest) bool {
	used := q.used()
	_, short := q.shortageAt(used, false)
	return short && r.TTL <= maxShortTTL && LeaseCost < q.room(used) && q.opts.Ledger.hasCluster()
}

// isObject is registry.IsObject, but also for a custom resource with a field that sorts before apiVersion.
func isObject(value []byte) bool {
	if registry.IsObject(value) {
		return true
	}
	return bytes.HasPrefix(value, []byte(`{"`)) && bytes.Contains(value, []byte(`"apiVersion":"`))
}
