// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package object

import "bytes"

// objectSpec is the number of the field between the metadata and the status of a built-in object.
const objectSpec = 2

// SameButStatus says whether two values of a built-in type with a status have the same metadata and the same spec. It
// decodes neither, and is false for all encodings but uncompressed protobuf.
func SameButStatus(a, b []byte) bool {
	metadataA, specA := metadataAndSpec(a)
	metadataB, specB := metadataAndSpec(b)
	return metadataA != nil && bytes.Equal(metadataA, metadataB) && bytes.Equal(specA, specB)
}

// metadataAndSpec returns nil if it can't read a value.
func metadataAndSpec(value []byte) (metadata, spec []byte) {
	unknown, isProtobuf := bytes.CutPrefix(value, protobufPrefix)
	if !isProtobuf {
		return nil, nil
	}
	// After an error, a field is empty.
	raw, _ := last(unknown, unknownRaw)
	metadataField, _ := last(raw.bytes, objectMetadata)
	specField, _ := last(raw.bytes, objectSpec)
	return metadataField.bytes, specField.bytes
}
