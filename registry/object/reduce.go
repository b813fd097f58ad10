// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package object

import (
	"encoding/json/jsontext"
	"maps"
	"slices"

	"github.com/fxamacker/cbor/v2"
	"google.golang.org/protobuf/encoding/protowire"
)

// This file leaves parts out of a value, so that a member sends no more than a command needs. The result is a value in
// the same encoding, without a frame.

// Numbers of fields in Kubernetes' messages.
const (
	metaUID         = 5
	metaAnnotations = 12
	metaOwners      = 13
)

// OnlyMetadata reduces a value to the object's type and metadata. The annotations are left out, because they often have
// a copy of the whole object. A CRD keeps what says which resource it defines, but no schema. Errors: ErrEncrypted,
// ErrNoObject.
func OnlyMetadata(value []byte) ([]byte, error) {
	return reduce(value, reduction{
		keepsNumber:     func(n protowire.Number) bool { return n != metaAnnotations },
		keepsName:       func(name string) bool { return name != "annotations" },
		keepsDefinition: true,
	})
}

// OnlyLinks reduces a value to the object's type, its UID, its owners and the mark of its deletion. Errors:
// ErrEncrypted, ErrNoObject.
func OnlyLinks(value []byte) ([]byte, error) {
	return reduce(value, reduction{
		keepsNumber: func(n protowire.Number) bool { return n == metaUID || n == metaOwners || n == metaDeletionTimestamp },
		keepsName: func(name string) bool {
			return name == "uid" || name == "ownerReferences" || name == "deletionTimestamp"
		},
	})
}

// reduction says which fields of the metadata stay, in protobuf and in the other encodings.
type reduction struct {
	keepsNumber     func(protowire.Number) bool
	keepsName       func(string) bool
	keepsDefinition bool
}

func reduce(value []byte, r reduction) ([]byte, error) {
	return rewrite(value, r.ofProtobuf,
		func(object map[string]jsontext.Value) error { return inJSON.reduce(object, r) },
		func(object map[string]cbor.RawMessage) error { return inCBOR.reduce(object, r) })
}

func (r reduction) ofProtobuf(unknown []byte) ([]byte, error) {
	return editField(unknown, unknownRaw, func(raw []byte) ([]byte, error) {
		meta, err := last(raw, objectMetadata)
		if err != nil {
			return nil, err
		}
		kept, err := keepFields(meta.bytes, r.keepsNumber)
		return appendField(nil, objectMetadata, kept), err
	})
}

func (e named[Raw]) reduce(object map[string]Raw, r reduction) error {
	kept := []string{"apiVersion", "kind", "metadata"}
	if r.keepsDefinition && e.text(object["kind"]) == "CustomResourceDefinition" {
		kept = append(kept, "spec", "status")
		if err := e.edit(object, "spec", e.dropSchemas); err != nil {
			return err
		}
	}
	keepOnly(object, kept...)
	return e.edit(object, "metadata", func(meta map[string]Raw) error {
		maps.DeleteFunc(meta, func(name string, _ Raw) bool { return !r.keepsName(name) })
		return nil
	})
}

// dropSchemas reduces the spec of a CRD.
func (e named[Raw]) dropSchemas(spec map[string]Raw) (err error) {
	keepOnly(spec, "group", "names", "scope", "version", "versions")
	if spec["versions"] == nil {
		return nil
	}
	var versions []map[string]Raw
	if err := e.unmarshal(spec["versions"], &versions); err != nil {
		return err
	}
	for _, version := range versions {
		keepOnly(version, "name", "served", "storage")
	}
	spec["versions"], err = e.marshal(versions)
	return err
}

func keepOnly[Raw any](fields map[string]Raw, names ...string) {
	maps.DeleteFunc(fields, func(name string, _ Raw) bool { return !slices.Contains(names, name) })
}
