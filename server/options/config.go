// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"cmp"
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

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/etcdapi/compactor"
	"keelson.io/keelson/etcdapi/quota"
	"keelson.io/keelson/internal/defaults"
	"keelson.io/keelson/sqlstore/past"
	"keelson.io/keelson/sqlstore/sqldb"
)

// Values of --initial-cluster-state.
const (
	ClusterNew      = "new"
	ClusterExisting = "existing"
)

// Config holds the settings after parsing. They are checked and complete, so the layers below take them as they are. A
// unit is in the field's name or follows from its type.
type Config struct {
	Security

	Name, DataDir, WALDir          string
	ListenClientURLs               types.URLs
	ListenClientHTTPURLs           types.URLs
	ListenPeerURLs                 types.URLs
	ListenMetricsURLs              types.URLs
	AdvertiseClientURLs            types.URLs
	InitialAdvertisePeerURLs       types.URLs
	InitialCluster                 string
	InitialClusterState            string
	InitialClusterToken            string
	AutoJoin                       bool
	OverruleSuccessor              []string
	HeartbeatMillis                uint
	ElectionMillis                 uint
	SnapshotCount                  uint64
	SnapshotCatchUpEntries         uint64
	MaxSnapshots, MaxWALs          uint
	MaxTxnOps                      uint
	MaxRequestBytes                uint
	MaxConcurrentStreams           uint32
	KeepAliveMinTime               time.Duration
	KeepAliveInterval              time.Duration
	KeepAliveTimeout               time.Duration
	WatchProgressInterval          time.Duration
	BackendBatchInterval           time.Duration
	ScrubInterval                  time.Duration
	RefuseWhenSick                 bool
	WritePacing                    bool
	CompactionBatchLimit           int
	AutoCompactionMode             string
	AutoCompactionRetention        string
	AutoCompaction                 compactor.Retention // parsed from the two fields above
	HistoryRetention               string
	History                        past.Retention // parsed from the field above
	QuotaBackendBytes              int64
	QuotaLimits                    string
	Limits                         []quota.Limit // parsed from the field above
	QuotaAsEtcd                    bool
	MaxRangeBytesInFlight          int64
	MemoryBudget                   int64 // bytes
	SpareSnapshotMaxBytes          int64
	DiskReserveBytes               int64
	ClientSnapshotStallTimeout     time.Duration
	WarningApplyDuration           time.Duration
	WarningUnaryRequestDuration    time.Duration
	DiscoverySRV, DiscoverySRVName string
	ForceNewCluster, StrictCheck   bool
	MaxLearners                    int
	CorruptCheckTime               time.Duration
	CompactHashCheckTime           time.Duration
	DowngradeCheckTime             time.Duration
	AuthToken                      string
	AuthTokenTTL, BcryptCost       uint
	PreVote, UnsafeNoFsync, Pprof  bool
	EarlyElection                  bool
	GRPCGateway                    bool
	Metrics                        string
	Logger, LogLevel, LogFormat    string
	LogOutputs                     []string
	RotateLogs                     bool
	LogRotation                    string // JSON
	Sockets                        transport.SocketOpts
	CORS, HostWhitelist            []string
	Tracing                        Tracing
	Snapshots                      Snapshots
	EmptyStart                     EmptyStart
	Gates                          Gates
	RaftReadTimeout                time.Duration
	RaftWriteTimeout               time.Duration
	Discovery                      v3discovery.DiscoveryConfig
	DiscoveryFallback              string
	ConfigFile                     string
	printVersion                   bool

	Given map[string]bool // names of the options that the user has set
	Notes []Note

	inspected     bool // the settings are those of another process: see Inspect
	hasDefaultDir bool // no setting names DataDir
}

// Note is a line for the server log. It is written once the logger exists.
type Note struct {
	Level  zapcore.Level
	Text   string
	Fields []zap.Field
}

func (c *Config) note(text string, fields ...zap.Field) {
	c.Notes = append(c.Notes, Note{zap.InfoLevel, text, fields})
}

func (c *Config) warn(text string, fields ...zap.Field) {
	c.Notes = append(c.Notes, Note{zap.WarnLevel, text, fields})
}

// complete computes the settings that follow from others, and returns every fault.
func (c *Config) complete() error {
	if c.DataDir == "" {
		c.DataDir = c.Name + ownSuffix
		c.hasDefaultDir = true
	}
	if !c.inspected {
		c.advertiseDefaultHost()
	}
	if !c.Given["initial-cluster"] {
		c.InitialCluster = c.Name + "=" + strings.Join(c.InitialAdvertisePeerURLs.StringSlice(), ","+c.Name+"=")
	}
	c.PeerTLS.LocalAddr = c.peerAddress()
	c.replaceZeros()
	c.clamp()
	return errors.Join(c.readCompaction(), c.readHistory(), c.readQuotaLimits(),
		c.checkBootstrap(), c.checkTimes(), c.checkLimits(), c.checkLogging(),
		c.Tracing.check(), c.checkSnapshots(), c.EmptyStart.check(c.Snapshots.Schedule != ""),
		c.Gates.check(c), c.checkNames(), c.checkAuth(), c.checkTLS(), c.checkURLs())
}

