// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package autojoin

import (
	"crypto/sha256"
	"encoding/binary"
)

// NewID returns the id of an automatic learner. Its upper half is random, and its lower half a hash of the upper one.
func NewID(random uint32) uint64 {
	sum := sha256.Sum256(binary.BigEndian.AppendUint32([]byte("keelson auto-join"), random))
	return uint64(random)<<32 | uint64(binary.BigEndian.Uint32(sum[:]))
}

// IsAutomatic says whether an id comes from NewID. Of the ids that `etcdctl member add` makes, one in 2^32 seems so.
func IsAutomatic(id uint64) bool { return id == NewID(uint32(id>>32)) }
