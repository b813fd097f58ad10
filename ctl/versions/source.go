// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package versions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"math"
	"time"

	"keelson.io/keelson/etcdapi/objectspb"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/sqlstore/past"
)

// Source is where versions are read from. fn may keep what it gets, and its errors are returned.
type Source interface {
	// Read passes the versions that the selected objects had in a period to fn, each once, in no particular order.
	// Errors: ErrNoTimes, ErrNoHistory, ErrDeleted, or one of the source.
	Read(ctx context.Context, q Query, fn func(Version) error) (Period, error)
	// Follow passes the writes after a revision to fn until ctx ends. The selection is of one resource, or of all.
	// Errors: ErrStopped, or one of the source.
	Follow(ctx context.Context, s Selection, after int64, fn func(Version) error) error
	// Close frees what the source holds.
	Close() error
}

// Errors of sources.
var (
	ErrNoTimes   = errors.New("the times of the writes are unknown. Pass a revision instead of a time, such as rev:1234")
	ErrNoHistory = errors.New("etcd keeps no history of objects. Connect to a keelson member, or read a snapshot")
	ErrDeleted   = errors.New("the member deleted old versions while the command was reading them. Retry the command")
	ErrStopped   = errors.New("a stopped member or a snapshot has no new writes to watch. Connect to a running member instead")
)

// Query asks for the versions that were current at some time from Since to Until, and for the deletions between them.
type Query struct {
	Selection
	// Since and Until are equal for the state at a moment. Their zero values are the oldest and the newest revision.
	Since, Until Moment
	// Changed leaves out the versions that were current during the whole period.
	Changed bool
	// Withheld also asks for the versions whose content the members do not keep, which are those of Secrets.
	Withheld bool
	// Detail says how much of each object is needed, and Masked that the content of Secrets is not. Only a running
	// keelson leaves anything out: the other sources have their values on this machine.
	Detail Detail
	Masked bool
	// OnlyDeletions and OnlyPending, if one is set, say that only such versions are needed: deletions, and the last
	// versions of objects whose deletions have begun. A source may pass others, too.
	OnlyDeletions, OnlyPending bool

	// from and limit ask for a page. Only ReadPage sets them, because a source may still pass all versions.
	from  string
	limit int
}

// Detail is how much of an object is read. objects.proto says what each one has.
type Detail = objectspb.Detail

// The details.
const (
	Whole    = objectspb.Detail_DETAIL_WHOLE
	Metadata = objectspb.Detail_DETAIL_METADATA
	Links    = objectspb.Detail_DETAIL_LINKS
	NoValue  = objectspb.Detail_DETAIL_NONE
)

// Moment is a revision, or else the newest revision that was written by a time.
type Moment struct {
	Revision int64
	Time     time.Time
}

// Newest is the newest revision.
var Newest = Moment{Revision: math.MaxInt64}

// Period has the revisions of a Query's moments.
type Period struct {
	Since, Until int64
	// SinceMax and UntilMax are the highest revisions that the times may mean. They are higher than Since and Until
	// only if it is unknown whether a write of the selected objects was before or after the time.
	SinceMax, UntilMax int64
	// Oldest is the revision from which on no version is missing, and OldestTime when it was written, zero if that is
	// unknown.
	Oldest     int64
	OldestTime time.Time
	// Named is the revision from which on every write is known at least by name. It is not after Oldest.
	Named int64
	// Shorter says that members keep versions of these objects for a shorter time than those of most resources. For
	// Secrets, it is also set if the period is not covered.
	Shorter bool
	// Crowded is the resource whose history begins at Oldest because the history was full. It is empty unless that
	// resource has lost versions before the others. Shorter is not set then.
	Crowded string
	// Corrupt says that Crowded has lost its versions with a missing or corrupt file instead.
	Corrupt bool
	// HasBackups and NoBackups say whether the member has a schedule for backups. Neither is set for an etcd.
	HasBackups, NoBackups bool
	// Restricted says that the history begins at Oldest for this user, who got the permission only then.
	Restricted bool
	// Ended is the time of the last write in a source that gets no further ones, if a time of the Query is after it.
	Ended time.Time
	// GapAfter and GapUntil are the revisions between which writes may be missing, because a stored log is interrupted
	// there. Both are 0 if it is not.
	GapAfter, GapUntil int64
	// Time is the first time by which the revision of a single moment is known to be written, or zero.
	Time time.Time
	// MaskID is equal in two periods if the masks of their Secrets can be compared.
	MaskID uint64
	// Apart has those resources of a Group whose histories may begin later than those of the others.
	Apart []registry.Resource
	// Others and OthersTime are Oldest and OldestTime of the resources that are not crowded.
	Others     int64
	OthersTime time.Time
	// HasUnaskedMember says that a part of the answer is missing, and that a member which may have it can't be reached.
	HasUnaskedMember bool

	// NamespaceCreated is the revision before which the history service hides the selected namespace, or 0.
	NamespaceCreated int64
	// Closed has the resources of those Keys that the history service has refused to look for.
	Closed []registry.Resource

	next string // the first key after a page
}

