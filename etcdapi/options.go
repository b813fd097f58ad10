// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"
	"go.uber.org/zap"
	"google.golang.org/grpc/keepalive"

	"keelson.io/keelson/etcdapi/compactor"
	"keelson.io/keelson/raftlog/health"
)

// Options of a Server. Most are the values of flags, which server/options has checked and completed. The server takes
// them as they are, so a field has no default unless its comment names one.
type Options struct {
	// Clock is the source of all time. Default: the machine's clock.
	Clock clockwork.Clock
	// Logger gets messages for operators. Default: no log.
	Logger *zap.Logger

	// Name and ClientURLs are published to the cluster as this member's.
	Name       string
	ClientURLs []string

	// ElectionTimeout is that of the log. Timeouts of requests and leases are derived from it.
	ElectionTimeout time.Duration
	// MaxRequestBytes is the size of the largest entry that is proposed. The time in the entry does not count. gRPC
	// messages may be 512 KiB larger.
	MaxRequestBytes int
	// MaxTxnOps is the largest number of compares, successes or failures on one path through a transaction.
	MaxTxnOps int
	// MaxConcurrentStreams is the largest number of open requests on one connection. 0: no limit.
	MaxConcurrentStreams uint32
	// RangeBytesInFlight is the largest total size of responses with key-values that clients have not read yet. A
	// single response may be larger. Responses of up to 64 KiB are not counted.
	RangeBytesInFlight int64
	// QuotaBackendBytes is the space at which writes are refused and the NOSPACE alarm is raised. Negative: no quota.
	QuotaBackendBytes int64
	// DiskReserveBytes is the free space on this member's disks below which writes are refused, unless a quorum of the
	// others has room. The exceptions are the same as for the quota. 0: none.
	DiskReserveBytes int64
	// MakeRoom is called before the store makes room on its disk, ten times a second. It may be nil.
	MakeRoom func()
	// QuotaAsEtcd turns off the exceptions for writes that Kubernetes can't do without. It also leaves the alarm raised
	// until an operator disarms it.
	QuotaAsEtcd bool
	// SnapshotStallTimeout is how long a client that downloads a snapshot may read nothing before its stream is ended.
	SnapshotStallTimeout time.Duration
	// AutoCompaction says how much history automatic compaction keeps. Default: everything.
	AutoCompaction compactor.Retention
	// HasBackups tells readers of the history that the member has a schedule for backups.
	HasBackups bool
	// CompactHashCheckInterval is the time between two comparisons of the members' compaction hashes. 0: none.
	CompactHashCheckInterval time.Duration
	// DowngradeCheckInterval is the time between two checks whether a downgrade is complete. 0: none.
	DowngradeCheckInterval time.Duration
	// CorruptCheckTime is the time between two comparisons of the members' whole histories. 0: none.
	CorruptCheckTime time.Duration
	// WatchProgressInterval is the time between progress notifications of a watch that asks for them. Up to a tenth
	// is added by chance.
	WatchProgressInterval time.Duration

	// UnsafeReconfig allows changes of membership that might cost the cluster its quorum.
	UnsafeReconfig bool
	// MaxLearners is the largest number of learners. As in etcd, applying an entry depends on it, so it must be the
	// same on all members.
	MaxLearners int

	// KeepAliveMinTime is the shortest interval at which a client may send pings. 0: no limit.
	KeepAliveMinTime time.Duration
	// KeepAliveInterval is the idle time after which a client is pinged, and KeepAliveTimeout is how long the client
	// may take to answer. If either is 0, neither applies.
	KeepAliveInterval, KeepAliveTimeout time.Duration

	// WarningApplyDuration is the duration above which applying an entry, or a read, is logged as slow.
	WarningApplyDuration time.Duration
	// WarningUnaryRequestDuration is the duration above which a request is logged as slow.
	WarningUnaryRequestDuration time.Duration
	// ExtensiveMetrics adds histograms of gRPC methods.
	ExtensiveMetrics bool
	// Registerer gets the metrics. Gatherer returns those that /metrics serves. Default: the default registry, which
	// has the metrics of etcd's packages.
	Registerer prometheus.Registerer
	Gatherer   prometheus.Gatherer
	// Version is keelson's version, for its metric. Default: unknown.
	Version string
	// ServeWhenSick keeps a sick member from sending its clients to the others.
	ServeWhenSick bool
	// DisableGateway turns off the JSON gateway.
	DisableGateway bool
	// CORS has the origins whose web pages may read answers. HostWhitelist has the hosts that HTTP requests without TLS
	// may name. "*" stands for all. Default: all.
	CORS, HostWhitelist []string
	// TracerProvider makes the spans of calls and requests. Default: no tracing.
	TracerProvider trace.TracerProvider
	// Profiling serves /debug/pprof.
	Profiling bool

	// Tests lower these limits. Zero stands for the constant of the same name.
	maxRunningCalls    int
	snapshotStreams    int
	clientStallTimeout time.Duration
	firstBytesTimeout  time.Duration
}

