// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"bytes"
	"hash/crc32"
	"math"
)

// family is what the writer knows about similar keys. share.go says what for.
type family struct {
	base, last int64 // the id of the base or 0, and the seq of the last row
	spent      int64 // bytes that rows have taken since the last comparison
	skip       uint8 // comparisons that are still left out
	splits     uint8 // keys of a stem that may still become families of their own
}

// due says whether a comparison that the spent bytes call for takes place.
func (f *family) due() bool {
	if f.skip > 0 {
		f.skip--
		return false
	}
	return true
}

// compared records a comparison, and whether the value is far from both the base and the last one.
func (f *family) compared(far bool) {
	f.spent = 0
	if far {
		f.skip = skippedComparisons
		f.splits = max(f.splits, 1)
	}
}

// maxFamilies bounds each of the two generations of families, which then takes about 2 MB.
const maxFamilies = 28_000

// families has the families that were used last, by the hashes of their names. Two names with the same hash only make
// a wrong guess.
type families struct{ young, old map[uint32]family }

// The names of a key, from the narrowest to the widest.
const (
	byKey = iota
	byStem
	byDir
	byParentDir
	nameCount
)

// keyNames has the hashes of the names under which a key may have a family.
type keyNames struct {
	hashes [nameCount]uint32
	known  int // the narrowest name that has a family, or nameCount
}

// find returns the narrowest family that is known for a key, or an empty one.
func (fs *families) find(key []byte) (k keyNames, f family) {
	stem := key[:bytes.LastIndexAny(key, "-./")+1]
	dir := stem[:bytes.LastIndexByte(stem, '/')+1]
	parentDir := dir[:bytes.LastIndexByte(dir[:max(len(dir)-1, 0)], '/')+1]
	for i, name := range [nameCount][]byte{key, stem, dir, parentDir} {
		k.hashes[i] = crc32.Checksum(name, castagnoli)
	}
	for ; k.known < nameCount; k.known++ {
		if f, ok := fs.get(k.hashes[k.known]); ok {
			return k, f
		}
	}
	return k, family{}
}

// save records the family of a key after its write. far says that the value is far from the family's base.
func (fs *families) save(k keyNames, f family, far bool) {
	if k.known == byKey {
		fs.put(k.hashes[byKey], f)
		return
	}
	if far && k.known == byStem && f.splits > 0 {
		f.splits--
		fs.put(k.hashes[byKey], family{base: f.base, last: f.last, spent: math.MaxInt32}) // its next value is compared
	}
	stem := f
	if k.known > byStem {
		// Comparisons with other stems say nothing about this one.
		stem.skip = 0
		stem.splits = 0
	}
	fs.put(k.hashes[byStem], stem)
	fs.put(k.hashes[byDir], f)
	fs.put(k.hashes[byParentDir], f)
}

// allowMoreSplits is for a key that has got a base of its own. More keys of its stem may then become families.
func (fs *families) allowMoreSplits(k keyNames) {
	if stem, ok := fs.get(k.hashes[byStem]); ok && k.known == byKey {
		stem.splits += min(splitsPerSuccess, math.MaxUint8-stem.splits)
		fs.put(k.hashes[byStem], stem)
	}
}

func (fs *families) get(name uint32) (family, bool) {
	f, ok := fs.young[name]
	if !ok {
		f, ok = fs.old[name]
	}
	return f, ok
}

func (fs *families) put(name uint32, f family) {
	if fs.young == nil || len(fs.young) == maxFamilies {
		fs.old = fs.young
		fs.young = map[uint32]family{}
	}
	fs.young[name] = f
}
