// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"bytes"
	"context"
	"math"

	"go.etcd.io/etcd/server/v3/auth"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"keelson.io/keelson/etcdapi/authority"
	"keelson.io/keelson/etcdapi/codec"
	"keelson.io/keelson/etcdapi/objectspb"
	"keelson.io/keelson/registry/object"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/past"
)

// objectsService is keelson's own service, for keelsonctl.
type objectsService struct {
	store      *sqlstore.Store
	auth       *authority.Authority
	inFlight   *inFlight
	hasBackups bool
	objectspb.UnsafeObjectsServer
}

// maxUsages bounds the entries of one response to Usage.
const maxUsages = 5000

// Usage returns the space that the keys of a range take, as this member has it now.
func (s *objectsService) Usage(ctx context.Context, r *objectspb.UsageRequest) (*objectspb.UsageResponse, error) {
	var page sqlstore.UsagePage
	err := s.auth.Read(ctx, s.auth.MayRead(r.Key, r.RangeEnd), func() (err error) {
		page, err = s.store.Usage(ctx, r.Key, r.RangeEnd, maxUsages)
		return err
	})
	if err != nil {
		return nil, grpcError(err)
	}
	resp := &objectspb.UsageResponse{Revision: page.Revision, NextKey: []byte(page.NextKey)}
	for _, u := range page.Usages {
		resp.Usages = append(resp.Usages, &objectspb.Usage{
			Group: u.Group, Resource: u.Resource, Namespace: u.Namespace,
			Objects: u.Objects, Bytes: u.Bytes, HistoryBytes: u.HistoryBytes, Watchers: u.Watchers,
		})
	}
	return resp, nil
}

// rangesOf returns the ranges of a request.
func rangesOf(r *objectspb.VersionsRequest) (ranges []past.Range, _ error) {
	if len(r.Ranges) == 0 {
		return nil, status.Error(codes.InvalidArgument, "keelson: the request has no ranges. Use keelsonctl 0.7.0 or later")
	}
	for _, one := range r.Ranges {
		ranges = append(ranges, past.Range{Key: one.Key, End: one.RangeEnd})
	}
	if !past.Ordered(ranges) {
		return nil, status.Error(codes.InvalidArgument, "keelson: the ranges overlap, are empty or are out of order. Sort them by their keys")
	}
	if len(ranges) > 1 && (r.Limit > 0 || len(r.FromKey) > 0) {
		return nil, status.Error(codes.InvalidArgument, "keelson: a page can't have several ranges. Ask for one range at a time")
	}
	return ranges, nil
}

// Versions sends the versions that the keys of some ranges had in a period.
func (s *objectsService) Versions(r *objectspb.VersionsRequest, stream grpc.ServerStreamingServer[objectspb.VersionsResponse]) error {
	ctx := stream.Context()
	ranges, err := rangesOf(r)
	if err != nil {
		return err
	}
	var floor int64 // the oldest revision that the user may read
	check := func(info *auth.AuthInfo) error {
		for _, one := range ranges {
			if err := s.auth.MayRead(one.Key, one.End)(info); err != nil {
				return err
			}
			if s.auth.Enabled() {
				floor = max(floor, s.store.ReadableFrom(info.Username, one.Key, one.End))
			}
		}
		return nil
	}
	return grpcError(s.auth.ReadInParts(ctx, check, func(unchanged func() error) error {
		period, err := s.period(ctx, r, ranges, floor)
		if err != nil {
			return err
		}
		// A client that runs for long may know a revision from before this member's restart.
		if r.Limit > 0 && period.Until > s.store.Revision() {
			return sqlstore.ErrFutureRevision
		}
		q := past.QueryOf(ranges)
		q.From = r.FromKey
		q.Since = period.Since
		q.Until = period.Until
		q.Oldest = period.Oldest
		q.Changed = r.Changed
		q.Withheld = r.Withheld
		q.NoValues = r.Detail == objectspb.Detail_DETAIL_NONE && !r.OnlyPending
		q.OnlyDeletions = r.OnlyDeletions
		q.OnlyLast = r.OnlyPending
		if period.Since >= floor { // the next key is the name of an object
			admit, release := s.admitInTurn(ctx)
			period.NextKey, err = s.store.CutPage(ctx, &q, int(r.Limit), admit)
			release()
			if err != nil {
				return err
			}
		}
		response, part := &objectspb.VersionsResponse{Period: period}, s.inFlight.answerTo(ctx)
		defer func() { part.release() }()
		send := func() error {
			if err := unchanged(); err != nil {
				return err
			}
			if err := stream.SendMsg(&codec.Held{Message: response, Sent: part.sent()}); err != nil {
				return err
			}
			response, part = &objectspb.VersionsResponse{}, s.inFlight.answerTo(ctx)
			return nil
		}
		// admit sends the versions so far before the store reads more. A call thus holds only memory that is counted.
		admit := func(bytes int64) error {
			if err := send(); err != nil {
				return err
			}
			return part.await(2 * bytes) // the versions, and the encoded response
		}
		readable := past.Query{Since: floor, Until: math.MaxInt64}
		err = s.store.Versions(ctx, q, admit, func(v past.Version) error {
			isWanted := !r.OnlyPending || v.Tombstone || object.MayBePending(v.Value)
			if isWanted && readable.Selects(&v) {
				response.Versions = append(response.Versions, versionOf(&v, r))
			}
			return nil
		})
		if err != nil {
			return err
		}
		return send()
	}))
}

