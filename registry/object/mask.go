// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package object

import (
	"cmp"
	"encoding/json/jsontext"
	"slices"
	"strings"

	"github.com/fxamacker/cbor/v2"
	"google.golang.org/protobuf/encoding/protowire"
)

// Numbers of fields in Kubernetes' messages.
const (
	unknownType      = 1
	typeAPIVersion   = 1
	typeKind         = 2
	secretData       = 2
	secretStringData = 4
	entryName        = 1
	entryValue       = 2
)

// Digest returns what stands for the value of a Secret's entry. The result must be valid base64, as the data in JSON
// is.
type Digest func(name string, value []byte) string

// MaskSecret replaces the values of a Secret's data and annotations by their digests. An object of another kind keeps
// its content. Errors: ErrEncrypted, ErrNoObject.
func MaskSecret(value []byte, digest Digest) ([]byte, error) {
	return rewrite(value, digest.ofProtobuf,
		func(object map[string]jsontext.Value) error { return inJSON.mask(object, digest) },
		func(object map[string]cbor.RawMessage) error { return inCBOR.mask(object, digest) })
}

// mayBeSecret is false for a custom resource of the kind Secret, and true for a value that has lost its kind.
func mayBeSecret(apiVersion, kind string) bool {
	hasGroup := strings.Contains(apiVersion, "/")
	return (kind == "Secret" && !hasGroup) || kind == ""
}

// namesDeployer says whether an annotation is one with which Helm or Argo CD marks an object. The commands find the
// objects of a release or an Application by these.
func namesDeployer(annotation string) bool {
	return slices.Contains([]string{"meta.helm.sh/release-name", "meta.helm.sh/release-namespace", "argocd.argoproj.io/tracking-id"}, annotation)
}

func (d Digest) ofProtobuf(unknown []byte) ([]byte, error) {
	typeMeta, err := last(unknown, unknownType)
	if err != nil {
		return nil, err
	}
	apiVersion, errVersion := last(typeMeta.bytes, typeAPIVersion)
	kind, errKind := last(typeMeta.bytes, typeKind)
	if err := cmp.Or(errVersion, errKind); err != nil || !mayBeSecret(string(apiVersion.bytes), string(kind.bytes)) {
		return unknown, err
	}
	return editField(unknown, unknownRaw, func(secret []byte) (_ []byte, err error) {
		for _, number := range []protowire.Number{secretData, secretStringData} {
			if secret, err = editField(secret, number, d.ofEntry); err != nil {
				return nil, err
			}
		}
		return editField(secret, objectMetadata, func(meta []byte) ([]byte, error) { return editField(meta, metaAnnotations, d.ofEntry) })
	})
}

// ofEntry masks an entry of a map in protobuf.
func (d Digest) ofEntry(entry []byte) ([]byte, error) {
	name, err := last(entry, entryName)
	if err != nil || namesDeployer(string(name.bytes)) {
		return entry, err
	}
	return editField(entry, entryValue, func(value []byte) ([]byte, error) { return []byte(d(string(name.bytes), value)), nil })
}

func (e named[Raw]) mask(object map[string]Raw, digest Digest) error {
	if !mayBeSecret(e.text(object["apiVersion"]), e.text(object["kind"])) {
		return nil
	}
	maskEntries := func(entries map[string]Raw) (err error) {
		for name, value := range entries {
			if namesDeployer(name) {
				continue
			}
			if entries[name], err = e.marshal(digest(name, value)); err != nil {
				return err
			}
		}
		return nil
	}
	for _, field := range []string{"data", "stringData"} {
		if err := e.edit(object, field, maskEntries); err != nil {
			return err
		}
	}
	return e.edit(object, "metadata", func(meta map[string]Raw) error { return e.edit(meta, "annotations", maskEntries) })
}
