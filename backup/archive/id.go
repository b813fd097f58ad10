// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"crypto/sha256"
	"encoding/binary"
	"strconv"
)

// ID is the id of a cluster or member. In JSON it is a hexadecimal text, as etcd prints it.
type ID uint64

// String returns the id as etcd prints it.
func (id ID) String() string { return strconv.FormatUint(uint64(id), 16) }

// MarshalText implements encoding.TextMarshaler.
func (id ID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (id *ID) UnmarshalText(text []byte) error {
	n, err := strconv.ParseUint(string(text), 16, 64)
	*id = ID(n)
	return err
}

// TimelineID returns the id of a timeline, from the text that a store has of it. It is 0 for a store on no timeline.
func TimelineID(text string) ID {
	var id ID
	if id.UnmarshalText([]byte(text)) != nil {
		return 0
	}
	return id
}

// Derive returns the id of a new cluster that starts with certain content. id is the one that the cluster's flags give.
// Members with other content get another id, and so refuse each other.
func (id ID) Derive(content []byte) ID {
	sum := sha256.Sum256(append(binary.BigEndian.AppendUint64(nil, uint64(id)), content...))
	return ID(binary.BigEndian.Uint64(sum[:]))
}

// cloneMark begins the id of each clone. The id is the one thing that stays with a cluster in all formats, on etcd,
// and in the names of its snapshots. One of four billion other clusters has the mark by chance.
const cloneMark = 0xc10ec10e

// AsClone returns the id for a clone that is made in place of the cluster with this id.
func (id ID) AsClone() ID { return cloneMark<<32 | id&0xffffffff }

// IsClone says whether a cluster was made by "snapshot restore --clone".
func (id ID) IsClone() bool { return id>>32 == cloneMark }
