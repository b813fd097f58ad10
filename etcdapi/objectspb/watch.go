// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objectspb

import (
	"context"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/encoding/protowire"
)

// maskSecretsHeader is the header of a Watch stream that objects.proto describes. etcd ignores the header.
const maskSecretsHeader = "keelson-mask-secrets"

// storedSizeField is keelson's own field in the KeyValue of a masked Secret.
const storedSizeField = 100

// WithMasks returns a context whose Watch streams ask a member to mask Secrets.
func WithMasks(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, maskSecretsHeader, "true")
}

// WantsMasks says whether the client of a stream has used WithMasks.
func WantsMasks(ctx context.Context) bool {
	return len(metadata.ValueFromIncomingContext(ctx, maskSecretsHeader)) > 0
}

// SetMasked replaces a value by its mask, and notes the size of the value.
func SetMasked(kv *mvccpb.KeyValue, mask []byte) {
	field := protowire.AppendTag(nil, storedSizeField, protowire.VarintType)
	kv.ProtoReflect().SetUnknown(protowire.AppendVarint(field, uint64(len(kv.Value))))
	kv.Value = mask
}

// StoredSize returns the size that SetMasked has noted, or 0 if the value is not masked.
func StoredSize(kv *mvccpb.KeyValue) int {
	field := kv.ProtoReflect().GetUnknown()
	number, _, tagBytes := protowire.ConsumeTag(field)
	if number != storedSizeField {
		return 0
	}
	size, _ := protowire.ConsumeVarint(field[tagBytes:])
	return int(size)
}
