// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/etcdapi/quota"
	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/wire"
)

// proposeWrite proposes the entry of a put or a transaction, if the limits and the quota let it pass. asTxn returns the
// request as a transaction. It is not called while there is space and no limit.
func (s *kvService) proposeWrite(ctx context.Context, kind wire.Kind, entry proposal, cost int, asTxn func() *pb.TxnRequest) (sqlstore.Outcome, error) {
	if cost > 0 && s.quota.Limited() {
		release, err := s.quota.Hold(ctx, asTxn())
		if limit := (*quota.LimitError)(nil); errors.As(err, &limit) {
			err = status.Error(codes.ResourceExhausted, limit.Error())
		}
		if err != nil {
			return sqlstore.Outcome{}, err
		}
		defer release()
	}
	refusal := s.quota.Check(ctx, cost)
	if refusal == nil {
		outcome, err := s.proposer.propose(ctx, kind, entry)
		if err == nil {
			s.release(entry)
		}
		if !errors.Is(err, sqlstore.ErrQuotaExceeded) {
			return outcome, err
		}
		refusal = err
	}
	r := asTxn()
	passes := s.quota.Passes(r)
	if !passes && errors.Is(refusal, sqlstore.ErrQuotaExceeded) {
		var err error
		if passes, err = s.quota.Admits(ctx, r); err != nil {
			return sqlstore.Outcome{}, err
		}
	}
	if !passes {
		return sqlstore.Outcome{}, refusal
	}
	return s.bypass.propose(ctx, kind, entry)
}

// release lets a later request have the bytes of an applied one. After an error the log may still hold them. The
// interface Log does not promise that it has done with them even now, but raftlog does.
func (s *kvService) release(applied proposal) {
	if _, done := s.proposer.log.(*raftlog.Log); !done {
		return
	}
	if r, ok := applied.(interface{ Release() }); ok {
		r.Release()
	}
}

// proposeGrant proposes the grant of a lease. refusal is what the quota's Check has said.
func (s *leaseService) proposeGrant(ctx context.Context, r *pb.LeaseGrantRequest, refusal error) (sqlstore.Outcome, error) {
	if refusal == nil {
		outcome, err := s.proposer.proposeMessage(ctx, wire.KindLeaseGrant, r)
		if !errors.Is(err, sqlstore.ErrQuotaExceeded) || !s.quota.AdmitsLease(r) {
			return outcome, err
		}
	}
	raw, err := proto.Marshal(r)
	if err != nil {
		return sqlstore.Outcome{}, err
	}
	return s.bypass.propose(ctx, wire.KindLeaseGrant, encoded{wire.KindLeaseGrant, raw})
}

// readStored is quota.Options.Read.
func (a *assembly) readStored(ctx context.Context, r *pb.TxnRequest, revision int64) (quota.Stored, error) {
	// A client without permission must learn nothing about the object, and use up nothing that its deletion needs.
	if err := a.Authority.RequireTxn(ctx, r); err != nil {
		return quota.Stored{}, err
	}
	if a.Store.Revision() < revision { // the client has read from a member that is ahead
		if err := a.reader.linearize(ctx); err != nil {
			return quota.Stored{}, err
		}
	}
	resp, err := a.Store.Range(ctx, &pb.RangeRequest{Key: r.Compare[0].Key}, nil)
	if err != nil {
		return quota.Stored{}, err
	}
	stored := quota.Stored{Revision: resp.Header.Revision, CompactRevision: a.Store.CompactRevision()}
	if len(resp.KVs) > 0 {
		kv, _ := wire.ParseKeyValue(resp.KVs[0]) // the store has encoded it
		stored.Value = kv.Value
		stored.ModRevision = kv.ModRevision
	}
	return stored, nil
}
