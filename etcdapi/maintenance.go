// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"keelson.io/keelson/etcdapi/quota"
	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/wire"
)

// maintenanceService is etcd's Maintenance service.
type maintenanceService struct {
	opts     *Options
	log      Log
	store    *sqlstore.Store
	self     identity
	reader   *reader
	proposer *proposer
	versions versions
	disk     disk
	verdict  *verdicts
	quota    *quota.Quota
	stop     context.Context // ends when the server stops
	// snapshots holds a token for each snapshot that is being made or sent.
	snapshots chan struct{}
	pb.UnsafeMaintenanceServer
}

// Status describes this member. It works without a leader. The version is that of the etcd release that keelson is
// compatible with. The sizes count whole values, because clients compare them with the quota.
func (s *maintenanceService) Status(context.Context, *pb.StatusRequest) (*pb.StatusResponse, error) {
	log, stats := s.log.Status(), s.store.Stats()
	size, inUse := stats.Sizes()
	resp := &pb.StatusResponse{
		Header:           s.self.pbHeader(s.store.Revision()),
		Version:          version.Version,
		Leader:           log.Leader,
		RaftIndex:        log.CommitIndex,
		RaftAppliedIndex: log.AppliedIndex,
		RaftTerm:         log.Term,
		DbSize:           size,
		DbSizeInUse:      inUse,
		DbSizeQuota:      s.opts.QuotaBackendBytes,
		IsLearner:        log.Learner,
	}
	if storage := s.versions.GetStorageVersion(); storage != nil {
		resp.StorageVersion = storage.String()
	}
	downgrade := s.store.Downgrade()
	resp.DowngradeInfo = &pb.DowngradeInfo{Enabled: downgrade.Enabled, TargetVersion: downgrade.TargetVersion}
	if log.Leader == 0 {
		resp.Errors = append(resp.Errors, "etcdserver: no leader")
	} else if v := s.verdict.get(); v.Unready {
		resp.Errors = append(resp.Errors, v.Cause.Message())
	}
	if err := s.disk.fault(); err != nil {
		resp.Errors = append(resp.Errors, err.Error())
	}
	for _, a := range s.store.Alarms(pb.AlarmType_NONE) {
		resp.Errors = append(resp.Errors, a.String())
	}
	return resp, nil
}

// Alarm lists, raises or disarms alarms.
func (s *maintenanceService) Alarm(ctx context.Context, r *pb.AlarmRequest) (*pb.AlarmResponse, error) {
	if r.Action == pb.AlarmRequest_GET {
		leaderless := s.log.Leader() == 0
		if err := s.reader.linearize(ctx); errors.Is(err, errTimeout) && leaderless && s.log.Leader() == 0 {
			return nil, context.DeadlineExceeded // etcd proposes this request, and its proposal times out
		} else if err != nil {
			return nil, grpcError(err)
		}
		return &pb.AlarmResponse{
			Header: s.self.pbHeader(s.store.Revision()), Alarms: s.store.Alarms(r.Alarm),
		}, nil
	}
	if _, known := pb.AlarmRequest_AlarmAction_name[int32(r.Action)]; !known {
		return nil, status.Errorf(codes.InvalidArgument, "etcdserver: unknown alarm action %d", r.Action)
	}
	// An etcd 3.5 panics when it applies such an entry, and again at every start. One that is raised can be disarmed.
	if _, known := pb.AlarmType_name[int32(r.Alarm)]; !known && r.Action == pb.AlarmRequest_ACTIVATE {
		return nil, status.Errorf(codes.InvalidArgument, "keelson: unknown alarm type %d; the types are NOSPACE and CORRUPT", r.Alarm)
	}
	outcome, err := s.proposer.proposeMessage(ctx, wire.KindAlarm, r)
	if err != nil {
		return nil, grpcError(err)
	}
	s.quota.Refresh()
	resp := outcome.Response.(*pb.AlarmResponse)
	resp.Header = s.self.pbHeader(outcome.Revision)
	return resp, nil
}

// Defragment starts to return the space of deleted rows to the file system. That runs in the background and blocks no
// request.
func (s *maintenanceService) Defragment(context.Context, *pb.DefragmentRequest) (*pb.DefragmentResponse, error) {
	s.store.Defragment()
	return &pb.DefragmentResponse{}, nil
}

// Hash returns a hash of everything that this member stores. It can't be compared with an etcd member's, because the
// database file differs.
func (s *maintenanceService) Hash(ctx context.Context, _ *pb.HashRequest) (*pb.HashResponse, error) {
	hash, revision, err := s.store.Hash(ctx)
	if err != nil {
		return nil, grpcError(err)
	}
	return &pb.HashResponse{Header: s.self.pbHeader(revision), Hash: hash}, nil
}

// HashKV returns a hash of the history up to a revision. It is equal on all members.
func (s *maintenanceService) HashKV(ctx context.Context, r *pb.HashKVRequest) (*pb.HashKVResponse, error) {
	h, err := s.store.HashKV(ctx, r.Revision)
	if err != nil {
		return nil, grpcError(err)
	}
	return &pb.HashKVResponse{
		Header:          s.self.pbHeader(h.Current),
		Hash:            h.Hash,
		CompactRevision: h.CompactRevision,
		HashRevision:    h.HashRevision,
	}, nil
}

// MoveLeader transfers leadership to another voter and returns when that member leads. Errors: ErrGRPCNotLeader if this
// member does not lead, ErrGRPCBadLeaderTransferee.
func (s *maintenanceService) MoveLeader(ctx context.Context, r *pb.MoveLeaderRequest) (*pb.MoveLeaderResponse, error) {
	if s.log.Leader() != s.self.memberID {
		return nil, rpctypes.ErrGRPCNotLeader
	}
	target, known := s.store.Member(r.TargetID)
	if !known || target.IsLearner {
		return nil, rpctypes.ErrGRPCBadLeaderTransferee
	}
	if r.TargetID == s.self.memberID {
		return &pb.MoveLeaderResponse{}, nil
	}
	fields := []zap.Field{
		zap.Stringer("current-leader-member-id", types.ID(s.self.memberID)), zap.Stringer("transferee-member-id", types.ID(r.TargetID)),
	}
	s.opts.Logger.Info("leadership transfer starting", fields...)
	start := s.opts.Clock.Now()
	if err := s.transfer(ctx, r.TargetID); err != nil {
		return nil, grpcError(err)
	}
	s.opts.Logger.Info("leadership transfer finished", append(fields, zap.Duration("took", s.opts.Clock.Since(start)))...)
	return &pb.MoveLeaderResponse{}, nil
}

// transfer transfers leadership and returns when the other voter leads. Writes wait during the attempt, so it ends
// after the request timeout. The client may wait longer for the new leader.
func (s *maintenanceService) transfer(ctx context.Context, to uint64) error {
	bounded, cancel := s.opts.bounded(ctx)
	defer cancel()
	err := s.log.TransferLeadership(bounded, to)
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return s.awaitLeader(ctx, to)
	case errors.Is(err, raftlog.ErrNoLeader) && s.log.Leader() == to:
		return nil // it became the leader before the request reached it
	}
	return err
}

// awaitLeader returns when the member with an id leads. Errors: errTimeoutLeaderTransfer if ctx ends before,
// ErrGRPCStopped.
func (s *maintenanceService) awaitLeader(ctx context.Context, id uint64) error {
	for {
		changed := s.log.LeaderChanged()
		if s.log.Leader() == id {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return errTimeoutLeaderTransfer
		case <-s.stop.Done():
			return rpctypes.ErrGRPCStopped
		}
	}
}
