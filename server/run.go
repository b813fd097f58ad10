// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package server

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/etcd/client/pkg/v3/types"
	tracesdk "go.opentelemetry.io/otel/sdk/trace"
	"go.uber.org/zap"

	"keelson.io/keelson/backup/ship"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/etcdapi"
	"keelson.io/keelson/etcdapi/authority"
	"keelson.io/keelson/etcdapi/lessor"
	"keelson.io/keelson/etcdapi/quota"
	"keelson.io/keelson/internal/buildinfo"
	"keelson.io/keelson/metrics"
	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/raftlog/health"
	"keelson.io/keelson/raftlog/peer"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/repair/spare"
	"keelson.io/keelson/replica"
	"keelson.io/keelson/server/copywatch"
	"keelson.io/keelson/server/memory"
	"keelson.io/keelson/server/start"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/wire"
)

// stopTimeout bounds an orderly shutdown: the requests in flight, the last batch to SQLite and its checkpoint.
const stopTimeout = 30 * time.Second

// fullStopTimeout bounds the rest of a shutdown if the disk refuses the store's writes. The log has what the store
// lacks, and supervisors kill a process that stops slowly.
const fullStopTimeout = 2 * time.Second

// snapshotStopTimeout bounds the end of a scheduled snapshot. A call to a network file system whose server is gone
// can't be interrupted.
const snapshotStopTimeout = 3 * time.Second

// run opens a node from bottom to top, serves until ctx ends or a part fails, and closes the node. The ports are opened
// first, because the other members connect as soon as this member runs. Nothing is written to disk before the flags,
// the ports and the identity are checked.
func run(ctx context.Context, c *config, logger *zap.Logger) (err error) {
	c.divideMemory(logger)
	files := &tlsFiles{metrics: metrics.NewTLS(prometheus.DefaultRegisterer)}
	if err := files.load(c, logger); err != nil {
		return err
	}
	n, err := newNode(ctx, c, logger)
	if err != nil {
		return err
	}
	l, err := c.listen(logger)
	if err != nil {
		return err
	}
	defer func() { l.close() }() // Stop closes the listeners that are served
	waiting := &startServer{listeners: &l, tls: files}
	defer waiting.close()
	member := c.newMember(files, waiting.open, logger)
	waiting.member = member
	defer func() { err = c.heal(ctx, member, err) }()
	members := serveMembers(l.members, files, member, logger)
	defer func() { _ = members.Close() }() // a second call, unless no node was opened
	starting, started := context.WithCancel(ctx)
	defer started()
	go extendStart(starting, extendEvery, logger)
	defer func() {
		if errors.As(err, new(*disk.CorruptError)) {
			logger.Error("the WAL is corrupt, so this member cannot start. Recovering the store so that a restore can read it",
				zap.Error(err))
			err = errors.Join(err, c.Dir().RecoverStore(ctx, clockwork.NewRealClock(), logger))
		}
	}()
	seen := newObserved(prometheus.DefaultRegisterer)
	id, err := member.Identify(ctx)
	if err == nil {
		c.warnOfDiscovery(id, logger)
		err = n.open(ctx, c, member, id, seen)
	}
	waiting.close()
	switch {
	case ctx.Err() != nil && errors.Is(err, context.Canceled):
		logger.Info("stopping") // the signal came during the start
		return nil
	case errors.Is(err, start.ErrRemoved):
		logger.Warn("stopping: " + err.Error())
		return nil
	case err != nil:
		return err
	}
	n.tls, n.members = files, members
	defer func() { err = errors.Join(err, n.close()) }()
	if n.users.Enabled() {
		c.warnOfUsers(logger)
	}
	member.Links = n.peers
	peers, leave := member.ServePeers(n.server, n.server.PeerHandler(n.peers.Handler()), n.log)
	defer leave()
	serving, cancel := context.WithCancel(ctx)
	defer cancel()
	members.admit(n.checkLocation(serving, c, id, peers))
	defer n.storeBackups(serving, c, id)()
	go n.finishStart(serving, member, id, started)
	return n.serve(serving, l, member)
}

