// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"bytes"
	"encoding/json/v2"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/cbor/direct"

	"keelson.io/keelson/registry/object"
)

// Metadata returns type and metadata of the object in a value. It is much faster than Decode, and reads types that this
// release of Kubernetes' packages lacks. Errors are Decode's.
func Metadata(value []byte) (*metav1.PartialObjectMetadata, error) {
	value, err := plain(value)
	if err != nil {
		return nil, err
	}
	o := new(metav1.PartialObjectMetadata)
	switch {
	case bytes.HasPrefix(value, protobufPrefix):
		// All types have their metadata in the same field.
		var envelope runtime.Unknown
		if err = envelope.Unmarshal(value[len(protobufPrefix):]); err == nil {
			err = o.Unmarshal(envelope.Raw)
		}
		o.APIVersion, o.Kind = envelope.APIVersion, envelope.Kind
	case bytes.HasPrefix(value, cborPrefix):
		var content map[string]any // direct refuses fields that a struct lacks
		if err = direct.Unmarshal(value, &content); err == nil {
			err = runtime.DefaultUnstructuredConverter.FromUnstructured(content, o)
		}
	default:
		err = json.Unmarshal(value, o, tolerantJSON)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", object.ErrNoObject, err)
	}
	if o.Kind == "" || o.APIVersion == "" {
		return nil, errNoKind
	}
	return o, nil
}
