// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package object

import (
	"bytes"
	"encoding/json"
	"fmt"
)

// metaFinalizers is the number of ObjectMeta's field.
const metaFinalizers = 14

// Deletion says how far the deletion of an object has come.
type Deletion struct {
	// Marked says that the object has a deletionTimestamp.
	Marked bool
	// GraceSeconds is its deletionGracePeriodSeconds.
	GraceSeconds int64
	Finalizers   int
	// Bytes is the size of the object without compression.
	Bytes int
}

// DeletionOf reads the state of the deletion of the object in a value. Errors: ErrEncrypted, ErrNoObject.
func DeletionOf(value []byte) (d Deletion, err error) {
	value, err = FrameContent(value)
	switch {
	case err != nil:
	case bytes.HasPrefix(value, protobufPrefix):
		d, err = deletionOfProtobuf(value[len(protobufPrefix):])
	case bytes.HasPrefix(value, encryptedPrefix):
		return Deletion{}, ErrEncrypted
	case bytes.HasPrefix(value, cborPrefix):
		d, err = deletionOfNamed(value, cborMode.Unmarshal)
	default:
		d, err = deletionOfNamed(value, json.Unmarshal)
	}
	if err != nil {
		return Deletion{}, fmt.Errorf("%w: %w", ErrNoObject, err)
	}
	d.Bytes = len(value)
	return d, nil
}

// MayBePending is false if a value is known to have no deletionTimestamp. It is quick for most values.
func MayBePending(value []byte) bool {
	hasNames := bytes.HasPrefix(value, []byte("{")) || bytes.HasPrefix(value, cborPrefix)
	if hasNames && !bytes.Contains(value, []byte("deletionTimestamp")) {
		return false
	}
	d, err := DeletionOf(value)
	return d.Marked || err != nil
}

func deletionOfProtobuf(unknown []byte) (d Deletion, err error) {
	meta, err := metadataOf(unknown)
	for err == nil && len(meta) > 0 {
		var f field
		f, meta, err = next(meta)
		switch f.number {
		case metaDeletionTimestamp:
			d.Marked = len(f.bytes) > 0
		case metaDeletionGrace:
			d.GraceSeconds = int64(f.varint)
		case metaFinalizers:
			d.Finalizers++
		}
	}
	return d, err
}

// deletionOfNamed reads an encoding that has names for its fields.
func deletionOfNamed(value []byte, unmarshal func([]byte, any) error) (Deletion, error) {
	var object struct {
		Metadata struct {
			Deletion   string   `json:"deletionTimestamp"`
			Grace      int64    `json:"deletionGracePeriodSeconds"`
			Finalizers []string `json:"finalizers"`
		} `json:"metadata"`
	}
	err := unmarshal(value, &object)
	meta := object.Metadata
	return Deletion{Marked: meta.Deletion != "", GraceSeconds: meta.Grace, Finalizers: len(meta.Finalizers)}, err
}