// Limits that no flag changes, and that etcd does not have.
const (
	// maxRunningCalls is the largest number of calls of one connection that run at a time. It includes calls that the
	// client has cancelled, which MaxConcurrentStreams does not.
	maxRunningCalls = 10_000
	// snapshotStreams is how many clients can download a snapshot at a time. Others wait.
	snapshotStreams = 2
	// clientStallTimeout is how long a client may read nothing before its connection is closed, if other requests wait
	// for its memory.
	clientStallTimeout = time.Minute
	// firstBytesTimeout is how long a new connection may take to send the bytes that tell gRPC from HTTP.
	firstBytesTimeout = 10 * time.Second
)

const (
	// grpcOverheadBytes is how much larger a gRPC message may be than the entry of its request.
	grpcOverheadBytes = 512 << 10
	// minTxnParts is the least that maxTxnParts may be.
	minTxnParts = 20_000
)

// setDefaults fills in the fields that no flag sets.
func (o *Options) setDefaults() {
	o.Clock = cmp.Or(o.Clock, clockwork.NewRealClock())
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	o.Version = cmp.Or(o.Version, "unknown")
	o.Registerer = cmp.Or(o.Registerer, prometheus.DefaultRegisterer)
	o.Gatherer = cmp.Or(o.Gatherer, prometheus.DefaultGatherer)
	o.maxRunningCalls = cmp.Or(o.maxRunningCalls, maxRunningCalls)
	o.snapshotStreams = cmp.Or(o.snapshotStreams, snapshotStreams)
	o.clientStallTimeout = cmp.Or(o.clientStallTimeout, clientStallTimeout)
	o.firstBytesTimeout = cmp.Or(o.firstBytesTimeout, firstBytesTimeout)
}

// pings returns when the server pings its clients. If the flags turn that off, only gRPC's own check remains, as in
// etcd. It pings a connection that has been silent for two hours.
func (o *Options) pings() keepalive.ServerParameters {
	if o.KeepAliveInterval == 0 || o.KeepAliveTimeout == 0 {
		return keepalive.ServerParameters{}
	}
	return keepalive.ServerParameters{Time: o.KeepAliveInterval, Timeout: o.KeepAliveTimeout}
}

// clientPings returns how often clients may ping. They need no open call, because with TLS, etcd answers any number of
// pings.
func (o *Options) clientPings() keepalive.EnforcementPolicy {
	// gRPC would take 0 for five minutes, and disconnect kube-apiserver.
	return keepalive.EnforcementPolicy{MinTime: max(o.KeepAliveMinTime, time.Nanosecond), PermitWithoutStream: true}
}

// requestTimeout bounds the time of a proposal.
func (o *Options) requestTimeout() time.Duration {
	return health.RequestTimeout(o.ElectionTimeout)
}

// bounded returns ctx with the request timeout, or ctx itself if it ends sooner.
func (o *Options) bounded(ctx context.Context) (context.Context, context.CancelFunc) {
	timeout := o.requestTimeout()
	if deadline, ok := ctx.Deadline(); ok && deadline.Sub(o.Clock.Now()) <= timeout {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, timeout)
}

// maxTxnParts is the number of comparisons and operations that a transaction may have, including those of nested ones.
// MaxTxnOps alone allows nested transactions with any number of them.
func (o *Options) maxTxnParts() int { return max(minTxnParts, 3*min(o.MaxTxnOps, math.MaxInt/3)) }

// maxMessageBytes is the size of the largest gRPC message that is accepted.
func (o *Options) maxMessageBytes() int { return o.MaxRequestBytes + grpcOverheadBytes }
