// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package object reads the metadata of a Kubernetes object from its value in the store, without knowing its type.
//
// Place on the request's path: none. Scheduled snapshots and keelsonctl use it.
//
// kube-apiserver stores objects in three encodings. Built-in types have a protobuf envelope, "k8s\0" and a
// runtime.Unknown, whose field raw has the object. All types have ObjectMeta as field 1. Custom resources are JSON or,
// since Kubernetes 1.32 with a feature gate, CBOR. An encrypted value begins with "k8s:enc:". Since
// Kubernetes 1.38, a value may be compressed before it is encrypted: see internal/frame.
//
// Allowed imports: decoders of the three encodings. k8s.io packages are not allowed, so that the server can use this
// package.
package object
