// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package object

import (
	"bytes"
	"encoding/json/jsontext"
	"fmt"
	"hash/maphash"
	"slices"
	"strconv"
	"time"

	"github.com/fxamacker/cbor/v2"
)

// Entry is a short form of an entry of an object's managed fields.
type Entry struct {
	Manager, Subresource string
	// Seconds since 1970 at which the manager wrote last; 0 for writes through the subresource scale.
	Seconds int64
	// id is what kube-apiserver tells entries apart by, and fields are those that the manager owns: a hash, and its
	// input's size.
	id, fields uint64
	size       int
}

// HasFields says whether the entry lists the fields that its manager owns.
func (e Entry) HasFields() bool { return e.size > 0 }

var seed = maphash.MakeSeed()

// Entries returns the managed fields of the object in a value. If the object is marked as deleted, the last entry is
// for the mark. It has no manager, because Kubernetes does not record who requests a deletion. Errors: ErrEncrypted,
// ErrNoObject.
func Entries(value []byte) (entries []Entry, err error) {
	if value, err = FrameContent(value); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoObject, err)
	}
	switch {
	case bytes.HasPrefix(value, protobufPrefix):
		entries, err = entriesOfProtobuf(value[len(protobufPrefix):])
	case bytes.HasPrefix(value, encryptedPrefix):
		return nil, ErrEncrypted
	case bytes.HasPrefix(value, cborPrefix):
		entries, err = entriesOf[cbor.RawMessage](value, cborMode.Unmarshal)
	default:
		entries, err = entriesOf[jsontext.Value](value, inJSON.unmarshal)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoObject, err)
	}
	return entries, nil
}

func newEntry(manager string, seconds int64, id [3]string, fields []byte) Entry {
	return Entry{
		Manager: manager, Subresource: id[2], Seconds: seconds, size: len(fields), fields: maphash.Bytes(seed, fields),
		id: maphash.Comparable(seed, [4]string{manager, id[0], id[1], id[2]}),
	}
}

// addMark adds the entry for the mark of a deletion, if there is one. deletion is the end of the grace period, in
// seconds since 1970, and grace is its length in seconds. The period began with the request.
func addMark(entries []Entry, deletion, grace int64) []Entry {
	if deletion == 0 {
		return entries
	}
	return append(entries, newEntry("", deletion-grace, [3]string{"deletion", strconv.FormatInt(deletion, 10)}, nil))
}

func entriesOfProtobuf(unknown []byte) ([]Entry, error) {
	entries := []Entry{}
	var deletion, grace field
	meta, err := metadataOf(unknown)
	for err == nil && len(meta) > 0 {
		var f field
		if f, meta, err = next(meta); err != nil {
			break
		}
		switch f.number {
		case metaDeletionTimestamp:
			deletion, err = last(f.bytes, timeSeconds)
		case metaDeletionGrace:
			grace = f
		}
		if f.number != metaManagedFields {
			continue
		}
		var parts [managedFieldSubresource + 1][]byte
		for rest := f.bytes; err == nil && len(rest) > 0; {
			var part field
			if part, rest, err = next(rest); int(part.number) < len(parts) {
				parts[part.number] = part.bytes
			}
		}
		seconds, failed := last(parts[managedFieldTime], timeSeconds)
		if err == nil {
			err = failed
		}
		id := [3]string{string(parts[managedFieldOperation]), string(parts[managedFieldVersion]), string(parts[managedFieldSubresource])}
		entries = append(entries, newEntry(string(parts[managedFieldManager]), int64(seconds.varint), id, parts[managedFieldFields]))
	}
	return addMark(entries, int64(deletion.varint), int64(grace.varint)), err
}

