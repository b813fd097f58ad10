// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package object

import (
	"bytes"
	"encoding/json/jsontext"
	"maps"
)

// objectSpec is the number of the field between the metadata and the status of a built-in object.
const objectSpec = 2

// SameButStatus says whether two values of a type with a status differ in nothing else. It decodes neither, and is
// false for all encodings but uncompressed protobuf and JSON.
func SameButStatus(a, b []byte) bool {
	if !bytes.HasPrefix(a, protobufPrefix) {
		fieldsA, fieldsB := fieldsButStatus(a), fieldsButStatus(b)
		return len(fieldsA) > 0 && maps.EqualFunc(fieldsA, fieldsB, func(a, b jsontext.Value) bool { return bytes.Equal(a, b) })
	}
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

// fieldsButStatus returns nil if a value is not JSON.
func fieldsButStatus(value []byte) (fields map[string]jsontext.Value) {
	if err := inJSON.unmarshal(value, &fields); err != nil {
		return nil
	}
	delete(fields, "status")
	return fields
}
