// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/pkg/v3/netutil"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3discovery"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"keelson.io/keelson/cmd/memory"
	"keelson.io/keelson/etcdapi/compactor"
	"keelson.io/keelson/etcdapi/quota"
	"keelson.io/keelson/sqlstore/past"
)

// Values of --initial-cluster-state.
const (
	clusterNew      = "new"
	clusterExisting = "existing"
)

// config holds the settings after parsing. A unit is in the field's name or follows from its type.
type config struct {
	security

	name, dataDir, walDir          string
	listenClientURLs               types.URLs
	listenClientHTTPURLs           types.URLs
	listenPeerURLs                 types.URLs
	listenMetricsURLs              types.URLs
	advertiseClientURLs            types.URLs
	initialAdvertisePeerURLs       types.URLs
	initialCluster                 string
	initialClusterState            string
	initialClusterToken            string
	autoJoin                       bool
	heartbeatMillis                uint
	electionMillis                 uint
	snapshotCount                  uint64
	snapshotCatchUpEntries         uint64
	maxSnapshots, maxWALs          uint
	maxTxnOps                      uint
	maxRequestBytes                uint
	maxConcurrentStreams           uint32
	keepAliveMinTime               time.Duration
	keepAliveInterval              time.Duration
	keepAliveTimeout               time.Duration
	watchProgressInterval          time.Duration
	compactionBatchLimit           int
	autoCompactionMode             string
	autoCompactionRetention        string
	autoCompaction                 compactor.Retention // parsed from the two fields above
	historyRetention               string
	history                        past.Retention // parsed from the field above
	quotaBackendBytes              int64
	quotaLimits                    string
	limits                         []quota.Limit // parsed from the field above
	quotaAsEtcd                    bool
	maxRangeBytesInFlight          int64
	memoryBudget                   int64        // bytes
	parts                          memory.Parts // of memoryBudget; see divideMemory
	diskReserveBytes               int64
	clientSnapshotStallTimeout     time.Duration
	warningApplyDuration           time.Duration
	warningUnaryRequestDuration    time.Duration
	discoverySRV, discoverySRVName string
	forceNewCluster, strictCheck   bool
	maxLearners                    int
	corruptCheckTime               time.Duration
	compactHashCheckTime           time.Duration
	downgradeCheckTime             time.Duration
	authToken                      string
	authTokenTTL, bcryptCost       uint
	preVote, unsafeNoFsync, pprof  bool
	grpcGateway                    bool
	metrics                        string
	logger, logLevel, logFormat    string
	logOutputs                     []string
	rotateLogs                     bool
	logRotation                    string // JSON
	sockets                        transport.SocketOpts
	cors, hostWhitelist            []string
	tracing                        tracing
	snapshots                      snapshots
	emptyStart                     emptyStart
	gates                          gates
	raftReadTimeout                time.Duration
	raftWriteTimeout               time.Duration
	discovery                      v3discovery.DiscoveryConfig
	discoveryFallback              string
	configFile                     string
	printVersion                   bool

	given map[string]bool // names of the options that the user has set
	notes []note
}

// note is a line for the log. It is written once the logger exists.
type note struct {
	level  zapcore.Level
	text   string
	fields []zap.Field
}

func (c *config) note(text string, fields ...zap.Field) {
	c.notes = append(c.notes, note{zap.InfoLevel, text, fields})
}

func (c *config) warn(text string, fields ...zap.Field) {
	c.notes = append(c.notes, note{zap.WarnLevel, text, fields})
}

// complete computes the settings that follow from others, and returns every fault.
func (c *config) complete() error {
	if c.dataDir == "" {
		c.dataDir = c.name + ".keelson"
	}
	c.adviseHost()
	if !c.given["initial-cluster"] {
		c.initialCluster = c.name + "=" + strings.Join(c.initialAdvertisePeerURLs.StringSlice(), ","+c.name+"=")
	}
	c.peerTLS.LocalAddr = c.peerAddress()
	c.raftReadTimeout = max(c.raftReadTimeout, rafthttp.DefaultConnReadTimeout)
	c.raftWriteTimeout = max(c.raftWriteTimeout, rafthttp.DefaultConnWriteTimeout)
	if c.maxRequestBytes > maxEntryBytes {
		c.warn("SQLite can't store a request of --max-request-bytes; using a smaller limit",
			zap.Uint("max-request-bytes", c.maxRequestBytes), zap.Uint("limit", maxEntryBytes))
		c.maxRequestBytes = maxEntryBytes
	}
	if c.warningUnaryRequestDuration == 0 {
		c.warningUnaryRequestDuration = defaultUnaryWarning
	}
	return errors.Join(c.readCompaction(), c.readHistory(), c.readQuotaLimits(),
		c.checkBootstrap(), c.checkTimes(), c.checkLimits(), c.checkLogging(),
		c.tracing.check(), c.checkSnapshots(), c.emptyStart.check(c.snapshots.schedule != ""),
		c.gates.check(c), c.checkNames(), c.checkAuth(), c.checkTLS(), c.checkURLs())
}

