// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"bytes"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/etcdapi/objectspb"
	"keelson.io/keelson/registry/object"
)

// All that a member sends to the kubectl plugin passes through pods/exec, which access proxies may record. So the
// member itself leaves out what a command does not need.

// maskKey is the key of the digests that stand for the values of Secrets. It never leaves the process, so whoever has a
// digest can't test guesses of a password against it.
var maskKey = []byte(rand.Text())

// maskID tells the digests of this process from those of another one.
var maskID = binary.BigEndian.Uint64(digestOf())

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

// secretsDir is in the key of each Secret, whatever the prefix is.
var secretsDir = []byte("/secrets/")

// unreadable replaces the value of a Secret that can't be taken apart.
var unreadable = []byte("unreadable")

// reduced returns as much of a value as a client has asked for.
func reduced(key, value []byte, detail objectspb.Detail, masks bool) []byte {
	maySecret := bytes.Contains(key, secretsDir)
	var part []byte
	var err error
	switch {
	case detail == objectspb.Detail_DETAIL_NONE || len(value) == 0:
		return nil
	case detail == objectspb.Detail_DETAIL_METADATA:
		part, err = object.OnlyMetadata(value)
	case detail == objectspb.Detail_DETAIL_LINKS:
		part, err = object.OnlyLinks(value)
	case masks && maySecret:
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

// maskedEvents returns a copy of encoded events, in which Secrets are masked. Other watchers share the events.
func maskedEvents(events [][]byte) (masked [][]byte, err error) {
	for _, encoded := range events {
		if bytes.Contains(encoded, secretsDir) {
			if encoded, err = maskedEvent(encoded); err != nil {
				return nil, err
			}
		}
		masked = append(masked, encoded)
	}
	return masked, nil
}

func maskedEvent(encoded []byte) ([]byte, error) {
	var event mvccpb.Event
	if err := proto.Unmarshal(encoded, &event); err != nil {
		return nil, err
	}
	for _, kv := range []*mvccpb.KeyValue{event.Kv, event.PrevKv} {
		if mask := reduced(kv.GetKey(), kv.GetValue(), objectspb.Detail_DETAIL_WHOLE, true); !bytes.Equal(mask, kv.GetValue()) {
			objectspb.SetMasked(kv, mask)
		}
	}
	return proto.Marshal(&event)
}
