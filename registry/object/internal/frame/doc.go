// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package frame unpacks the values that kube-apiserver writes with --storage-compression-config, since Kubernetes 1.38.
//
// Place on the request's path: none. The readers of objects call it before they look at the encoding.
//
// A frame has these parts:
//
//	"\x00k8s"
//	one byte: 0 if the body is the content itself, 1 if it is compressed
//	four bytes: the CRC-32C of all other bytes, with the lowest byte first
//	the body; if it is compressed, the size of the content as a varint and a DEFLATE stream
//
// An encrypted value has the frame inside.
package frame
