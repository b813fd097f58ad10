// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package wire

import "google.golang.org/protobuf/encoding/protowire"

// timelineField is keelson's own field of etcd's RequestHeader, like timeField.
const timelineField = 1001

// TimelineEntry returns the entry that begins a timeline. Its request is a checkpoint of no lease, and its header has
// the timeline's id. So it changes nothing in an etcd, or in a keelson that knows no timelines. at is the time in
// milliseconds since 1970.
func TimelineEntry(request uint64, at int64, timeline string) []byte {
	header := protowire.AppendVarint([]byte{1<<3 | varintType}, request)
	header = protowire.AppendVarint(protowire.AppendTag(header, timeField, protowire.VarintType), uint64(at))
	header = protowire.AppendString(protowire.AppendTag(header, timelineField, protowire.BytesType), timeline)
	entry := []byte{byte(KindLeaseCheckpoint)<<3 | lenType, 0}
	return protowire.AppendBytes(protowire.AppendTag(entry, headerField, protowire.BytesType), header)
}

// EntryTimeline returns the id of the timeline that an entry begins. It is empty for all other entries.
func EntryTimeline(data []byte) string {
	header := field(data, headerField<<3|lenType)
	id := field(header.view(), timelineField<<3|lenType)
	return string(id.view())
}
