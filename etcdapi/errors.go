// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"errors"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/auth"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	serverversion "go.etcd.io/etcd/server/v3/etcdserver/version"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"keelson.io/keelson/etcdapi/lessor"
	"keelson.io/keelson/etcdapi/quota"
	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/replica"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/past"
	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/sqlstore/watch"
)

// Errors of this package. The table below maps them to etcd's errors.
var (
	errTimeout               = errors.New("etcdapi: request timed out")
	errTimeoutLeaderFailed   = errors.New("etcdapi: request timed out, the leader was lost")
	errTimeoutConnectionLost = errors.New("etcdapi: request timed out, the connection to other members was lost")
	errTimeoutApplied        = errors.New("etcdapi: timed out waiting for the applied index")
	errTimeoutLeaderTransfer = errors.New("etcdapi: request timed out, leader transfer took too long")
	errCanceled              = errors.New("etcdapi: request cancelled")
	errRequestTooLarge       = errors.New("etcdapi: request is too large")
	errNotLeader             = errors.New("etcdapi: not leader")
	errSnapshotStalled       = errors.New("etcdapi: a snapshot's receiver has stopped reading")
)

// grpcErrors maps the errors of all layers to the codes and texts that etcd's clients know. Nothing else does that.
var grpcErrors = []struct{ err, grpc error }{
	{sqlstore.ErrCompacted, rpctypes.ErrGRPCCompacted},
	{sqlstore.ErrFutureRevision, rpctypes.ErrGRPCFutureRev},
	{sqlstore.ErrKeyNotFound, rpctypes.ErrGRPCKeyNotFound},
	{sqlstore.ErrLeaseNotFound, rpctypes.ErrGRPCLeaseNotFound},
	{sqlstore.ErrLeaseExists, rpctypes.ErrGRPCLeaseExist},
	{sqlstore.ErrLeaseTTLTooLarge, rpctypes.ErrGRPCLeaseTTLTooLarge},
	{sqlstore.ErrQuotaExceeded, rpctypes.ErrGRPCNoSpace},
	{sqlstore.ErrCorrupt, rpctypes.ErrGRPCCorrupt},
	{sqlstore.ErrClosed, rpctypes.ErrGRPCStopped},
	{watch.ErrClosed, rpctypes.ErrGRPCStopped},
	{sqlstore.ErrUnsupported, status.Error(codes.Unimplemented, "etcdserver: request is not supported")},

	{boltfile.ErrDiskFull, status.Error(codes.ResourceExhausted, "keelson: not enough disk space "+
		"on the member's machine to make the snapshot")},
	{sqldb.ErrBehind, status.Error(codes.ResourceExhausted, "keelson: the store lacks the newest writes: its disk is full or failing")},
	{sqldb.ErrDiskShort, status.Error(codes.ResourceExhausted, "keelson: the snapshot was ended, because the disk of the member's machine is almost full")},
	{past.ErrDeleted, status.Error(codes.Aborted, "keelson: old versions were deleted while they were read: try again")},
	{sqldb.ErrCopyTooSlow, status.Error(codes.ResourceExhausted, "keelson: the snapshot was read too slowly while clients wrote much")},

	{raftlog.ErrStopped, rpctypes.ErrGRPCStopped},
	{raftlog.ErrTooManyRequests, rpctypes.ErrGRPCRequestTooManyRequests}, // etcd forgets the code on this one
	{raftlog.ErrCannotSave, status.Error(codes.ResourceExhausted, "keelson: the log cannot be saved: its disk is full or failing")},
	{raftlog.ErrNoLeader, rpctypes.ErrGRPCNoLeader},
	{raftlog.ErrNotLeader, rpctypes.ErrGRPCNotLeader},
	{raftlog.ErrLeaderChanged, rpctypes.ErrGRPCLeaderChanged},
	{raftlog.ErrResultUnknown, rpctypes.ErrGRPCTimeoutDueToLeaderFail},

	{lessor.ErrNotFound, rpctypes.ErrGRPCLeaseNotFound},
	{lessor.ErrNotPrimary, rpctypes.ErrGRPCLeaderChanged},

	{errTimeout, rpctypes.ErrGRPCTimeout},
	{errTimeoutLeaderFailed, rpctypes.ErrGRPCTimeoutDueToLeaderFail},
	{errTimeoutConnectionLost, rpctypes.ErrGRPCTimeoutDueToConnectionLost},
	{errTimeoutApplied, rpctypes.ErrGRPCTimeoutWaitAppliedIndex},
	// etcd has no code for this error.
	{errTimeoutLeaderTransfer, status.Error(codes.Unknown, "etcdserver: request timed out, leader transfer took too long")},
	{errCanceled, rpctypes.ErrGRPCCanceled},
	{errRequestTooLarge, rpctypes.ErrGRPCRequestTooLarge},
	{errNotLeader, rpctypes.ErrGRPCNotLeader},
	{quota.ErrDiskReserve, status.Error(codes.ResourceExhausted, "keelson: free disk space is below the reserve (--disk-reserve-bytes)")},
	{errSnapshotStalled, status.Error(codes.DeadlineExceeded, "keelson: the snapshot's receiver has stopped reading")},

	{auth.ErrRootUserNotExist, rpctypes.ErrGRPCRootUserNotExist},
	{auth.ErrRootRoleNotExist, rpctypes.ErrGRPCRootRoleNotExist},
	{auth.ErrUserAlreadyExist, rpctypes.ErrGRPCUserAlreadyExist},
	{auth.ErrUserEmpty, rpctypes.ErrGRPCUserEmpty},
	{auth.ErrUserNotFound, rpctypes.ErrGRPCUserNotFound},
	{auth.ErrRoleAlreadyExist, rpctypes.ErrGRPCRoleAlreadyExist},
	{auth.ErrRoleNotFound, rpctypes.ErrGRPCRoleNotFound},
	{auth.ErrRoleEmpty, rpctypes.ErrGRPCRoleEmpty},
	{auth.ErrAuthFailed, rpctypes.ErrGRPCAuthFailed},
	{auth.ErrPermissionNotGiven, rpctypes.ErrGRPCPermissionNotGiven},
	{auth.ErrPermissionDenied, rpctypes.ErrGRPCPermissionDenied},
	{auth.ErrRoleNotGranted, rpctypes.ErrGRPCRoleNotGranted},
	{auth.ErrPermissionNotGranted, rpctypes.ErrGRPCPermissionNotGranted},
	{auth.ErrAuthNotEnabled, rpctypes.ErrGRPCAuthNotEnabled},
	{auth.ErrInvalidAuthToken, rpctypes.ErrGRPCInvalidAuthToken},
	{auth.ErrInvalidAuthMgmt, rpctypes.ErrGRPCInvalidAuthMgmt},
	{auth.ErrAuthOldRevision, rpctypes.ErrGRPCAuthOldRevision},

	{membership.ErrIDRemoved, rpctypes.ErrGRPCMemberNotFound},
	{membership.ErrIDNotFound, rpctypes.ErrGRPCMemberNotFound},
	{membership.ErrIDExists, rpctypes.ErrGRPCMemberExist},
	{membership.ErrPeerURLexists, rpctypes.ErrGRPCPeerURLExist},
	{membership.ErrMemberNotLearner, rpctypes.ErrGRPCMemberNotLearner},
	// etcd does not translate this error.
	{replica.ErrNotEnoughStarted, status.Error(codes.Unknown, rpctypes.ErrMemberNotEnoughStarted.Error())},
	{membership.ErrTooManyLearners, rpctypes.ErrGRPCTooManyLearners},

	{serverversion.ErrInvalidDowngradeTargetVersion, rpctypes.ErrGRPCInvalidDowngradeTargetVersion},
	{serverversion.ErrDowngradeInProcess, rpctypes.ErrGRPCDowngradeInProcess},
}