// period returns the revisions of the period that a request names, for a user who may read from floor on.
func (s *objectsService) period(ctx context.Context, r *objectspb.VersionsRequest, ranges []past.Range, floor int64) (*objectspb.Period, error) {
	admit, release := s.admitInTurn(ctx)
	whole, err := s.store.Period(ctx, ranges, momentOf(r.Since), momentOf(r.Until), admit)
	release()
	if err != nil {
		return nil, err
	}
	p := objectspb.PeriodOf(&whole)
	p.HasBackups = &s.hasBackups
	p.Ranges = int64(len(ranges))
	p.MaskId = objectspb.MaskID
	if floor > max(whole.Named, 0) {
		p.Named, p.Restricted = &floor, true
	}
	if floor > max(p.Oldest, 0) {
		p.Oldest, p.Restricted = floor, true
		p.OldestTime, err = s.store.TimeOf(ctx, floor)
	}
	switch {
	case floor >= p.Oldest: // the user could not read the lost versions anyway
		p.Crowded, p.OthersOldest, p.OthersOldestTime = "", 0, 0
	case p.Crowded != "" && floor > p.OthersOldest:
		p.OthersOldest = floor
		p.OthersOldestTime, err = s.store.TimeOf(ctx, floor)
	}
	return p, err
}

func momentOf(m *objectspb.Moment) sqlstore.Moment {
	_, isTime := m.GetAt().(*objectspb.Moment_Time)
	return sqlstore.Moment{Revision: m.GetRevision(), Time: m.GetTime(), IsTime: isTime}
}

// admitInTurn counts the memory of reads of which nothing is left when the next one begins.
func (s *objectsService) admitInTurn(ctx context.Context) (admit sqlstore.Admit, release func()) {
	part := s.inFlight.answerTo(ctx)
	admit = func(bytes int64) error {
		part.release()
		part = s.inFlight.answerTo(ctx)
		return part.await(bytes)
	}
	return admit, func() { part.release() }
}

// versionOf returns as much of a version as a request asks for.
func versionOf(v *past.Version, r *objectspb.VersionsRequest) *objectspb.Version {
	sent := &objectspb.Version{
		Key: v.Key, Revision: v.Revision, NextRevision: v.End, CreateRevision: v.CreateRevision, Version: v.Row.Version, Lease: v.Lease,
		Deleted: v.Tombstone, Time: max(v.Time, -v.Time), Approximate: v.Time < 0, Withheld: v.Withheld,
		Value: r.Reduced(v.Key, v.Value),
	}
	if len(sent.Value) > 0 && !bytes.Equal(sent.Value, v.Value) {
		sent.Size = int64(len(v.Value))
	}
	return sent
}
