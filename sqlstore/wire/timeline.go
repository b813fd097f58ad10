// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package wire

import "google.golang.org/protobuf/encoding/protowire"

// These are keelson's own fields of etcd's RequestHeader, like timeField.
const timelineField, descentField = 1001, 1002

// TimelineEntry returns the entry that begins a timeline. Its request is a checkpoint of no lease, and its header has
// the timeline's id. So it changes nothing in an etcd, or in a keelson that knows no timelines. at is the time in
// milliseconds since 1970.
func TimelineEntry(request uint64, at int64, timeline string) []byte {
	return DescentEntry(request, at, timeline, "")
}

// DescentEntry is TimelineEntry with a text that says where the timeline has come from.
func DescentEntry(request uint64, at int64, timeline, descent string) []byte {
	header := protowire.AppendVarint([]byte{1<<3 | varintType}, request)
	header = protowire.AppendVarint(protowire.AppendTag(header, timeField, protowire.VarintType), uint64(at))
	header = protowire.AppendString(protowire.AppendTag(header, timelineField, protowire.BytesType), timeline)
	if descent != "" {
		header = protowire.AppendString(protowire.AppendTag(header, descentField, protowire.BytesType), descent)
	}
	entry := []byte{byte(KindLeaseCheckpoint)<<3 | lenType, 0}
	return protowire.AppendBytes(protowire.AppendTag(entry, headerField, protowire.BytesType), header)
}

// EntryTimeline returns the id of the timeline that an entry begins. It is empty for all other entries.
func EntryTimeline(data []byte) string {
	header := field(data, headerField<<3|lenType)
	id := field(header.view(), timelineField<<3|lenType)
	return string(id.view())
}

// EntryDescent returns the text of a DescentEntry. It is empty for all other entries.
func EntryDescent(data []byte) string {
	header := field(data, headerField<<3|lenType)
	descent := field(header.view(), descentField<<3|lenType)
	return string(descent.view())
}