// replaceZeros fills in the settings for which 0 stands for a default, as it does in etcd.
func (c *Config) replaceZeros() {
	c.SnapshotCount = cmp.Or(c.SnapshotCount, defaults.SnapshotCount)
	c.SnapshotCatchUpEntries = cmp.Or(c.SnapshotCatchUpEntries, defaults.SnapshotCatchUpEntries)
	c.QuotaBackendBytes = cmp.Or(c.QuotaBackendBytes, defaults.QuotaBackendBytes)
	c.WatchProgressInterval = cmp.Or(c.WatchProgressInterval, defaults.WatchProgressInterval)
	c.WarningUnaryRequestDuration = cmp.Or(c.WarningUnaryRequestDuration, defaults.WarningUnaryRequestDuration)
	c.BackendBatchInterval = cmp.Or(c.BackendBatchInterval, sqldb.DefaultCommitInterval)
}

// The bounds of --backend-batch-interval. Beyond them, nothing is gained.
const minBatchInterval, maxBatchInterval = 10 * time.Millisecond, time.Hour

// The bounds of --watch-progress-notify-interval. The lower bound is etcd's. The upper bound leaves room for the random
// part that each watch stream adds, because an overflow would send notifications without a pause.
const minProgressInterval, maxProgressInterval = 100 * time.Millisecond, 100 * 365 * 24 * time.Hour

// clamp moves the values that etcd accepts into the range that the layers below can serve.
func (c *Config) clamp() {
	c.RaftReadTimeout = max(c.RaftReadTimeout, rafthttp.DefaultConnReadTimeout)
	c.RaftWriteTimeout = max(c.RaftWriteTimeout, rafthttp.DefaultConnWriteTimeout)
	c.KeepAliveMinTime = max(c.KeepAliveMinTime, 0)
	c.KeepAliveInterval = max(c.KeepAliveInterval, 0)
	c.KeepAliveTimeout = max(c.KeepAliveTimeout, 0)
	c.BackendBatchInterval = min(max(c.BackendBatchInterval, minBatchInterval), maxBatchInterval)
	if c.WatchProgressInterval > 0 { // checkTimes rejects a negative interval
		c.WatchProgressInterval = min(max(c.WatchProgressInterval, minProgressInterval), maxProgressInterval)
	}
	// People turn these limits off with the largest uint, but the layers count in int.
	c.MaxTxnOps = min(c.MaxTxnOps, math.MaxInt)
	c.MaxWALs = min(c.MaxWALs, math.MaxInt)
	c.MaxSnapshots = min(c.MaxSnapshots, math.MaxInt)
	if c.MaxRequestBytes > maxEntryBytes {
		c.warn("SQLite can't store a request of --max-request-bytes; using a smaller limit",
			zap.Uint("max-request-bytes", c.MaxRequestBytes), zap.Uint("limit", maxEntryBytes))
		c.MaxRequestBytes = maxEntryBytes
	}
}

func (c *Config) readCompaction() (err error) {
	if c.AutoCompaction, err = compactor.ParseRetention(c.AutoCompactionMode, c.AutoCompactionRetention); err != nil {
		return err
	}
	_, notNumber := strconv.Atoi(c.AutoCompactionRetention)
	return faultIf(c.AutoCompaction.Revisions > 0 && notNumber != nil,
		"--auto-compaction-retention=%s is a duration, which revision mode would read as %d revisions. "+
			"Pass a number of revisions, or set --auto-compaction-mode=periodic",
		c.AutoCompactionRetention, c.AutoCompaction.Revisions)
}

func (c *Config) readQuotaLimits() (err error) {
	if c.Limits, err = quota.ParseLimits(c.QuotaLimits); err != nil {
		return fmt.Errorf("--quota-limits: %w", err)
	}
	return nil
}

// defaultHistoryRetention keeps a day. Events and Leases change all the time and say little later. Secrets are kept,
// because hardly any application comes back without them.
const defaultHistoryRetention = "24h,1GiB,events=0,leases=0"

func (c *Config) readHistory() (err error) {
	if c.History, err = past.ParseRetention(c.HistoryRetention); err != nil {
		return fmt.Errorf("--history-retention: %w", err)
	}
	return nil
}