// grpcError maps an error to the one for the client. An error that is not in the table gets the code Unknown and keeps
// its text. nil, gRPC statuses and errors of contexts are returned as they are, because gRPC knows their codes.
func grpcError(err error) error {
	// An applied write may fail with this and a context's error together. The code of that would have it repeated.
	if errors.Is(err, sqldb.ErrCorrupt) {
		return status.Error(codes.DataLoss, "keelson: the store of this member is corrupt: "+err.Error())
	}
	if err == nil || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	for _, row := range grpcErrors {
		if errors.Is(err, row.err) {
			return row.grpc
		}
	}
	if _, ok := status.FromError(err); ok {
		return err
	}
	var etcd rpctypes.EtcdError
	if errors.As(err, &etcd) {
		return status.Error(etcd.Code(), etcd.Error())
	}
	return status.Error(codes.Unknown, err.Error())
}

// plainError returns an error with the text that clients know for err, without gRPC's prefix.
func plainError(err error) error {
	if err == nil {
		return nil
	}
	return errors.New(status.Convert(grpcError(err)).Message())
}

// watchCancelReasons are etcd's texts for refused watches.
var watchCancelReasons = []struct {
	err    error
	reason string
}{
	{sqlstore.ErrCompacted, rpctypes.ErrCompacted.Error()},
	{watch.ErrEmptyRange, "mvcc: watcher range is empty"},
	{watch.ErrExists, "mvcc: duplicate watch ID provided on the WatchStream"},
}

func watchCancelReason(err error) string {
	for _, row := range watchCancelReasons {
		if errors.Is(err, row.err) {
			return row.reason
		}
	}
	return grpcError(err).Error()
}
