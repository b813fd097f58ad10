// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objectspb

import (
	"bytes"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"

	"keelson.io/keelson/registry/object"
)

// All that a member sends to the kubectl plugin passes through pods/exec, which access proxies may record. So the
// member itself leaves out what a command does not need. The history service does the same after it has decrypted.

// maskKey is the key of the digests that stand for the values of Secrets. It never leaves the process, so whoever has a
// digest can't test guesses of a password against it.
var maskKey = []byte(rand.Text())

// MaskID tells the digests of this process from those of another one.
var MaskID = binary.BigEndian.Uint64(digestOf())

// digestBytes is enough to tell two values apart.
const digestBytes = 12

func digestOf(parts ...[]byte) []byte {
	mac := hmac.New(sha256.New, maskKey)
	for _, part := range parts {
		mac.Write(binary.AppendUvarint(nil, uint64(len(part))))
		mac.Write(part)
	}
	return mac.Sum(nil)[:digestBytes]
}

// MayNameSecret says whether a key, or a message that contains a key, may be that of a Secret under any prefix.
func MayNameSecret(key []byte) bool { return bytes.Contains(key, []byte("/secrets/")) }

// unreadable replaces the value of a Secret that can't be taken apart.
var unreadable = []byte("unreadable")

// Reduced returns as much of a value as a request asks for with its Detail and MaskSecrets.
func (r *VersionsRequest) Reduced(key, value []byte) []byte {
	detail := r.Detail
	maySecret := MayNameSecret(key)
	var part []byte
	var err error
	switch {
	case detail == Detail_DETAIL_NONE || len(value) == 0:
		return nil
	case detail == Detail_DETAIL_METADATA:
		part, err = object.OnlyMetadata(value)
	case detail == Detail_DETAIL_LINKS:
		part, err = object.OnlyLinks(value)
	case r.MaskSecrets && maySecret:
		// With the key in the digest, nobody can compare a Secret with one that they have written themselves.
		part, err = object.MaskSecret(value, func(name string, content []byte) string {
			return base64.StdEncoding.EncodeToString(digestOf(key, []byte(name), content))
		})
	default:
		return value
	}
	switch {
	case err == nil:
		return part
	case maySecret && !errors.Is(err, object.ErrEncrypted):
		return unreadable
	}
	return value // the client may have the key, and otherwise says why it can't read the value
}
