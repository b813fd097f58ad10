// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package history

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	metadata "keelson.io/keelson/registry/object"
	"keelson.io/keelson/registry/object/manifest"
)

// state is an object after one write, and before the next. Both writes share it, so that each of its parts is decoded
// at most once, and only if it is needed.
type state struct {
	value   []byte           // nil if the object does not exist, or its content is not known
	entries []metadata.Entry // the managed fields; nil if the object can't be read
	err     error            // why it can't
	match   match

	decodedMetadata *metav1.PartialObjectMetadata
	decodedContent  *unstructured.Unstructured
}

func newState(value []byte) *state {
	s := &state{value: value}
	if value != nil {
		s.entries, s.err = metadata.Entries(value)
	}
	return s
}

// Metadata returns nil if the object can't be read.
func (s *state) Metadata() *metav1.PartialObjectMetadata {
	if s.decodedMetadata == nil && s.entries != nil {
		s.decodedMetadata, _ = manifest.Metadata(s.value) // it is nil after an error
	}
	return s.decodedMetadata
}

// Content returns nil if the object can't be read.
func (s *state) Content() *unstructured.Unstructured {
	if s.decodedContent == nil && s.entries != nil {
		s.decodedContent, _ = manifest.DecodeContent(s.value) // it is nil after an error
	}
	return s.decodedContent
}

// isTerminating says whether the deletion of the object has begun.
func (s *state) isTerminating() bool {
	o := s.Metadata()
	return o != nil && o.DeletionTimestamp != nil
}

// changesTo returns the changed fields as a function names them, or nothing if one of the objects can't be read.
func (s *state) changesTo(after *state, changes func(before, after *unstructured.Unstructured) []string) []string {
	if s.Content() == nil || after.Content() == nil {
		return nil
	}
	return changes(s.Content(), after.Content())
}
