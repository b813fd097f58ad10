// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/etcd/api/v3/version"

	"keelson.io/keelson/metrics"
	"keelson.io/keelson/sqlstore/wire"
)

// serverMetrics are the metrics of requests. Those that every request updates are looked up only once.
type serverMetrics struct {
	*metrics.Server
	rpc    *rpcMetrics
	health *metrics.Health

	rangeRequest, readTxnRequest, rangeRead outcomes
	proposals                               map[wire.Kind]outcomes
	otherProposal                           outcomes
	applies                                 map[wire.Kind]outcomes
	otherApply                              outcomes
}

// proposedKinds has etcd's names of the requests that are proposed.
var proposedKinds = map[wire.Kind]string{
	wire.KindPut:                  "Put",
	wire.KindDeleteRange:          "DeleteRange",
	wire.KindTxn:                  "Txn",
	wire.KindCompaction:           "Compaction",
	wire.KindLeaseGrant:           "LeaseGrant",
	wire.KindLeaseRevoke:          "LeaseRevoke",
	wire.KindLeaseCheckpoint:      "LeaseCheckpoint",
	wire.KindAlarm:                "Alarm",
	wire.KindClusterVersionSet:    "ClusterVersionSet",
	wire.KindClusterMemberAttrSet: "ClusterMemberAttrSet",

	wire.KindAuthenticate:             "Authenticate",
	wire.KindAuthEnable:               "AuthEnable",
	wire.KindAuthDisable:              "AuthDisable",
	wire.KindAuthStatus:               "AuthStatus",
	wire.KindAuthUserAdd:              "AuthUserAdd",
	wire.KindAuthUserDelete:           "AuthUserDelete",
	wire.KindAuthUserGet:              "AuthUserGet",
	wire.KindAuthUserChangePassword:   "AuthUserChangePassword",
	wire.KindAuthUserGrantRole:        "AuthUserGrantRole",
	wire.KindAuthUserRevokeRole:       "AuthUserRevokeRole",
	wire.KindAuthUserList:             "AuthUserList",
	wire.KindAuthRoleList:             "AuthRoleList",
	wire.KindAuthRoleAdd:              "AuthRoleAdd",
	wire.KindAuthRoleDelete:           "AuthRoleDelete",
	wire.KindAuthRoleGet:              "AuthRoleGet",
	wire.KindAuthRoleGrantPermission:  "AuthRoleGrantPermission",
	wire.KindAuthRoleRevokePermission: "AuthRoleRevokePermission",
}

func newServerMetrics(o *Options, memberID uint64) *serverMetrics {
	m := &serverMetrics{
		Server: metrics.NewServer(o.Registerer, metrics.ServerInfo{
			Version: o.Version, EtcdVersion: version.Version, MemberID: memberID, QuotaBytes: o.QuotaBackendBytes,
		}),
		rpc:       newRPCMetrics(o.Registerer, o.ExtensiveMetrics),
		health:    metrics.NewHealth(o.Registerer),
		proposals: make(map[wire.Kind]outcomes),
		applies:   make(map[wire.Kind]outcomes),
	}
	m.rangeRead = outcomesOf(m.RangeDuration)
	m.rangeRequest = outcomesOf(m.RequestDuration, "Range")
	m.readTxnRequest = outcomesOf(m.RequestDuration, "ReadonlyTxn")
	m.otherProposal = outcomesOf(m.RequestDuration, "Unknown")
	for kind, name := range proposedKinds {
		m.proposals[kind] = outcomesOf(m.RequestDuration, name)
		m.applies[kind] = outcomesOf(m.ApplyDuration, "v3", name)
	}
	m.otherApply = outcomesOf(m.ApplyDuration, "v3", "Unknown")
	return m
}

func (m *serverMetrics) proposal(kind wire.Kind) outcomes {
	if o, ok := m.proposals[kind]; ok {
		return o
	}
	return m.otherProposal
}

// outcomes observes the durations of one kind of work, by success.
type outcomes struct{ success, failure func() prometheus.Observer }

// outcomesOf returns the outcomes of a histogram whose last label is success. As in etcd, a series appears at its first
// use, because most kinds of requests never occur.
func outcomesOf(h *prometheus.HistogramVec, labels ...string) outcomes {
	with := func(success bool) func() prometheus.Observer {
		return metrics.AtFirstUse(h, append(labels[:len(labels):len(labels)], strconv.FormatBool(success))...)
	}
	return outcomes{success: with(true), failure: with(false)}
}

func (o outcomes) observe(took time.Duration, err error) {
	if err != nil {
		o.failure().Observe(took.Seconds())
		return
	}
	o.success().Observe(took.Seconds())
}
