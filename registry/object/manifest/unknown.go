// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	extensionsv1beta1 "k8s.io/apiextensions-api/pkg/apis/apiextensions/v1beta1"
	"k8s.io/apimachinery/pkg/runtime"
)

// statusField is the number of the status in the messages that have one.
const statusField = 3

// UnknownFields describes the fields outside the status that Decode drops, because a later release of Kubernetes has
// added them. The text is only for comparison. It is empty if no field is dropped, or if the value can't be decoded.
func UnknownFields(value []byte) string {
	value, err := plain(value)
	if err != nil {
		return ""
	}
	if !bytes.HasPrefix(value, protobufPrefix) {
		return unknownInDefinition(value)
	}
	var envelope runtime.Unknown
	typed, _, err := builtin.Decode(value, nil, nil)
	message, isMessage := typed.(interface{ Marshal() ([]byte, error) })
	if err != nil || !isMessage || envelope.Unmarshal(value[len(protobufPrefix):]) != nil {
		return ""
	}
	again, err := message.Marshal()
	if err != nil {
		return ""
	}
	stored := fieldsOf(envelope.Raw)
	if reflect.ValueOf(typed).Elem().FieldByName("Status").IsValid() {
		delete(stored, statusField)
	}
	return string(appendDropped(nil, "", stored, fieldsOf(again)))
}

// wireFields has the contents of a message's fields.
type wireFields map[protowire.Number][][]byte

// fieldsOf returns nil for data that are no message.
func fieldsOf(data []byte) wireFields {
	all := wireFields{}
	for len(data) > 0 {
		number, kind, size := protowire.ConsumeField(data)
		if size < 0 {
			return nil
		}
		_, _, tagSize := protowire.ConsumeTag(data)
		content := data[tagSize:size]
		if kind == protowire.BytesType {
			content, _ = protowire.ConsumeBytes(content)
		}
		all[number] = append(all[number], content)
		data = data[size:]
	}
	return all
}

// appendDropped compares a stored message with what its decoded form encodes to. Texts and numbers come out as they
// were, so a field that differs is a message. Kubernetes also stores the texts that are not set, so an empty field does
// not count.
func appendDropped(dropped []byte, path string, stored, again wireFields) []byte {
	for _, number := range slices.Sorted(maps.Keys(stored)) {
		for i, content := range stored[number] {
			switch known := again[number]; {
			case len(known) == 0 && len(content) > 0:
				dropped = fmt.Appendf(dropped, "%s.%d=%x ", path, number, content)
			case i < len(known) && !bytes.Equal(content, known[i]):
				dropped = appendDropped(dropped, fmt.Sprint(path, ".", number), fieldsOf(content), fieldsOf(known[i]))
			}
		}
	}
	return dropped
}

// unknownInDefinition names the first such field of a CRD. Of all values in JSON, only these are decoded into a type.
func unknownInDefinition(value []byte) string {
	version := extensionsv1beta1.SchemeGroupVersion.String()
	if !bytes.Contains(value, []byte(version)) {
		return ""
	}
	var stored struct {
		extensionsv1beta1.CustomResourceDefinition
		Status json.RawMessage `json:"status"`
	}
	decoder := json.NewDecoder(bytes.NewReader(value))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&stored); err != nil && stored.APIVersion == version {
		return err.Error()
	}
	return ""
}