// WithoutCrowded returns the period of the resources that have not lost versions before the others.
func (p Period) WithoutCrowded() Period {
	if p.Crowded != "" {
		p.Crowded, p.Oldest, p.OldestTime = "", p.Others, p.OthersTime
		p.Named = min(p.Named, p.Oldest)
	}
	return p
}

// Covered says whether no version of the period is missing. The first revision has no write.
func (p Period) Covered() bool { return max(p.Since, 1) >= p.Oldest }

// Exact says whether it is known for every write whether it is in the period.
func (p Period) Exact() bool { return p.SinceMax <= p.Since && p.UntilMax <= p.Until }

// Version is what one write has made of an object.
type Version struct {
	// Key is the object's key in the store, and Object what the key says.
	Key    string
	Object registry.Key
	// Revision of the write, and its time, zero if it is unknown.
	Revision int64
	Time     time.Time
	// Approximate says that an etcd has proposed the write, and that Time is when the member applied it.
	Approximate bool
	// Next is the revision of the key's next write, or 0 if the source knows no such write.
	Next int64
	// Earlier says that the write was before the period.
	Earlier bool
	// Before is the value before the write. Only Follow sets it. It is nil for a new object.
	Before []byte
	// Created says that the object did not exist before the write.
	Created bool
	// CreateRevision tells objects apart that have followed each other under one name. It is 0 for a deletion.
	CreateRevision int64
	// Deleted says that the object does not exist after the write. Value is nil then.
	Deleted bool
	// Assumed marks a deletion in a gap of the Period. It was not before Revision, and its time is not known.
	Assumed bool
	// Withheld says that the object exists after the write, but that its content was not kept. Value is nil then.
	Withheld bool
	Value    []byte
	// StoredSize is the size of the whole value if Value is reduced or masked, and otherwise 0.
	StoredSize int
}

// IsPartial says that Value is reduced or masked. Such a value must never be written.
func (v *Version) IsPartial() bool { return v.StoredSize != 0 }

// Size returns the size of the whole value.
func (v *Version) Size() int { return cmp.Or(v.StoredSize, len(v.Value)) }

// version returns a version of a selected object. ok is false for the other keys in the range.
func (s *Selection) version(v *past.Version) (_ Version, ok bool) {
	key := string(v.Key)
	k, ok := s.ObjectOf(key)
	if !ok {
		return Version{}, false
	}
	found := Version{
		Key: key, Object: k, Revision: v.Revision, Approximate: v.Time < 0, Next: v.End,
		Created: v.Row.Version == 1, CreateRevision: v.CreateRevision, Deleted: v.Tombstone, Withheld: v.Withheld, Value: v.Value,
	}
	if v.Time != 0 {
		found.Time = time.UnixMilli(max(v.Time, -v.Time))
	}
	return found, true
}

// passer gets a version as a source has it. storedSize is 0 if the value is whole.
type passer func(v *past.Version, storedSize int) error

// once returns a function that passes the versions that are asked for to fn, and none twice. It holds about 20 bytes of
// memory for each. p must be filled in before the first call.
func (q *Query) once(p *Period, fn func(Version) error) passer {
	seed, seen := maphash.MakeSeed(), map[uint64]bool{}
	return func(v *past.Version, storedSize int) error {
		found, ok := q.version(v)
		id := maphash.Comparable(seed, struct {
			key      string
			revision int64
		}{found.Key, found.Revision})
		if !ok || seen[id] || found.Key < q.from {
			return nil
		}
		seen[id] = true
		found.Earlier = v.Revision <= p.Since
		found.StoredSize = storedSize
		return fn(found)
	}
}

// check returns an error for a revision that is not written yet, and for a time if no times are known.
func (q *Query) check(p Period, newest int64) error {
	for _, m := range []Moment{q.Since, q.Until} {
		if m != Newest && m.Revision > newest {
			return fmt.Errorf("revision %d does not exist yet. The newest revision is %d", m.Revision, newest)
		}
		if !m.Time.IsZero() && p.OldestTime.IsZero() {
			return ErrNoTimes
		}
	}
	return nil
}