// storeBackups starts the shipper, the schedule and the spare snapshot. node.close ends the shipper, and stop the
// others.
func (n *node) storeBackups(ctx context.Context, c *config, id start.Identity) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	watcher := n.watchLoss(ctx, c, id)
	n.shipLog(c)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		var keeper sync.WaitGroup
		keeper.Go(func() { n.spare.Run(ctx) })
		n.makeSnapshots(ctx, c, id, watcher)
		keeper.Wait()
	}()
	return func() {
		cancel()
		select {
		case <-ended:
		case <-time.After(snapshotStopTimeout):
			n.logger.Warn("stopping in the middle of a scheduled snapshot, because the backup location does not answer")
		}
	}
}

// node holds the open parts of this member.
type node struct {
	logger   *zap.Logger
	election time.Duration
	tls      *tlsFiles
	spans    *tracesdk.TracerProvider // nil: requests are not traced
	lock     *disk.Lock
	lessor   *lessor.Lessor
	ledger   *quota.Ledger
	users    *authority.Authority
	copies   atomic.Pointer[copywatch.Watch] // nil before the node serves
	reported atomic.Bool                     // the server log says that another process holds checkpoints back
	backlog  uint64                          // bytes of the log at which a copy no longer puts off snapshots
	reserve  uint64                          // free bytes of the disk that a copy must leave
	store    *sqlstore.Store
	machine  *replica.StateMachine
	peers    *peer.Transport
	log      *raftlog.Log
	server   *etcdapi.Server
	members  *memberServer
	damage   chan error // of the store, with which the node can go on
	leaving  chan error // the same, once it is to end the node

	spare        *spare.Keeper
	shipper      *ship.Shipper // nil: the log is not stored
	stopShipping func()
}

// newNode returns a node with the parts that write nothing. etcd's and OpenTelemetry's packages can still reject a flag
// here, so the node is created before the member decides how it starts, which may write to the data directory.
func newNode(ctx context.Context, c *config, logger *zap.Logger) (*node, error) {
	users, err := authority.New(authorityOptions(c, logger))
	if err != nil {
		return nil, err
	}
	spans, err := newTracer(ctx, &c.Tracing, logger)
	if err != nil {
		return nil, err
	}
	return &node{
		logger: logger, election: c.election(), backlog: uint64(c.parts.Backlog), reserve: c.snapshotReserve(),
		users: users, spans: spans, damage: make(chan error, 1), leaving: make(chan error, 1),
	}, nil
}

// open locks the data directory and opens the parts, each after the parts that it uses. On an error it closes what it
// has opened.
func (n *node) open(ctx context.Context, c *config, member *start.Member, id start.Identity, seen *observed) (err error) {
	logger := n.logger
	defer func() {
		if err != nil {
			err = errors.Join(err, n.close())
		}
	}()
	if n.lock, err = disk.LockDir(c.DataDir); err != nil {
		return err
	}
	if err = c.Dir().Prepare(ctx, clockwork.NewRealClock(), logger); err != nil {
		return err
	}
	clock := clockwork.NewRealClock()
	apiOpts := apiOptions(c, clock, logger)
	if n.spans != nil {
		apiOpts.TracerProvider = n.spans
	}
	reg := prometheus.DefaultRegisterer
	memory.SetCollector(clock, c.MemoryBudget, seen.plainBytes)
	metrics.ExportMemoryLimit(reg, ownLimit)
	c.Gates.Export(reg)
	metrics.Start{ForceNewCluster: c.ForceNewCluster}.Export(reg)
	n.lessor = lessor.New(lessorOptions(c, clock, logger, metrics.NewLeases(reg)))
	storeOpts := storeOptions(c, clock, logger)
	storeOpts.Metrics = metrics.NewStore(reg, func() metrics.StoreStats { return seen.storeStats(n.beingCopied()) })
	resources := registry.NewAccountant(registry.DefaultMaxResources)
	reg.MustRegister(resources)
	n.ledger = quota.NewLedger(c.Limits)
	storeOpts.Observe = func(change registry.Change) {
		resources.Observe(change)
		n.ledger.Observe(change)
	}
	storeOpts.OnLease, storeOpts.Authority = etcdapi.ObserveLeases(n.lessor), n.users
	storeOpts.DB.BeingCopied, storeOpts.DB.OnDamage = n.beingCopied, n.noteDamage
	if n.store, err = sqlstore.Open(ctx, storeOpts); err != nil {
		return err
	}
	seen.store.Store(n.store)
	etcdapi.RestoreLeases(n.lessor, n.store)
	n.machine = replica.New(n.store, replica.Options{
		Clock: clock, Logger: logger, MaxLearners: c.MaxLearners, WarningApplyDuration: c.WarningApplyDuration,
	})
	if n.peers, err = newTransport(c, id, member.Remotes(ctx, id, len(n.store.Members())), logger); err != nil {
		return err
	}
	n.machine.Connect(id.MemberID, n.peers, c.Dir().Snap())
	if err = n.checkStore(c.Dir(), id); err != nil {
		return err
	}
	if err = member.Admit(ctx, id, n.store); err != nil {
		return err
	}
	if err = n.openLog(c, id, seen); err != nil {
		return err
	}
	if err = n.openSpare(c, id); err != nil {
		return err
	}
	apiOpts.MakeRoom = n.spare.MakeRoom
	n.watchCopies(c.Dir(), clock)
	return n.join(apiOpts)
}