func (c *config) readCompaction() (err error) {
	if c.autoCompaction, err = compactor.ParseRetention(c.autoCompactionMode, c.autoCompactionRetention); err != nil {
		return err
	}
	_, notNumber := strconv.Atoi(c.autoCompactionRetention)
	return faultIf(c.autoCompaction.Revisions > 0 && notNumber != nil,
		"--auto-compaction-retention=%s is a time, and would stand for %d revisions: write a number, or --auto-compaction-mode=periodic",
		c.autoCompactionRetention, c.autoCompaction.Revisions)
}

func (c *config) readQuotaLimits() (err error) {
	if c.limits, err = quota.ParseLimits(c.quotaLimits); err != nil {
		return fmt.Errorf("--quota-limits: %w", err)
	}
	return nil
}

func (c *config) readHistory() (err error) {
	if c.history, err = past.ParseRetention(c.historyRetention); err != nil {
		return fmt.Errorf("--history-retention: %w", err)
	}
	if _, named := c.history.Resources["secrets"]; !named && c.history.On() {
		c.warn("--history-retention does not name Secrets, so deleted Secrets are kept; add secrets=0, or an age for them",
			zap.String("history-retention", c.historyRetention))
	}
	return nil
}

// adviseHost advertises this machine's default address, as etcd does, if the member listens on 0.0.0.0 and no
// advertised URL is set.
func (c *config) adviseHost() {
	for _, on := range []struct {
		listen types.URLs
		advise *types.URLs
		def    string
	}{{c.listenPeerURLs, &c.initialAdvertisePeerURLs, defaultPeerURLs}, {c.listenClientURLs, &c.advertiseClientURLs, defaultClientURLs}} {
		if on.listen[0].Hostname() != "0.0.0.0" || on.advise.String() != on.def {
			continue
		}
		host, err := netutil.GetDefaultHost()
		if err != nil {
			c.note("failed to detect default host", zap.Error(err))
			return
		}
		c.note("detected default host for advertise", zap.String("host", host))
		*on.advise = types.URLs{{Scheme: (*on.advise)[0].Scheme, Host: net.JoinHostPort(host, on.listen[0].Port())}}
	}
}

// faultIf returns an error if wrong is true.
func faultIf(wrong bool, format string, args ...any) error {
	if !wrong {
		return nil
	}
	return fmt.Errorf(format, args...)
}

func (c *config) checkBootstrap() error {
	return errors.Join(
		faultIf(c.name == "", "--name is empty"),
		c.checkDiscovery(),
		faultIf(c.autoJoin && (c.discoverySRV != "" || len(c.discovery.Endpoints) > 0), "--auto-join needs the members in --initial-cluster, and no discovery"),
		faultIf(c.autoJoin && !c.preVote, "--auto-join needs --pre-vote: without it, a founder that is alone can't be told from one that has served"),
		faultIf(c.maxLearners <= 0 || c.maxLearners > math.MaxInt32, "--max-learners=%d is not between 1 and %d", c.maxLearners, math.MaxInt32),
	)
}

func (c *config) checkTimes() error {
	return errors.Join(
		faultIf(c.heartbeatMillis == 0, "--heartbeat-interval must be >0 (set to %dms)", c.heartbeatMillis),
		faultIf(c.electionMillis == 0, "--election-timeout must be >0 (set to %dms)", c.electionMillis),
		faultIf(c.electionMillis < 5*c.heartbeatMillis, "--election-timeout[%vms] should be at least as 5 times as --heartbeat-interval[%vms]", c.electionMillis, c.heartbeatMillis),
		faultIf(c.electionMillis > maxElectionMillis, "--election-timeout[%vms] is too long, and should be set less than %vms", c.electionMillis, maxElectionMillis),
		faultIf(c.corruptCheckTime < 0, "--corrupt-check-time=%v is negative", c.corruptCheckTime),
		faultIf(c.clientSnapshotStallTimeout <= 0, "--client-snapshot-stall-timeout=%v is not above 0", c.clientSnapshotStallTimeout),
		faultIf(c.watchProgressInterval < 0, "--watch-progress-notify-interval=%v is negative", c.watchProgressInterval),
		faultIf(c.downgradeCheckTime < 0, "--downgrade-check-time=%v is negative", c.downgradeCheckTime),
		faultIf(c.compactHashCheckTime <= 0, "--compact-hash-check-time must be >0 (set to %v)", c.compactHashCheckTime),
	)
}