// advertiseDefaultHost advertises this machine's default address, as etcd does, if the member listens on 0.0.0.0 and no
// advertised URL is set.
func (c *Config) advertiseDefaultHost() {
	for _, on := range []struct {
		listen    types.URLs
		advertise *types.URLs
		def       string
	}{{c.ListenPeerURLs, &c.InitialAdvertisePeerURLs, defaultPeerURLs}, {c.ListenClientURLs, &c.AdvertiseClientURLs, defaultClientURLs}} {
		if on.listen[0].Hostname() != "0.0.0.0" || on.advertise.String() != on.def {
			continue
		}
		host, err := netutil.GetDefaultHost()
		if err != nil {
			c.note("failed to detect default host", zap.Error(err))
			return
		}
		c.note("detected default host for advertise", zap.String("host", host))
		*on.advertise = types.URLs{{Scheme: (*on.advertise)[0].Scheme, Host: net.JoinHostPort(host, on.listen[0].Port())}}
	}
}

// faultIf returns an error if wrong is true.
func faultIf(wrong bool, format string, args ...any) error {
	if !wrong {
		return nil
	}
	return fmt.Errorf(format, args...)
}

func (c *Config) checkBootstrap() error {
	usesDiscovery := c.DiscoverySRV != "" || len(c.Discovery.Endpoints) > 0
	return errors.Join(
		faultIf(c.Name == "", "--name is empty"),
		c.checkDiscovery(),
		faultIf(c.AutoJoin && usesDiscovery, "--auto-join can't be combined with discovery. List the members in --initial-cluster instead"),
		faultIf(c.AutoJoin && !c.PreVote, "--auto-join needs --pre-vote. Without it, an initial member that is still waiting for its "+
			"peers can't be distinguished from a member that has already served clients"),
		faultIf(c.MaxLearners <= 0 || c.MaxLearners > math.MaxInt32, "--max-learners=%d is not between 1 and %d", c.MaxLearners, math.MaxInt32),
	)
}

func (c *Config) checkTimes() error {
	return errors.Join(
		faultIf(c.HeartbeatMillis == 0, "--heartbeat-interval must be >0 (set to %dms)", c.HeartbeatMillis),
		faultIf(c.ElectionMillis == 0, "--election-timeout must be >0 (set to %dms)", c.ElectionMillis),
		faultIf(c.ElectionMillis/5 < c.HeartbeatMillis, "--election-timeout[%vms] should be at least as 5 times as --heartbeat-interval[%vms]", c.ElectionMillis, c.HeartbeatMillis),
		faultIf(c.ElectionMillis > maxElectionMillis, "--election-timeout[%vms] is too long, and should be set less than %vms", c.ElectionMillis, maxElectionMillis),
		faultIf(c.CorruptCheckTime < 0, "--corrupt-check-time=%v is negative. To turn the check off, set it to 0", c.CorruptCheckTime),
		faultIf(c.ClientSnapshotStallTimeout <= 0, "--client-snapshot-stall-timeout=%v must be above 0", c.ClientSnapshotStallTimeout),
		faultIf(c.WatchProgressInterval < 0, "--watch-progress-notify-interval=%v is negative. For the default, set it to 0",
			c.WatchProgressInterval),
		faultIf(c.DowngradeCheckTime < 0, "--downgrade-check-time=%v is negative. To turn the check off, set it to 0",
			c.DowngradeCheckTime),
		faultIf(c.CompactHashCheckTime <= 0, "--compact-hash-check-time must be >0 (set to %v)", c.CompactHashCheckTime),
		faultIf(c.WarningApplyDuration < 0, "--warning-apply-duration=%v is negative. To log every entry, set it to 0",
			c.WarningApplyDuration),
		faultIf(c.WarningUnaryRequestDuration < 0, "--warning-unary-request-duration=%v is negative. To log every request, set it to 1ns",
			c.WarningUnaryRequestDuration),
	)
}

// maxElectionMillis is etcd's.
const maxElectionMillis = 50000

// maxEntryBytes is SQLite's limit for a row, less room for the columns besides key and value. A larger entry would be
// committed, and then no member could store it.
const maxEntryBytes = 1_000_000_000 - 1<<20

// MinBudget is what a member needs that has few objects and is busy.
const MinBudget = 64 << 20

// maxReserveBytes leaves room for the thresholds of package space, which are multiples of the reserve.
const maxReserveBytes = 1 << 60

