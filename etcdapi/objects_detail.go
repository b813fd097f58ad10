// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"bytes"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/etcdapi/objectspb"
)

// maskedEvents returns a copy of encoded events, in which Secrets are masked. Other watchers share the events.
func maskedEvents(events [][]byte) (masked [][]byte, err error) {
	for _, encoded := range events {
		if objectspb.MayNameSecret(encoded) {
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
	masking := objectspb.VersionsRequest{MaskSecrets: true}
	for _, kv := range []*mvccpb.KeyValue{event.Kv, event.PrevKv} {
		mask := masking.Reduced(kv.GetKey(), kv.GetValue())
		if !bytes.Equal(mask, kv.GetValue()) {
			objectspb.SetMasked(kv, mask)
		}
	}
	return proto.Marshal(&event)
}
