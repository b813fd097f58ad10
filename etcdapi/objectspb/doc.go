// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package objectspb is keelson's own gRPC API beside etcd's: questions about Kubernetes' objects.
//
// Place on the request's path: etcdapi serves the messages, and keelsonctl is a client.
//
// The .proto files are the source; "make proto" generates the Go files. The version is in the name of the proto
// package. Within a version, fields and calls are only added.
package objectspb