func (c *Config) checkLimits() error {
	return errors.Join(
		faultIf(c.MaxTxnOps == 0, "--max-txn-ops must be above 0"),
		faultIf(c.MemoryBudget != 0 && c.MemoryBudget < MinBudget, "--memory-budget=%d is below the minimum of %d bytes",
			c.MemoryBudget, MinBudget),
		faultIf(c.MaxRangeBytesInFlight < 0, "--max-range-bytes-in-flight=%d is negative. For the default, set it to 0",
			c.MaxRangeBytesInFlight),
		faultIf(c.DiskReserveBytes < 0, "--disk-reserve-bytes=%d is negative. To turn the reserve off, set it to 0", c.DiskReserveBytes),
		faultIf(c.DiskReserveBytes > maxReserveBytes, "--disk-reserve-bytes=%d is larger than any disk. "+
			"Set it to the free space below which writes are to be rejected", c.DiskReserveBytes),
		faultIf(c.SpareSnapshotMaxBytes < 0, "--spare-snapshot-max-bytes=%d is negative. To turn the spare snapshot off, set it to 0",
			c.SpareSnapshotMaxBytes),
		faultIf(c.MaxRequestBytes == 0, "--max-request-bytes must be above 0"),
		faultIf(c.ScrubInterval < 0, "--scrub-interval=%s is negative. To turn periodic scrubs off, set it to 0", c.ScrubInterval),
		faultIf(c.CompactionBatchLimit < 0, "--compaction-batch-limit=%d is negative. For the default, set it to 0",
			c.CompactionBatchLimit),
		faultIf(c.Metrics != "basic" && c.Metrics != "extensive", "--metrics=%s must be basic or extensive", c.Metrics),
	)
}

// checkURLs returns an error for each URL that can't be listened on or advertised.
func (c *Config) checkURLs() error {
	var faults []error
	// etcd requires the advertised URLs on the command line, but not in a file.
	if c.ConfigFile == "" && c.Given["listen-client-urls"] && !c.Given["advertise-client-urls"] {
		faults = append(faults, errors.New("--advertise-client-urls is required when --listen-client-urls is set explicitly"))
	}
	for _, urls := range []struct {
		flag string
		list types.URLs
	}{
		{"listen-client-urls", c.ListenClientURLs}, {"listen-client-http-urls", c.ListenClientHTTPURLs},
		{"listen-metrics-urls", c.ListenMetricsURLs}, {"listen-peer-urls", c.ListenPeerURLs},
	} {
		for _, u := range urls.list {
			faults = append(faults, checkListenURL(urls.flag, u))
		}
	}
	for _, u := range c.ListenClientHTTPURLs {
		twice := slices.ContainsFunc(c.ListenClientURLs, func(other url.URL) bool { return other.Host+other.Path == u.Host+u.Path })
		faults = append(faults, faultIf(twice, "cannot bind both --listen-client-urls and --listen-client-http-urls on the same url %s", u.String()))
	}
	for _, u := range c.InitialAdvertisePeerURLs {
		// Members connect to a socket through rafthttp. It takes the URL's "host:port" for a file in the working
		// directory.
		isHostAndPort := u.Port() != "" && u.Path == ""
		faults = append(faults, faultIf(IsSocket(u) && !isHostAndPort,
			"--initial-advertise-peer-urls must have the form %s://host:port for a socket, or other members can't connect (got %s)",
			u.Scheme, u.String()))
	}
	faults = append(faults,
		checkAdvertised(`--initial-advertise-peer-urls %q must be "host:port" (%w)`, c.InitialAdvertisePeerURLs),
		checkAdvertised(`--advertise-client-urls %q must be in the format "host:port", "unix:/path/to/socket" or "unixs:/path/to/socket" (%w)`, c.AdvertiseClientURLs))
	return errors.Join(faults...)
}

// checkAdvertised returns an error if a URL has no host to connect to.
func checkAdvertised(format string, urls types.URLs) error {
	for _, u := range urls {
		if !IsSocket(u) && u.Hostname() == "" {
			return fmt.Errorf(format, urls.String(), fmt.Errorf("unexpected empty host (%s)", u.String()))
		}
	}
	return nil
}

// checkListenURL returns an error if the host is neither an IP address nor localhost, as in etcd.
func checkListenURL(flagName string, u url.URL) error {
	if IsSocket(u) {
		return nil
	}
	host := u.Hostname()
	return faultIf(host != "localhost" && !isIP(host), "--%s: expected IP in URL for binding (%s)", flagName, u.String())
}

func isIP(host string) bool {
	_, err := netip.ParseAddr(host)
	return err == nil
}

// ClientURLs returns all URLs on which clients are served.
func (c *Config) ClientURLs() types.URLs {
	return slices.Concat(c.ListenClientURLs, c.ListenClientHTTPURLs)
}

// IsSocket says whether a URL names a Unix socket.
func IsSocket(u url.URL) bool { return u.Scheme == "unix" || u.Scheme == "unixs" }

// Dir names the member's directories.
func (c *Config) Dir() datadir.Dir { return datadir.New(c.DataDir, c.WALDir) }