// openLog opens the log, and replays it into the store.
func (n *node) openLog(c *config, id start.Identity, seen *observed) (err error) {
	opts := logOptions(c, id, n.logger)
	opts.Transport, opts.PutOffSnapshots = n.peers, n.beingCopied
	opts.Overloaded = n.store.Overloaded
	opts.AfterFirstWrite = func() error { return c.Dir().SetAside(n.logger) }
	opts.Events = logEvents(seen.raft, n.logger, opts.TickInterval)
	pacing := metrics.NewPacing(prometheus.DefaultRegisterer, seen.delayedBytes)
	opts.Events.Gathered = pacing.Gathered
	opts.Events.Delayed = pacing.Delayed
	opts.Events.NoRoom = pacing.Refused
	opts.Events.SnapshotSendFailed = func(raftlog.TransferInfo) { n.store.Suspect() }
	opts.Events.ClosingSegment = n.closingSegment
	metrics.NewMembers(prometheus.DefaultRegisterer, seen.memberStats)
	if n.log, err = raftlog.Open(opts, n.machine); err != nil {
		return c.Dir().NameStore(err)
	}
	go debug.FreeOSMemory() // reading the keys and the log leaves much garbage
	seen.log.Store(n.log)
	return nil
}

// checkStore returns an error if this member must not start on its store.
func (n *node) checkStore(dir datadir.Dir, id start.Identity) error {
	if n.machine.Neighbours().IsRemoved(id.MemberID) {
		return fmt.Errorf("%s: %w", dir.Data, start.ErrRemoved)
	}
	if err := n.machine.CheckVersion(); err != nil {
		return fmt.Errorf("%s: %w", dir.Data, err)
	}
	if err := dir.CheckCluster(n.store.MadeFor(), id.ClusterID); err != nil {
		return err
	}
	return dir.CheckEntry(n.store.Applied())
}

// join connects with the other members and creates the server. From then on this member takes part in the cluster.
func (n *node) join(opts etcdapi.Options) error {
	if err := n.peers.Start(handler{n.log, n.machine}); err != nil {
		return err
	}
	var err error
	n.server, err = etcdapi.NewServer(opts, etcdapi.Parts{
		Store: n.store, Log: n.log, StateMachine: n.machine, Lessor: n.lessor, Authority: n.users, PeerTransport: n.peers,
		Ledger: n.ledger,
	})
	return err
}

// lessorOptions sets the time after which a revocation is proposed again. It is etcd's timeout of a request: five
// seconds for the disk and two election timeouts.
func lessorOptions(c *config, clock clockwork.Clock, logger *zap.Logger, m *metrics.Leases) lessor.Options {
	return lessor.Options{Clock: clock, Logger: logger, Metrics: m, RetryInterval: health.RequestTimeout(c.election())}
}

func authorityOptions(c *config, logger *zap.Logger) authority.Options {
	return authority.Options{
		Logger: logger, Token: c.AuthToken, TokenTTL: time.Duration(c.AuthTokenTTL) * time.Second,
		BcryptCost: int(c.BcryptCost), ClientCertAuth: c.ClientTLS.ClientCertAuth,
	}
}

