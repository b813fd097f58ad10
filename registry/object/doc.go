// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package object reads the metadata of a Kubernetes object from its value in the store, without knowing its type. It
// also reduces a value to that metadata (reduce.go), and masks the content of a Secret (mask.go).
//
// Scheduled snapshots, keelsonctl and the member's answers to keelsonctl use this package.
//
// kube-apiserver stores objects in three encodings. Built-in types have a protobuf envelope, "k8s\0" and a
// runtime.Unknown, whose field raw has the object. All types have ObjectMeta as field 1. Custom resources are JSON or,
// since Kubernetes 1.32 with a feature gate, CBOR. An encrypted value begins with "k8s:enc:". Since
// Kubernetes 1.38, a value may be compressed before it is encrypted.
//
// # Frames
//
// With --storage-compression-config, kube-apiserver puts each value into a frame. The readers of objects unpack it
// before they look at the encoding. A frame has these parts:
//
//	"\x00k8s"
//	one byte: 0 if the body is the content itself, 1 if it is compressed
//	four bytes: the CRC-32C of all other bytes, with the lowest byte first
//	the body; if it is compressed, the size of the content as a varint and a DEFLATE stream
//
// An encrypted value has the frame inside.
package object
