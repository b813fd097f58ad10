// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"cmp"
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/auth"
	"go.opentelemetry.io/otel/attribute"
	"google.golang.org/grpc"

	"keelson.io/keelson/etcdapi/authority"
	"keelson.io/keelson/etcdapi/codec"
	"keelson.io/keelson/etcdapi/quota"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/wire"
)

// kvService is etcd's KV service.
type kvService struct {
	opts     *Options
	store    *sqlstore.Store
	self     identity
	auth     *authority.Authority
	metrics  *serverMetrics
	spans    spans
	reader   *reader
	proposer *proposer
	quota    *quota.Quota
	bypass   *bypass
	inFlight *inFlight
	stop     context.Context // ends when the server stops
}

var _ codec.KVServer = (*kvService)(nil)

// Range reads a key or a range of keys.
func (s *kvService) Range(ctx context.Context, r *codec.Range) (*wire.RangeResponse, error) {
	if err := checkRange(&r.Msg); err != nil {
		return nil, err
	}
	ctx, end := s.spans.begin(ctx, "range", func() []attribute.KeyValue {
		return append(rangeAttributes(&r.Msg), attribute.Bool("keys_only", r.Msg.KeysOnly))
	})
	defer end()
	start := s.opts.Clock.Now()
	resp, err := s.permittedRange(ctx, &r.Msg)
	took := s.opts.Clock.Since(start)
	s.metrics.rangeRequest.observe(took, err)
	if took > s.opts.WarningApplyDuration {
		s.warnSlowRange(took, &r.Msg, resp, err)
	}
	if err != nil {
		return nil, grpcError(err)
	}
	resp.Header = s.self.header(resp.Header.Revision)
	return resp, nil
}

// permittedRange reads a range for a client.
func (s *kvService) permittedRange(ctx context.Context, r *pb.RangeRequest) (resp *wire.RangeResponse, err error) {
	// Permissions are checked after this, when users and roles are as recent as the rows.
	if !r.Serializable {
		if err := s.reader.linearizeOrLeave(ctx); err != nil {
			return nil, err
		}
	}
	if s.auth.Disabled() {
		resp, err = s.reader.readRange(ctx, r)
		if s.auth.Disabled() {
			return resp, err
		}
		drop(resp)
	}
	err = s.auth.Read(ctx, s.auth.MayRead(r.Key, r.RangeEnd), func() (err error) {
		resp, err = s.reader.readRange(ctx, r)
		return err
	})
	if err != nil {
		drop(resp)
	}
	return resp, err
}

// drop releases a response that is not sent, because users changed while it was read.
func drop(resp *wire.RangeResponse) {
	if resp != nil && resp.Sent != nil {
		resp.Sent()
	}
}

// streamChunkBytes is about the size of a chunk of RangeStream.
const streamChunkBytes = 1 << 20

// RangeStream sends a range in chunks of about streamChunkBytes. Only the last chunk has a header, the count of the
// whole range and the field More.
func (s *kvService) RangeStream(r *codec.Range, stream grpc.ServerStream) error {
	if err := checkRangeStream(&r.Msg); err != nil {
		return err
	}
	ctx, end := s.spans.begin(stream.Context(), "range_streaming", func() []attribute.KeyValue { return rangeAttributes(&r.Msg) })
	defer end()
	if !r.Msg.Serializable {
		if err := s.reader.linearizeOrLeave(ctx); err != nil {
			return grpcError(err)
		}
	}
	part := s.inFlight.answerTo(ctx)
	defer func() { part.release() }()
	admit := func(bytes int64) error { return part.await(bytes) }
	send := func(chunk *wire.RangeResponse, unchanged func() error) error {
		if err := unchanged(); err != nil {
			return err
		}
		message := &wire.RangeStreamResponse{Range: *chunk}
		message.Range.Sent = part.sent()
		// The store sets a revision only in the last chunk.
		if chunk.Header.Revision != 0 {
			message.HasHeader = true
			message.Range.Header = s.self.header(chunk.Header.Revision)
		}
		if err := stream.SendMsg(message); err != nil {
			return err
		}
		part = s.inFlight.answerTo(ctx)
		return nil
	}
	return grpcError(s.auth.ReadInParts(ctx, s.auth.MayRead(r.Msg.Key, r.Msg.RangeEnd), func(unchanged func() error) error {
		return s.store.RangeStream(ctx, &r.Msg, min(s.opts.MaxRequestBytes, streamChunkBytes), admit, func(chunk *wire.RangeResponse) error {
			return send(chunk, unchanged)
		})
	}))
}

// Put writes one key.
func (s *kvService) Put(ctx context.Context, r *codec.Put) (*wire.PutResponse, error) {
	if err := checkPut(&r.Msg); err != nil {
		return nil, err
	}
	ctx, end := s.spans.begin(ctx, "put", func() []attribute.KeyValue {
		return []attribute.KeyValue{attribute.String("key", string(r.Msg.Key))}
	})
	defer end()
	outcome, err := s.proposeWrite(ctx, wire.KindPut, r, quota.PutCost(&r.Msg), func() *pb.TxnRequest {
		return &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: &r.Msg}}}}
	})
	if err != nil {
		return nil, grpcError(err)
	}
	resp := outcome.Response.(*wire.PutResponse)
	resp.Header = s.self.header(resp.Header.Revision)
	return resp, nil
}