func storeOptions(c *config, clock clockwork.Clock, logger *zap.Logger) sqlstore.Options {
	electionTicks := c.ElectionMillis / c.HeartbeatMillis
	minLease := time.Duration(3*electionTicks/2) * time.Duration(c.HeartbeatMillis) * time.Millisecond
	db := c.Dir().StoreOptions(clock, logger)
	db.BacklogBytes, db.BaseBytes = c.parts.Rows, c.parts.Bases
	db.PreloadBytes = c.MemoryBudget
	db.CommitInterval = c.BackendBatchInterval
	return sqlstore.Options{
		DB:         db,
		Logger:     logger,
		CacheBytes: c.parts.Values, WatchBacklogBytes: c.parts.Watches,
		MinLeaseTTL:     int64((minLease + time.Second - 1) / time.Second),
		CompactionBatch: c.CompactionBatchLimit,
		ScrubInterval:   c.ScrubInterval,
		SelfCheck:       true,
		ReserveBytes:    c.snapshotReserve(),
		History:         c.History,
	}
}

func logOptions(c *config, id start.Identity, logger *zap.Logger) raftlog.Options {
	return raftlog.Options{
		DataDir: c.DataDir, WALDir: c.WALDir, Logger: logger,
		MemberID: id.MemberID, ClusterID: id.ClusterID, Join: id.Joins, Peers: id.Peers, ForceNewCluster: c.ForceNewCluster,
		TickInterval:   time.Duration(c.HeartbeatMillis) * time.Millisecond,
		ElectionTicks:  int(c.ElectionMillis / c.HeartbeatMillis),
		DisablePreVote: !c.PreVote, EarlyElection: c.EarlyElection,
		SnapshotCount: c.SnapshotCount, SnapshotBytes: min(maxReplayBytes, uint64(c.parts.Backlog)/2),
		SnapshotCatchUpEntries: c.SnapshotCatchUpEntries,
		SnapshotCatchUpBytes:   uint64(c.parts.Entries), BacklogBytes: uint64(c.parts.Backlog),
		MaxSnapshots: int(c.MaxSnapshots), MaxWALs: int(c.MaxWALs), ReserveBytes: c.snapshotReserve(),
		UnsafeNoFsync: c.UnsafeNoFsync,
		Urgent:        wire.IsLeaseRevoke, // revocations relieve a busy server
		Pacing:        c.WritePacing,
		Deferrable:    replica.IsNodeHeartbeat,
		Restamp:       wire.SetEntryTime,
	}
}

// maxReplayBytes is how much of the log a start usually reads. On a member with little memory it is less.
// After a copy of the data directory has put off snapshots, it is more, up to node.backlog.
const maxReplayBytes = 64 << 20

func apiOptions(c *config, clock clockwork.Clock, logger *zap.Logger) etcdapi.Options {
	return etcdapi.Options{
		Clock: clock, Logger: logger, Name: c.Name, ClientURLs: c.AdvertiseClientURLs.StringSlice(),
		ElectionTimeout: c.election(), UnsafeReconfig: !c.StrictCheck, MaxLearners: c.MaxLearners,
		CompactHashCheckInterval: c.CompactHashCheckTime, CorruptCheckTime: c.CorruptCheckTime,
		MaxRequestBytes: int(c.MaxRequestBytes), MaxTxnOps: int(c.MaxTxnOps),
		MaxConcurrentStreams:   c.MaxConcurrentStreams,
		DowngradeCheckInterval: c.DowngradeCheckTime,
		AutoCompaction:         c.AutoCompaction,
		HasBackups:             c.Snapshots.Schedule != "",
		QuotaBackendBytes:      c.QuotaBackendBytes, QuotaAsEtcd: c.QuotaAsEtcd, RangeBytesInFlight: c.MaxRangeBytesInFlight,
		DiskReserveBytes: c.DiskReserveBytes, SnapshotStallTimeout: c.ClientSnapshotStallTimeout,
		KeepAliveMinTime: c.KeepAliveMinTime, KeepAliveInterval: c.KeepAliveInterval, KeepAliveTimeout: c.KeepAliveTimeout,
		WatchProgressInterval: c.WatchProgressInterval,
		WarningApplyDuration:  c.WarningApplyDuration, WarningUnaryRequestDuration: c.WarningUnaryRequestDuration,
		CORS: c.CORS, HostWhitelist: c.HostWhitelist, ServeWhenSick: !c.RefuseWhenSick,
		ExtensiveMetrics: c.Metrics == "extensive",
		DisableGateway:   !c.GRPCGateway, Profiling: c.Pprof || c.LogLevel == "debug", Version: buildinfo.Version,
	}
}

