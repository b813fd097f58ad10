// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.opentelemetry.io/otel/trace"
	"go.uber.org/zap"

	"keelson.io/keelson/etcdapi/compactor"
	"keelson.io/keelson/internal/space"
)

// Options of a Server. The zero value of a field stands for its default, which is etcd's unless said otherwise.
type Options struct {
	// Clock is the source of all time. Default: the machine's clock.
	Clock clockwork.Clock
	// Logger gets messages for operators. Default: no log.
	Logger *zap.Logger

	// Name and ClientURLs are published to the cluster as this member's.
	Name       string
	ClientURLs []string

	// ElectionTimeout is that of the log. Timeouts of requests and leases are derived from it. Default: 1 second.
	ElectionTimeout time.Duration
	// MaxRequestBytes is the size of the largest entry that is proposed. The time in the entry does not count. gRPC
	// messages may be 512 KiB larger. Default: 1.5 MiB.
	MaxRequestBytes int
	// MaxTxnOps is the largest number of compares, successes or failures on one path through a transaction. Default:
	// 128.
	MaxTxnOps int
	// MaxConcurrentStreams is the largest number of open requests on one connection. Default: math.MaxUint32.
	MaxConcurrentStreams uint32
	// MaxRunningCalls is the largest number of calls of one connection that run at a time. It includes calls that the
	// client has cancelled, which MaxConcurrentStreams does not. Default: 10,000; etcd has no limit.
	MaxRunningCalls int
	// RangeBytesInFlight is the largest total size of responses with key-values that clients have not read yet. A
	// single response may be larger. Responses of up to 64 KiB are not counted. Default: 1 GiB; etcd has no limit.
	RangeBytesInFlight int64
	// QuotaBackendBytes is the space at which writes are refused and the NOSPACE alarm is raised. Negative: no quota.
	// Default: 2 GiB.
	QuotaBackendBytes int64
	// DiskReserveBytes is the free space on this member's disks below which writes are refused, unless a quorum of the
	// others has room. The exceptions are the same as for the quota. Negative: none. Default: 128 MiB; etcd has none.
	DiskReserveBytes int64
	// MakeRoom is called before the store makes room on its disk, ten times a second. It may be nil.
	MakeRoom func()
	// QuotaAsEtcd turns off the exceptions for writes that Kubernetes can't do without. It also leaves the alarm raised
	// until an operator disarms it.
	QuotaAsEtcd bool
	// SnapshotStreams is how many clients can download a snapshot at a time. Others wait. Default: 2.
	SnapshotStreams int
	// SnapshotStallTimeout is how long such a client may read nothing before its stream is ended. Default: 10 minutes;
	// etcd has no limit.
	SnapshotStallTimeout time.Duration
	// ClientStallTimeout is how long a client may read nothing before its connection is closed, if other requests wait
	// for its memory. Default: 1 minute; etcd has no limit.
	ClientStallTimeout time.Duration
	// AutoCompaction says how much history automatic compaction keeps. Default: everything.
	AutoCompaction compactor.Retention
	// HasBackups tells readers of the history that the member has a schedule for backups.
	HasBackups bool
	// CompactHashCheckInterval is the time between two comparisons of the members' compaction hashes. Negative: none.
	// Default: 1 minute.
	CompactHashCheckInterval time.Duration
	// DowngradeCheckInterval is the time between two checks whether a downgrade is complete. Negative: none. Default: 5
	// seconds.
	DowngradeCheckInterval time.Duration
	// CorruptCheckTime is the time between two comparisons of the members' whole histories. Default: none.
	CorruptCheckTime time.Duration
	// WatchProgressInterval is the time between progress notifications of a watch that asks for them, at least 100 ms;
	// up to a tenth is added by chance. Default: 10 minutes.
	WatchProgressInterval time.Duration

	// UnsafeReconfig allows changes of membership that might cost the cluster its quorum.
	UnsafeReconfig bool
	// MaxLearners is the largest number of learners. As in etcd, applying an entry depends on it, so it must be the
	// same on all members. Default: 1.
	MaxLearners int

	// KeepAliveMinTime is the shortest interval at which a client may send pings. Default: 5 seconds.
	KeepAliveMinTime time.Duration
	// KeepAliveInterval is the idle time after which a client is pinged. Default: 2 hours.
	KeepAliveInterval time.Duration
	// KeepAliveTimeout is how long the client may take to answer the ping. Default: 20 seconds.
	KeepAliveTimeout time.Duration
	// FirstBytesTimeout is how long a new connection may take to send the bytes that tell gRPC from HTTP. Default: 10
	// seconds; etcd has no limit.
	FirstBytesTimeout time.Duration

	// WarningApplyDuration is the duration above which applying an entry, or a read, is logged as slow. Default: 100
	// ms.
	WarningApplyDuration time.Duration
	// WarningUnaryRequestDuration is the duration above which a request is logged as slow. Default: 300 ms.
	WarningUnaryRequestDuration time.Duration
	// Metrics is "basic", or "extensive" for histograms of gRPC methods. Default: basic.
	Metrics string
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
}

const (
	minWatchProgressInterval = 100 * time.Millisecond
	// grpcOverheadBytes is how much larger a gRPC message may be than the entry of its request.
	grpcOverheadBytes = 512 << 10
	// minTxnParts is the least that maxTxnParts may be.
	minTxnParts      = 20_000
	basicMetrics     = "basic"
	extensiveMetrics = "extensive"
)

