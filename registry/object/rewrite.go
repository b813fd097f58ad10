// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package object

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"slices"

	"github.com/fxamacker/cbor/v2"
	"google.golang.org/protobuf/encoding/protowire"
)

// This file changes some fields of a value without knowing the others.

// rewrite passes the object in a value to the function for its encoding, and returns the changed value.
func rewrite(
	value []byte, ofProtobuf func(unknown []byte) ([]byte, error),
	ofJSON func(map[string]jsontext.Value) error, ofCBOR func(map[string]cbor.RawMessage) error,
) ([]byte, error) {
	value, err := FrameContent(value)
	var prefix []byte
	switch {
	case err != nil:
	case bytes.HasPrefix(value, encryptedPrefix):
		return nil, ErrEncrypted
	case bytes.HasPrefix(value, protobufPrefix):
		prefix = protobufPrefix
		value, err = ofProtobuf(value[len(prefix):])
	case bytes.HasPrefix(value, cborPrefix):
		prefix = cborPrefix
		value, err = inCBOR.change(value, ofCBOR)
	default:
		value, err = inJSON.change(value, ofJSON)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoObject, err)
	}
	return slices.Concat(prefix, value), nil
}

// named is an encoding that has names for its fields. Raw is a part that is not decoded.
type named[Raw ~[]byte] struct {
	unmarshal func([]byte, any) error
	marshal   func(any) ([]byte, error)
}

// tolerant accepts the JSON that kube-apiserver accepts.
var tolerant = json.JoinOptions(jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true), jsontext.PreserveRawStrings(true))

var (
	inJSON = named[jsontext.Value]{
		unmarshal: func(data []byte, v any) error { return json.Unmarshal(data, v, tolerant) },
		marshal:   func(v any) ([]byte, error) { return json.Marshal(v, tolerant) },
	}
	inCBOR = named[cbor.RawMessage]{unmarshal: cborMode.Unmarshal, marshal: cbor.Marshal}
)

// change lets fn change the fields of an encoded object.
func (e named[Raw]) change(data []byte, fn func(map[string]Raw) error) ([]byte, error) {
	var fields map[string]Raw
	if err := e.unmarshal(data, &fields); err != nil {
		return nil, err
	}
	if err := fn(fields); err != nil {
		return nil, err
	}
	return e.marshal(fields)
}

// edit is change for the object in a field, if that field exists.
func (e named[Raw]) edit(fields map[string]Raw, name string, fn func(map[string]Raw) error) (err error) {
	if fields[name] != nil {
		fields[name], err = e.change(fields[name], fn)
	}
	return err
}

// text returns "" if a field is missing, or is no text.
func (e named[Raw]) text(field Raw) string {
	var text string
	if err := e.unmarshal(field, &text); err != nil {
		return ""
	}
	return text
}

// keepFields returns a protobuf message with only some of its fields.
func keepFields(message []byte, keeps func(protowire.Number) bool) (kept []byte, _ error) {
	for len(message) > 0 {
		f, rest, err := next(message)
		if err != nil {
			return nil, err
		}
		if keeps(f.number) {
			kept = append(kept, message[:len(message)-len(rest)]...)
		}
		message = rest
	}
	return kept, nil
}

// editField returns a protobuf message in which fn has replaced the content of each field with a number.
func editField(message []byte, number protowire.Number, fn func([]byte) ([]byte, error)) (edited []byte, _ error) {
	for len(message) > 0 {
		f, rest, err := next(message)
		if err != nil {
			return nil, err
		}
		if f.number != number {
			edited = append(edited, message[:len(message)-len(rest)]...)
		} else if content, err := fn(f.bytes); err == nil {
			edited = appendField(edited, number, content)
		} else {
			return nil, err
		}
		message = rest
	}
	return edited, nil
}

func appendField(message []byte, number protowire.Number, content []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(message, number, protowire.BytesType), content)
}
