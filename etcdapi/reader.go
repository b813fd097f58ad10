// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/wire"
)

// reader reads this member's store, after the log has confirmed that the store is recent enough if the client wants
// that.
type reader struct {
	opts     *Options
	log      Log
	store    *sqlstore.Store
	inFlight *inFlight
	verdict  *verdicts
	duration outcomes // of readRange
}

// linearize returns when the local store has everything that was committed at the time of the call.
func (r *reader) linearize(ctx context.Context) error {
	return r.linearizeUntil(ctx, nil)
}

// linearizeOrLeave is linearize for a read that another member can answer. It times out as soon as this member refuses
// requests.
func (r *reader) linearizeOrLeave(ctx context.Context) error {
	return r.linearizeUntil(ctx, r.verdict.accepting())
}

func (r *reader) linearizeUntil(ctx, sooner context.Context) error {
	patient := &lateTimeout{Context: ctx, timeout: r.opts.requestTimeout(), sooner: sooner}
	defer patient.stop()
	err := r.log.ReadIndex(patient)
	ended := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
	if ended && ctx.Err() == nil {
		return errTimeout
	}
	return err
}

// readRange reads a range as the local store has it now, within the limit on responses that clients have not read yet.
func (r *reader) readRange(ctx context.Context, request *pb.RangeRequest) (*wire.RangeResponse, error) {
	start := r.opts.Clock.Now()
	resp, err := r.rows(ctx, request)
	r.duration.observe(r.opts.Clock.Since(start), err)
	return resp, err
}

func (r *reader) rows(ctx context.Context, request *pb.RangeRequest) (resp *wire.RangeResponse, err error) {
	if len(request.RangeEnd) == 0 || request.CountOnly {
		resp, err = r.store.Range(ctx, request, nil)
		if err != nil || len(resp.KVs) == 0 || len(resp.KVs[0]) <= smallAnswerBytes {
			return resp, err
		}
	}
	answer := r.inFlight.answerTo(ctx)
	if answer != nil {
		answer.isGet = len(request.RangeEnd) == 0
	}
	err = answer.admitted(func(admit sqlstore.Admit) error {
		resp, err = r.store.Range(ctx, request, admit)
		return err
	})
	if err != nil {
		return nil, err
	}
	resp.Sent = answer.sent()
	return resp, nil
}
