// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package codec makes sqlstore/wire usable by grpc-go: it has a message codec and a description of the KV service.
//
// # Place on the request's path
//
// It stands between grpc-go and etcdapi's services. Codec decodes the requests of the KV service, and encodes the
// responses of package wire, by hand. Every other message goes through protobuf, as in grpc's own codec. Codec replaces
// that codec under the same name. It is set for one server with grpc.ForceServerCodecV2 and is not registered, so
// clients in the same process do not use it.
//
// Why not grpc's own codec: it encodes the key-values of a response anew, although the store has them encoded, and the
// log entry of a write would need another encoding of its request. BenchmarkMarshalPage and BenchmarkUnmarshalPut
// compare the two.
//
// # Guarantees
//
//   - The bytes on the wire are those of etcd's generated code, in both directions.
//   - A request of this package owns its bytes, and its fields alias them. The raft entry is built around them
//     (Put.Entry). So the bytes return to their pool only if the server says that the log has done with them
//     (Put.Release).
//   - An entry has the canonical bytes of what was decoded: those of proto.Marshal, without unknown fields. A request
//     in other bytes is encoded anew, because an etcd in the cluster may fail on them or read another request.
//   - Encoding a small response takes one allocation. A larger one is encoded into a pooled buffer, which grpc returns
//     when the response is sent. Long key-values and events of a response over 1 MiB are not copied: grpc sends them
//     from where they are. So encoded key-values and events must never change. The chunks of a RangeStream are an
//     exception. They are always copied, and their key-values may change as soon as grpc has the chunk.
package codec
