// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package walarchive

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/backup/archive"
)

// Hash is the value of a chain after an entry. It is zero before the chain's origin.
type Hash [16]byte

// Next returns the value after one more entry.
func (h Hash) Next(e *raftpb.Entry) (next Hash) {
	var head [len(h) + 17]byte
	copy(head[:], h[:])
	binary.BigEndian.PutUint64(head[len(h):], e.GetIndex())
	binary.BigEndian.PutUint64(head[len(h)+8:], e.GetTerm())
	head[len(h)+16] = byte(e.GetType())
	sum := sha256.New()
	sum.Write(head[:])
	sum.Write(e.GetData())
	var whole [sha256.Size]byte
	copy(next[:], sum.Sum(whole[:0]))
	return next
}

// Position is a point in a chain.
type Position struct {
	Timeline archive.ID
	// Origin is the index of the chain's first entry, and Index that of the last one so far.
	Origin, Index uint64
	Hash          Hash
}

// Begin returns the position of a new chain, whose first entry follows an index.
func Begin(timeline archive.ID, after uint64) Position {
	return Position{Timeline: timeline, Origin: after + 1, Index: after}
}

// Add moves the position over the next entry.
func (p *Position) Add(e *raftpb.Entry) {
	p.Index = e.GetIndex()
	p.Hash = p.Hash.Next(e)
}

// File is a file of the WAL archive, as its name describes it.
type File struct {
	// Before is the position before its first entry, and After that at its last one.
	Before, After Position
	// Revision is the store's after the last entry. It is 0 if it is not known.
	Revision int64
	// Time is one at which the last entry was committed already, by the leader's clock, in milliseconds.
	Time time.Time
	// Sum is the beginning of the SHA-256 of the stored bytes. For a merged file, it is that of the names in it.
	Sum               [8]byte
	Encrypted, Merged bool
	// Size in bytes, which only a listing tells.
	Size int64
}

// First returns the index of the file's first entry.
func (f *File) First() uint64 { return f.Before.Index + 1 }

// Last returns the index of its last entry.
func (f *File) Last() uint64 { return f.After.Index }

const timeLayout = "20060102T150405.000Z"

// Name returns the name of the file. Names sort by timeline and first index.
func (f *File) Name() string {
	suffix := ".log"
	if f.Merged {
		suffix = ".tar"
	} else if f.Encrypted {
		suffix = ".log.age"
	}
	at := strings.Replace(f.Time.UTC().Format(timeLayout), ".", "", 1)
	return fmt.Sprintf("%016x-%012d-%012d-%d-%x-%x-%d-%s-%x%s", uint64(f.After.Timeline), f.First(), f.Last(), f.After.Origin,
		f.Before.Hash, f.After.Hash, f.Revision, at, f.Sum, suffix)
}

// String names the file for people.
func (f *File) String() string {
	return fmt.Sprintf("the file with the entries %d to %d (%s/%s)", f.First(), f.Last(), archive.LogFolder, f.Name())
}

var nameForm = regexp.MustCompile(`^([0-9a-f]{16})-(\d+)-(\d+)-(\d+)-([0-9a-f]{32})-([0-9a-f]{32})-(\d+)-(\d{8}T\d{6})(\d{3}Z)-([0-9a-f]{16})\.(log|log\.age|tar)$`)

// ParseName reads a name. It returns false for any name that Name does not write.
func ParseName(name string) (f File, ok bool) {
	parts := nameForm.FindStringSubmatch(name)
	if parts == nil {
		return File{}, false
	}
	// What fails here gives another name.
	number := func(i int) uint64 {
		n, _ := strconv.ParseUint(parts[i], 10, 63)
		return n
	}
	_ = f.After.Timeline.UnmarshalText([]byte(parts[1]))
	f.After.Origin = number(4)
	f.Before = f.After
	f.Before.Index = number(2) - 1
	f.After.Index = number(3)
	f.Revision = int64(number(7))
	_, _ = hex.Decode(f.Before.Hash[:], []byte(parts[5]))
	_, _ = hex.Decode(f.After.Hash[:], []byte(parts[6]))
	_, _ = hex.Decode(f.Sum[:], []byte(parts[10]))
	f.Time, _ = time.Parse(timeLayout, parts[8]+"."+parts[9])
	f.Encrypted = parts[11] == "log.age"
	f.Merged = parts[11] == "tar"
	inOrder := 0 < f.After.Origin && f.After.Origin <= f.First() && f.First() <= f.Last()
	return f, inOrder && f.Name() == name
}

func sumOf(data []byte) (sum [8]byte) {
	whole := sha256.Sum256(data)
	copy(sum[:], whole[:])
	return sum
}