// SetDefaults fills in fields that are zero.
func (o *Options) SetDefaults() {
	o.Clock = cmp.Or(o.Clock, clockwork.NewRealClock())
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	o.ElectionTimeout = cmp.Or(o.ElectionTimeout, time.Second)
	o.MaxRequestBytes = cmp.Or(o.MaxRequestBytes, 1536<<10)
	o.MaxTxnOps = cmp.Or(o.MaxTxnOps, 128)
	o.MaxConcurrentStreams = cmp.Or(o.MaxConcurrentStreams, math.MaxUint32)
	o.MaxRunningCalls = cmp.Or(o.MaxRunningCalls, 10_000)
	o.RangeBytesInFlight = cmp.Or(o.RangeBytesInFlight, 1<<30)
	o.QuotaBackendBytes = cmp.Or(o.QuotaBackendBytes, 2<<30)
	o.DiskReserveBytes = cmp.Or(o.DiskReserveBytes, space.DefaultReserve)
	o.SnapshotStreams = cmp.Or(o.SnapshotStreams, 2)
	o.SnapshotStallTimeout = cmp.Or(o.SnapshotStallTimeout, 10*time.Minute)
	o.ClientStallTimeout = cmp.Or(o.ClientStallTimeout, time.Minute)
	o.CompactHashCheckInterval = cmp.Or(o.CompactHashCheckInterval, time.Minute)
	o.DowngradeCheckInterval = cmp.Or(o.DowngradeCheckInterval, 5*time.Second)
	o.MaxLearners = cmp.Or(o.MaxLearners, membership.DefaultMaxLearners)
	o.WatchProgressInterval = cmp.Or(o.WatchProgressInterval, 10*time.Minute)
	o.WatchProgressInterval = max(o.WatchProgressInterval, minWatchProgressInterval)
	o.KeepAliveMinTime = cmp.Or(o.KeepAliveMinTime, 5*time.Second)
	o.KeepAliveInterval = cmp.Or(o.KeepAliveInterval, 2*time.Hour)
	o.KeepAliveTimeout = cmp.Or(o.KeepAliveTimeout, 20*time.Second)
	o.FirstBytesTimeout = cmp.Or(o.FirstBytesTimeout, 10*time.Second)
	o.WarningApplyDuration = cmp.Or(o.WarningApplyDuration, 100*time.Millisecond)
	o.WarningUnaryRequestDuration = cmp.Or(o.WarningUnaryRequestDuration, 300*time.Millisecond)
	o.Metrics = cmp.Or(o.Metrics, basicMetrics)
	o.Version = cmp.Or(o.Version, "unknown")
	o.Registerer = cmp.Or(o.Registerer, prometheus.DefaultRegisterer)
	o.Gatherer = cmp.Or(o.Gatherer, prometheus.DefaultGatherer)
}

// Validate lists all faults at once. It expects defaults to be set.
func (o *Options) Validate() error {
	var faults []error
	fault := func(bad bool, format string, args ...any) {
		if bad {
			faults = append(faults, fmt.Errorf(format, args...))
		}
	}
	for name, d := range map[string]time.Duration{
		"ElectionTimeout":             o.ElectionTimeout,
		"CorruptCheckTime":            o.CorruptCheckTime,
		"SnapshotStallTimeout":        o.SnapshotStallTimeout,
		"ClientStallTimeout":          o.ClientStallTimeout,
		"WatchProgressInterval":       o.WatchProgressInterval,
		"KeepAliveMinTime":            o.KeepAliveMinTime,
		"KeepAliveInterval":           o.KeepAliveInterval,
		"KeepAliveTimeout":            o.KeepAliveTimeout,
		"FirstBytesTimeout":           o.FirstBytesTimeout,
		"WarningApplyDuration":        o.WarningApplyDuration,
		"WarningUnaryRequestDuration": o.WarningUnaryRequestDuration,
	} {
		fault(d < 0, "%s %v is negative", name, d)
	}
	fault(o.MaxRequestBytes < 0 || o.MaxRequestBytes > math.MaxInt32-grpcOverheadBytes,
		"MaxRequestBytes %d is not between 1 and %d", o.MaxRequestBytes, math.MaxInt32-grpcOverheadBytes)
	fault(o.SnapshotStreams < 0, "SnapshotStreams %d is negative", o.SnapshotStreams)
	fault(o.RangeBytesInFlight < 0, "RangeBytesInFlight %d is negative", o.RangeBytesInFlight)
	fault(o.MaxRunningCalls < 0, "MaxRunningCalls %d is negative", o.MaxRunningCalls)
	fault(o.MaxLearners < 0, "MaxLearners %d is negative", o.MaxLearners)
	fault(o.MaxTxnOps < 0, "MaxTxnOps %d is negative", o.MaxTxnOps)
	fault(o.Metrics != basicMetrics && o.Metrics != extensiveMetrics, "Metrics %q is neither %q nor %q", o.Metrics, basicMetrics, extensiveMetrics)
	return errors.Join(faults...)
}

// requestTimeout bounds the time of a proposal. It is five seconds for queues, disk and apply, plus two election
// timeouts for the election of a leader.
func (o *Options) requestTimeout() time.Duration {
	return 5*time.Second + 2*o.ElectionTimeout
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