// removalDelay is the time that a removed member has to send its last messages. One of them answers the request that
// removed it.
const removalDelay = time.Second

// serve serves metrics and clients until ctx ends or a part fails. Clients are served after the initial corruption
// check, unless it has found that this member's history differs from that of the other members.
func (n *node) serve(ctx context.Context, l listeners, member *start.Member) error {
	failed := make(chan error, len(l.clients)+len(l.scrapers))
	for _, l := range l.scrapers {
		go func() { failed <- n.serveMetrics(l) }()
	}
	n.watchTLS(ctx)
	// The check runs beside the loop below, so that the node can be stopped during the check.
	checking, cancel := context.WithCancel(ctx)
	checked := make(chan error, 1)
	var check sync.WaitGroup
	check.Go(func() { checked <- n.server.CheckInitialCorruption(checking) })
	defer check.Wait()
	defer cancel()
	for {
		select {
		case err := <-checked:
			switch {
			case err == nil:
				for _, l := range l.clients {
					go func() { failed <- n.serveClients(l) }()
				}
			case ctx.Err() == nil:
				return err
			}
		case <-n.peers.Errors():
			// Another member refuses this member's messages. If it was removed while it was down, its log does not
			// have the removal.
			if err := member.Refused(ctx); errors.Is(err, start.ErrRemoved) {
				return n.leave()
			} else if err != nil {
				return err
			}
		case <-n.machine.Neighbours().Removed():
			return n.leave()
		case <-ctx.Done():
			n.logger.Info("stopping")
			return nil
		case err := <-failed:
			return err
		case err := <-n.members.failed:
			return err
		case err := <-n.leaving:
			return err
		case <-n.log.Done():
			return n.log.Status().Err
		case <-n.machine.Failed():
			return n.machine.Err()
		}
	}
}

// leave stops a member that was removed. Removal is no error.
func (n *node) leave() error {
	n.logger.Warn("stopping: "+start.ErrRemoved.Error(), zap.Stringer("local-member-id", types.ID(n.log.Status().MemberID)))
	time.Sleep(removalDelay)
	return nil
}

// handoverTimeout bounds the transfer of leadership, in election timeouts.
const handoverTimeout = 2

// handOver transfers leadership to another member, if this member leads, so that the cluster needs no election.
func (n *node) handOver(ctx context.Context) {
	if n.log == nil || !n.log.Status().Lead || len(n.store.Members()) < 2 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, handoverTimeout*n.election)
	defer cancel()
	if err := n.log.TransferLeadership(ctx, 0); err != nil {
		n.logger.Warn("cannot transfer leadership to another member", zap.Error(err))
		return
	}
	n.logger.Info("leadership was handed over", zap.Stringer("transferee-member-id", types.ID(n.log.Leader())))
}

// stopServing ends the requests of clients. It leaves half of the time to the log and the store. A client that does not
// read its responses must not turn an orderly stop into a failure.
func (n *node) stopServing(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stopTimeout/2)
	defer cancel()
	err := n.server.Stop(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		n.logger.Warn("some requests did not finish before the shutdown timeout. Their clients may have stopped reading", zap.Error(err))
		return nil
	}
	return err
}

// close closes the parts from top to bottom.
func (n *node) close() error {
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	n.handOver(ctx)
	if n.store != nil {
		n.store.StopWaiting()
	}
	var errs []error
	if n.server != nil {
		errs = append(errs, n.stopServing(ctx))
	}
	if n.shipper != nil {
		n.stopShipping() // no further write is acknowledged
	}
	n.flushSpans(ctx)
	if w := n.copies.Swap(nil); w != nil {
		errs = append(errs, w.Close()) // the end does not wait for a copy
	}
	if n.store != nil && n.store.Stats().DB.Err != nil {
		n.logger.Warn("stopping before the newest writes are in the store, because its disk rejects writes. The WAL still contains them")
		ctx, cancel = context.WithTimeout(ctx, fullStopTimeout)
		defer cancel()
	}
	if n.log != nil {
		errs = append(errs, n.log.Stop(ctx))
	}
	if n.members != nil {
		errs = append(errs, n.members.Close())
	}
	if n.peers != nil {
		n.peers.Close()
	}
	if n.store != nil {
		errs = append(errs, n.store.Close(ctx))
	}
	return errors.Join(append(errs, n.lock.Release())...)
}
