// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"

	"keelson.io/keelson/etcdapi/integrity"
)

// CheckInitialCorruption compares this member's history with that of the others; see integrity.Checker.Initial. Call it
// before Serve.
func (s *Server) CheckInitialCorruption(ctx context.Context) error { return s.integrity.Initial(ctx) }

// newIntegrityChecker returns a checker of this member's store, which asks the others over HTTP and raises alarms
// through the log.
func (a *assembly) newIntegrityChecker() *integrity.Checker {
	return integrity.New(integrity.Options{
		Clock: a.opts.Clock, Logger: a.opts.Logger, Store: a.Store,
		MemberID: a.self.memberID, Name: a.opts.Name,
		CompactionInterval: a.opts.CompactHashCheckInterval,
		HistoryInterval:    a.opts.CorruptCheckTime,
		AskTimeout:         a.opts.requestTimeout(),
		Leads:              a.leads,
		Linearize:          a.reader.linearize,
		Ask:                hashAsker{a.self.clusterID, a.peers}.ask,
		Accuse: func(ctx context.Context, member uint64) error {
			return a.proposer.proposeAlarm(ctx, pb.AlarmRequest_ACTIVATE, pb.AlarmType_CORRUPT, member)
		},
	})
}

// withdrawAlarms disarms the CORRUPT alarms of removed members, if this member leads. Their data have left the cluster.
// The alarm of id 0 is the whole cluster's, and only a person can tell when that is over.
func (a *assembly) withdrawAlarms() {
	for _, alarm := range a.Store.Alarms(pb.AlarmType_CORRUPT) {
		if !a.leads() || alarm.MemberID == 0 || !a.neighbours.IsRemoved(alarm.MemberID) {
			continue
		}
		// After an error, the next call tries again.
		if a.proposer.proposeAlarm(a.stop, pb.AlarmRequest_DEACTIVATE, pb.AlarmType_CORRUPT, alarm.MemberID) == nil {
			a.opts.Logger.Info("withdrew the CORRUPT alarm of a removed member", zap.Stringer("member-id", types.ID(alarm.MemberID)))
		}
	}
}
