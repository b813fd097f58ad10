// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package quota

import pb "go.etcd.io/etcd/api/v3/etcdserverpb"

// LeaseCost is the estimated space of a lease in bytes. The estimates are etcd's.
const LeaseCost = 64

// keyOverheadBytes is the estimated space of a key in addition to the lengths of the key and its value.
const keyOverheadBytes = 256

// PutCost estimates the bytes that a put adds to the store.
func PutCost(r *pb.PutRequest) int { return keyOverheadBytes + len(r.Key) + len(r.Value) }

// TxnCost estimates the bytes that a transaction adds, by its costlier branch. It is 0 if neither branch has a put.
func TxnCost(r *pb.TxnRequest) int { return txnCost(r, PutCost) }

func txnCost(r *pb.TxnRequest, putCost func(*pb.PutRequest) int) int {
	return max(opsCost(r.Success, putCost), opsCost(r.Failure, putCost))
}

func opsCost(ops []*pb.RequestOp, putCost func(*pb.PutRequest) int) int {
	cost := 0
	for _, op := range ops {
		if p := op.GetRequestPut(); p != nil {
			cost += putCost(p)
		}
		if t := op.GetRequestTxn(); t != nil {
			cost += txnCost(t, putCost)
		}
	}
	return cost
}

// putsOf returns the puts of both branches of a transaction, and of those inside it.
func putsOf(r *pb.TxnRequest) (puts []*pb.PutRequest) {
	txnCost(r, func(p *pb.PutRequest) int {
		puts = append(puts, p)
		return 0
	})
	return puts
}