// DeleteRange removes a key or a range of keys.
func (s *kvService) DeleteRange(ctx context.Context, r *codec.DeleteRange) (*wire.DeleteRangeResponse, error) {
	if err := checkDeleteRange(&r.Msg); err != nil {
		return nil, err
	}
	ctx, end := s.spans.begin(ctx, "delete_range", func() []attribute.KeyValue { return deleteAttributes(&r.Msg) })
	defer end()
	var answer *answer
	if r.Msg.PrevKv && len(r.Msg.RangeEnd) > 0 {
		op := &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &r.Msg}}
		var err error
		if answer, err = s.inFlight.reserve(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{op}}); err != nil {
			return nil, grpcError(err)
		}
	}
	outcome, err := s.proposer.propose(ctx, wire.KindDeleteRange, r)
	if err != nil {
		answer.release()
		return nil, grpcError(err)
	}
	resp := outcome.Response.(*wire.DeleteRangeResponse)
	resp.Header, resp.Sent = s.self.header(resp.Header.Revision), answer.sent()
	return resp, nil
}

// maxComparisons bounds the comparisons of ranges in a transaction (see Store.ComparesMore). Every member runs them
// when it applies the transaction, and applies nothing else meanwhile. That takes seconds at this bound.
const maxComparisons = 100_000_000

// Txn compares and then reads or writes, all at one revision. A transaction that only reads does not go through the
// log.
func (s *kvService) Txn(ctx context.Context, r *codec.Txn) (*wire.TxnResponse, error) {
	if r.TooManyParts {
		return nil, rpctypes.ErrGRPCTooManyOps
	}
	if err := checkTxn(&r.Msg, s.opts.MaxTxnOps); err != nil {
		return nil, err
	}
	if err := checkDuplicates(&r.Msg); err != nil {
		return nil, err
	}
	if s.store.ComparesMore(&r.Msg, maxComparisons) {
		// A client without permission must not learn how many keys there are.
		return nil, cmp.Or(grpcError(s.auth.RequireTxn(ctx, &r.Msg)), rpctypes.ErrGRPCTooManyOps)
	}
	ctx, end := s.spans.begin(ctx, "txn", func() []attribute.KeyValue { return txnAttributes(&r.Msg) })
	defer end()
	if readOnly(&r.Msg) {
		return s.readTxn(ctx, &r.Msg)
	}
	answer, err := s.inFlight.reserve(ctx, &r.Msg)
	if err != nil {
		return nil, grpcError(err)
	}
	resp, err := s.writeTxn(ctx, r)
	if err != nil {
		answer.release()
		return nil, grpcError(err)
	}
	resp.Header, resp.Sent = s.self.header(resp.Header.Revision), answer.sent()
	return resp, nil
}

// writeTxn puts a transaction into the log, in a form that every etcd applies as keelson does.
func (s *kvService) writeTxn(ctx context.Context, r *codec.Txn) (resp *wire.TxnResponse, err error) {
	entry, enclosed := proposal(r), mustEnclose(&r.Msg)
	if enclosed {
		if entry, err = enclose(&r.Msg); err != nil {
			return nil, err
		}
	}
	outcome, err := s.proposeWrite(ctx, wire.KindTxn, entry, quota.TxnCost(&r.Msg), func() *pb.TxnRequest { return &r.Msg })
	if err != nil {
		return nil, err
	}
	outer := outcome.Response.(*wire.TxnResponse)
	if !enclosed {
		return outer, nil
	}
	resp = outer.Responses[0].Txn
	resp.Header = outer.Header
	return resp, nil
}

func (s *kvService) readTxn(ctx context.Context, r *pb.TxnRequest) (*wire.TxnResponse, error) {
	start := s.opts.Clock.Now()
	var answer *answer
	resp, err := func() (*wire.TxnResponse, error) {
		if !serializable(r) {
			if err := s.reader.linearizeOrLeave(ctx); err != nil {
				return nil, err
			}
		}
		var resp *wire.TxnResponse
		err := s.auth.Read(ctx, func(info *auth.AuthInfo) error { return s.auth.PermitTxn(info, r) }, func() (err error) {
			if answer, err = s.inFlight.reserve(ctx, r); err == nil {
				resp, err = s.store.ReadTxn(ctx, r)
			}
			return err
		})
		return resp, err
	}()
	took := s.opts.Clock.Since(start)
	s.metrics.readTxnRequest.observe(took, err)
	if took > s.opts.WarningApplyDuration {
		s.warnSlowReadTxn(took, r, resp, err)
	}
	if err != nil {
		answer.release()
		return nil, grpcError(err)
	}
	resp.Header, resp.Sent = s.self.header(resp.Header.Revision), answer.sent()
	return resp, nil
}

// Compact makes old revisions unreadable. If the request is physical, the response comes when their rows are deleted
// from the database.
func (s *kvService) Compact(ctx context.Context, r *pb.CompactionRequest) (*pb.CompactionResponse, error) {
	ctx, end := s.spans.begin(ctx, "compact", func() []attribute.KeyValue {
		return []attribute.KeyValue{attribute.Bool("is_physical", r.Physical), attribute.Int64("rev", r.Revision)}
	})
	defer end()
	outcome, err := s.proposer.proposeMessage(ctx, wire.KindCompaction, r)
	if err != nil {
		return nil, grpcError(err)
	}
	if r.Physical {
		select {
		case <-outcome.Response.(*sqlstore.CompactionResult).Done:
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-s.stop.Done():
			return nil, grpcError(sqlstore.ErrClosed)
		}
	}
	return &pb.CompactionResponse{Header: s.self.pbHeader(s.store.Revision())}, nil
}