// entriesOf reads an encoding that has names for its fields, and Raw for a part that is not decoded.
func entriesOf[Raw ~[]byte](value []byte, unmarshal func([]byte, any) error) ([]Entry, error) {
	var object struct {
		Metadata struct {
			Deletion      string `json:"deletionTimestamp"`
			Grace         int64  `json:"deletionGracePeriodSeconds"`
			ManagedFields []struct {
				Manager     string `json:"manager"`
				Operation   string `json:"operation"`
				Version     string `json:"apiVersion"`
				Subresource string `json:"subresource"`
				Time        string `json:"time"`
				Fields      Raw    `json:"fieldsV1"`
			} `json:"managedFields"`
		} `json:"metadata"`
	}
	if err := unmarshal(value, &object); err != nil {
		return nil, err
	}
	entries := []Entry{}
	for _, f := range object.Metadata.ManagedFields {
		id := [3]string{f.Operation, f.Version, f.Subresource}
		entries = append(entries, newEntry(f.Manager, secondsOf(f.Time), id, f.Fields))
	}
	return addMark(entries, secondsOf(object.Metadata.Deletion), object.Metadata.Grace), nil
}

// secondsOf returns a time in seconds since 1970, or 0 if the text is not a time.
func secondsOf(text string) int64 {
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return 0
	}
	return at.Unix()
}

// Writers returns the entries of the managers that may have written a version of an object. Usually there is only one.
// An empty entry stands for a manager without an entry. before has the entries of the previous version: it is empty for
// a new object, and nil if the previous version is not known. at is the time of the write, or zero if it is not known.
//
// kube-apiserver gives the writer's entry the current time, in whole seconds, and adds the fields that it has changed.
// It does not record who removes fields, or who marks the object as deleted.
func Writers(before, after []Entry, at time.Time) []Entry {
	old := map[uint64]Entry{}
	for _, e := range before {
		old[e.id] = e
	}
	var written, grown, shrunk []Entry
	for _, e := range after {
		was, known := old[e.id]
		delete(old, e.id)
		switch {
		case !known || e.Seconds != was.Seconds:
			written = append(written, e)
		case e.size > was.size:
			grown = append(grown, e)
		case e.fields != was.fields:
			shrunk = append(shrunk, e)
		}
	}
	switch {
	case before == nil && at.IsZero():
		return newest(after)
	case before == nil:
		return Suspects(after, at)
	case hasRestored(slices.Concat(written, grown), before, at):
		return []Entry{{}}
	case len(written) > 0:
		return newest(written)
	case len(grown) > 0:
		return grown
	case len(shrunk) > 0 || len(old) > 0:
		// The owner may have changed other fields, too, for the second time within a second.
		return append(newest(slices.DeleteFunc(shrunk, func(e Entry) bool { return !e.wroteAt(at) })), Entry{})
	}
	return recent(after, at) // a manager has written the same fields twice within a second
}

// Suspects returns the entries of the managers that may have made a write which left all entries as they were. Such a
// manager has written the same fields twice within a second, or has set the replicas again. But Kubernetes records no
// manager at all for some writes, such as a Pod's binding, so only the changed fields can confirm a suspect.
func Suspects(entries []Entry, at time.Time) []Entry {
	suspects := recent(entries, at)
	for _, e := range entries {
		if e.Subresource == "scale" && !slices.Contains(suspects, e) { // it has no time that could rule it out
			suspects = append(suspects, e)
		}
	}
	return suspects
}

// hasRestored says whether a write has brought an entry with an earlier time. An undo, or a tool for backups, has then
// given fields back to their old manager, which has not written.
func hasRestored(changed, before []Entry, at time.Time) bool {
	last := newest(before)
	return len(last) > 0 && slices.ContainsFunc(changed, func(e Entry) bool {
		return e.Seconds != 0 && e.Seconds < last[0].Seconds && !e.wroteAt(at)
	})
}

// newest returns the entries with the last time.
func newest(entries []Entry) (found []Entry) {
	for _, e := range entries {
		if len(found) > 0 && e.Seconds > found[0].Seconds {
			found = nil
		}
		if len(found) == 0 || e.Seconds == found[0].Seconds {
			found = append(found, e)
		}
	}
	return found
}

// recent returns the newest entries if they are of a write at a time, and else an empty one.
func recent(entries []Entry, at time.Time) []Entry {
	found := newest(entries)
	if len(found) == 0 || !found[0].wroteAt(at) {
		return []Entry{{}}
	}
	return found
}

// wroteAt says whether an entry may have its time from a write. The clocks of kube-apiserver and of the store may
// differ a little, and the write takes some time.
func (e Entry) wroteAt(at time.Time) bool {
	return at.Sub(time.Unix(e.Seconds, 0)).Abs() <= 5*time.Second
}