// maxElectionMillis is etcd's.
const maxElectionMillis = 50000

// maxEntryBytes is SQLite's limit for a row, less room for the columns besides key and value. A larger entry would be
// committed, and then no member could store it.
const maxEntryBytes = 1_000_000_000 - 1<<20

func (c *config) checkLimits() error {
	return errors.Join(
		faultIf(c.maxTxnOps == 0, "--max-txn-ops must be above 0"),
		faultIf(c.memoryBudget != 0 && c.memoryBudget < minBudget, "--memory-budget=%d is below %d", c.memoryBudget, minBudget),
		faultIf(c.maxRangeBytesInFlight < 0, "--max-range-bytes-in-flight=%d is negative", c.maxRangeBytesInFlight),
		faultIf(c.diskReserveBytes < 0, "--disk-reserve-bytes=%d is negative", c.diskReserveBytes),
		faultIf(c.maxRequestBytes == 0, "--max-request-bytes must be above 0"),
		faultIf(c.maxConcurrentStreams == 0, "--max-concurrent-streams must be above 0"),
		faultIf(c.compactionBatchLimit < 0, "--compaction-batch-limit=%d is negative", c.compactionBatchLimit),
		faultIf(c.metrics != "basic" && c.metrics != "extensive", "--metrics=%s: neither basic nor extensive", c.metrics),
	)
}

// checkURLs returns an error for each URL that can't be listened on or advertised.
func (c *config) checkURLs() error {
	var faults []error
	// etcd requires the advertised URLs on the command line, but not in a file.
	if c.configFile == "" && c.given["listen-client-urls"] && !c.given["advertise-client-urls"] {
		faults = append(faults, errors.New("--advertise-client-urls is required when --listen-client-urls is set explicitly"))
	}
	for _, urls := range []struct {
		flag string
		list types.URLs
	}{
		{"listen-client-urls", c.listenClientURLs}, {"listen-client-http-urls", c.listenClientHTTPURLs},
		{"listen-metrics-urls", c.listenMetricsURLs}, {"listen-peer-urls", c.listenPeerURLs},
	} {
		for _, u := range urls.list {
			faults = append(faults, checkListenURL(urls.flag, u))
		}
	}
	for _, u := range c.listenClientHTTPURLs {
		twice := slices.ContainsFunc(c.listenClientURLs, func(other url.URL) bool { return other.Host+other.Path == u.Host+u.Path })
		faults = append(faults, faultIf(twice, "cannot bind both --listen-client-urls and --listen-client-http-urls on the same url %s", u.String()))
	}
	for _, u := range c.initialAdvertisePeerURLs {
		// Members connect to a socket through rafthttp. It takes the URL's "host:port" for a file in the working
		// directory.
		faults = append(faults, faultIf(isSocket(u) && (u.Port() == "" || u.Path != ""),
			"--initial-advertise-peer-urls: members can connect to a socket only as %s://host:port (%s)", u.Scheme, u.String()))
	}
	faults = append(faults,
		checkAdvertised(`--initial-advertise-peer-urls %q must be "host:port" (%w)`, c.initialAdvertisePeerURLs),
		checkAdvertised(`--advertise-client-urls %q must be in the format "host:port", "unix:/path/to/socket" or "unixs:/path/to/socket" (%w)`, c.advertiseClientURLs))
	return errors.Join(faults...)
}

// checkAdvertised returns an error if a URL has no host to connect to.
func checkAdvertised(format string, urls types.URLs) error {
	for _, u := range urls {
		if !isSocket(u) && u.Hostname() == "" {
			return fmt.Errorf(format, urls.String(), fmt.Errorf("unexpected empty host (%s)", u.String()))
		}
	}
	return nil
}

// checkListenURL returns an error if the host is neither an IP address nor localhost, as in etcd.
func checkListenURL(flagName string, u url.URL) error {
	if isSocket(u) {
		return nil
	}
	host := u.Hostname()
	return faultIf(host != "localhost" && !isIP(host), "--%s: expected IP in URL for binding (%s)", flagName, u.String())
}

func isIP(host string) bool {
	_, err := netip.ParseAddr(host)
	return err == nil
}
