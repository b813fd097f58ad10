// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package model is a simple, sequential model of an etcd 3.7 store. Its test sends the same random requests to keelson,
// to a real etcd and to the model, and expects three equal responses each time.
//
// The model's state is a list of all writes, in order, and a map of the existing keys. Simple loops compute everything
// else from them. The model has no concurrency, disk, clock or network. Its responses have only the revision in their
// header. Its errors are the gRPC statuses that a client gets.
//
// In these cases etcd differs from its documentation, and the model follows etcd:
//
//   - If a request has a sort target but no order, the limit is applied before the sort: the first keys are selected
//     and then sorted.
//   - keys_only also omits the lease, except in a sort by value.
//   - A negative revision reads the newest state. In a transaction, it fails as compacted after the first compaction.
//   - A DeleteRange with range_end "\0" (all keys from the start key) never conflicts with a put of the same
//     transaction.
//   - HashKV at a compacted revision returns the hash that the compaction has computed, for the newest ten compactions,
//     until the server restarts.
//   - A watch event has no prev_kv if the revision before it is compacted.
//
// One case makes etcd 3.7.3 panic: a transaction that deletes a key with such a DeleteRange and puts the key again. In
// this case keelson is compared with the model only.
//
//   - If the put has ignore_value or ignore_lease, etcd panics at once, and again at every start. The model refuses the
//     transaction, as if the key did not exist. The random requests include such transactions.
//   - Otherwise a compaction at the transaction's revision removes the new value from etcd's backend but not from its
//     index, and the next read fails. The random requests omit such transactions, because etcd would lose data.
//
// Flags or environment variables set the length and the seed of a run. After a mismatch, the test prints the command
// that repeats it:
//
//	go test ./test/model -ops 200000 -seed 1 -timeout 30m
//	KEELSON_MODEL_OPS=200000 KEELSON_MODEL_SEED=1 go test -timeout 30m ./test/...
package model
