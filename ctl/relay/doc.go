// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package relay reaches a member through kube-apiserver, for a user who has only a kubeconfig.
//
//	keelsonctl on the user's machine                      Pods (pods.go) finds the Pods, and has a session with each
//	    |  gRPC without TLS, inside the stream of pods/exec     session.go
//	kube-apiserver -> kubelet -> container runtime
//	    |  standard input and output                            protocol.go
//	"keelsonctl relay" in the member's container          command.go
//	    |  gRPC over TLS, with the Pod's certificate
//	the member
//
// The relay adds no port and no credential. A user who may run a command in the member's container can already read
// the whole store. TLS ends in the Pod, so no key leaves the node.
//
// The relay first checks that its member can serve reads, and then prints a greeting (member.go). The greeting
// describes the member's store, so that the caller can choose among several stores (stores.go) without a round trip.
//
// After the greeting, the streams carry a multiplexer, because a command opens several gRPC connections, and each exec
// costs a process in the member's cgroup and an entry in the audit log. The relay only copies bytes, so its memory does
// not depend on the size of an answer.
//
// The relay ends when its standard input ends, when it has not heard from its caller for a while, or when the member
// needs its memory (memory.go). The caller starts a new relay when it next needs a connection.
package relay
