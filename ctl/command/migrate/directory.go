// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/jonboulle/clockwork"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.uber.org/zap"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/internal/space"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/sqldb"
)

// directory is a source: the data directory of a member that does not run.
type directory struct {
	target
	rollsBack   bool // describe must check that the member can go to etcd
	etcdVersion string
	tempDir     string
	logger      *zap.Logger
}

// summary describes a member.
type summary struct {
	Directory string `json:"directory"`
	// Founds says that the source is not a member's directory, so that the migration founds a new cluster.
	Founds         bool         `json:"-"`
	Server         datadir.Kind `json:"server"`
	MemberID       string       `json:"memberID"`
	ClusterID      string       `json:"clusterID"`
	ClusterVersion string       `json:"clusterVersion"`
	Revision       int64        `json:"revision"`
	// Replayed is the number of log entries that the next start replays.
	Replayed   uint64   `json:"replayedEntries"`
	Members    int      `json:"members"`
	Leases     int      `json:"leases"`
	Users      int      `json:"users"`
	Roles      int      `json:"roles"`
	Auth       bool     `json:"authEnabled"`
	Alarms     []string `json:"alarms"`
	StoreBytes int64    `json:"storeBytes"`
	LogBytes   int64    `json:"logBytes"`
	// Limits are the values of two flags with which a server takes writes to this store.
	Limits Limits `json:"limits"`
	// Least are the values below which a server rejects writes from the start.
	Least Limits `json:"-"`
	// TemporaryBytes is the size of what the migration writes beside the new store, and removes.
	TemporaryBytes int64 `json:"-"`
	// EtcdBytes is the size of the rows in etcd's file. It may be many times StoreBytes, because etcd's values share no
	// bytes.
	EtcdBytes int64 `json:"-"`
}

func (s *summary) rows() [][]string {
	rows := [][]string{
		{"directory", s.Directory}, {"server", string(s.Server)}, {"revision", fmt.Sprint(s.Revision)},
		{"leases", fmt.Sprint(s.Leases)}, {"store", humanize.IBytes(uint64(s.StoreBytes))},
		{"--quota-backend-bytes", fmt.Sprint(s.Limits.QuotaBackendBytes, " is enough")},
		{"--max-request-bytes", fmt.Sprint(s.Limits.MaxRequestBytes, " is enough")},
	}
	if s.Founds {
		return rows // the rest belongs to a member's directory
	}
	alarms := "none"
	if len(s.Alarms) > 0 {
		alarms = strings.Join(s.Alarms, ", ")
	}
	return append(rows, [][]string{
		{"write-ahead log", humanize.IBytes(uint64(s.LogBytes))}, {"entries to replay", fmt.Sprint(s.Replayed)},
		{"users, roles", fmt.Sprintf("%d, %d", s.Users, s.Roles)}, {"alarms", alarms},
		{"member id", s.MemberID}, {"cluster id", s.ClusterID}, {"members", fmt.Sprint(s.Members)},
		{"cluster version", cmp.Or(s.ClusterVersion, "set by the first start")},
	}...)
}

func (d *directory) describe(ctx context.Context) (_ summary, err error) {
	found, err := d.open(ctx, d.tempDir)
	if err != nil {
		return summary{}, err
	}
	defer func() { err = errors.Join(err, found.Close()) }()
	if err = found.LogErr; found.Kind == datadir.Etcd {
		err = found.CheckTakeOver(d.Dir)
	}
	if err != nil {
		return summary{}, err
	}
	if err := found.CheckVersion(d.etcdVersion); err != nil {
		return summary{}, fmt.Errorf("%s: %w", d.Data, err)
	}
	if d.rollsBack && d.etcdVersion == "" {
		if err := found.CheckWithoutVersion(); err != nil {
			return summary{}, err
		}
	}
	s := summary{
		Directory: d.Data, Server: found.Kind, ClusterVersion: found.ClusterVersion,
		MemberID: types.ID(found.MemberID).String(), ClusterID: types.ID(found.ClusterID).String(),
		Revision: found.State.Revision, Replayed: found.LastIndex - min(found.LastIndex, found.State.AppliedIndex),
		Leases: len(found.State.Leases), Users: len(found.State.Users), Roles: len(found.State.Roles), Alarms: []string{},
		StoreBytes: found.StoreBytes, LogBytes: found.LogBytes, Members: datadir.CountMembers(&found.State),
		Auth: found.State.Settings[sqldb.SettingAuthEnabled].Int != 0,
	}
	for _, a := range found.State.Alarms {
		s.Alarms = append(s.Alarms, fmt.Sprintf("%s of %s", a.Kind, types.ID(a.MemberID)))
	}
	var meter Meter
	err = archive.Scan(ctx, found.Path, func(r sqldb.Row) error {
		meter.Write(r.Key, len(r.Value))
		return nil
	})
	for _, e := range found.Entries {
		meter.Request(len(e.GetData()))
	}
	s.Limits, s.EtcdBytes = meter.Limits(s.StoreBytes+found.State.SavedBytes()), meter.EtcdBytes()
	s.Least = meter.Least()
	return s, err
}

// open opens the member in the directory for reading.
func (t target) open(ctx context.Context, tempDir string) (*datadir.Stopped, error) {
	if _, err := os.Stat(t.Data); err != nil {
		return nil, fmt.Errorf("%s holds no member: %w. Pass the directory that the server uses as its --data-dir", t.Data, err)
	}
	member, err := t.OpenStopped(ctx, tempDir)
	return member, source.SpaceError(err)
}

func (d *directory) migrate(ctx context.Context, to target) error {
	here := to.Dir == d.Dir
	if _, err := os.Stat(d.Store()); err == nil && here && to.kind == datadir.Etcd {
		return d.GiveBack(ctx, d.etcdVersion, d.logger) // which needs no temporary copy
	}
	// This creates nothing in a mistyped directory: a server would begin a cluster there.
	found, err := d.open(ctx, d.tempDir)
	if err != nil {
		return err
	}
	switch {
	case !here && to.kind == datadir.Etcd:
		return errors.Join(found.CopyToEtcd(ctx, to.Dir, d.etcdVersion, d.logger), found.Close())
	case !here:
		return errors.Join(found.CopyToKeelson(ctx, to.Dir, clockwork.NewRealClock(), d.logger), found.Close())
	}
	if err := found.Close(); err != nil || found.Kind == datadir.Keelson {
		return err
	}
	if to.kind == datadir.Etcd {
		return d.GiveBack(ctx, d.etcdVersion, d.logger)
	}
	lock, err := disk.LockDir(d.Data)
	if err != nil {
		return err
	}
	return errors.Join(d.TakeOver(ctx, clockwork.NewRealClock(), d.logger), lock.Release())
}

// plan is what a migration would do.
type plan struct {
	From  summary  `json:"from"`
	To    string   `json:"to"`
	Steps []string `json:"steps"`
	// NeededBytes is the free space that the migration may need. FreeBytes is that of the target's file system,
	// 2^62 if it reports no limit.
	NeededBytes int64  `json:"neededBytes"`
	FreeBytes   uint64 `json:"freeBytes"`
	// Seconds is an estimate.
	Seconds int64 `json:"estimatedSeconds"`
}

// bytesPerSecond is the rate at which a slow machine converts a store.
const bytesPerSecond = 20 << 20

func newPlan(s summary, to target) (plan, error) {
	store, spare := s.StoreBytes, int64(0)
	if to.kind == datadir.Etcd {
		store, spare = max(store, s.EtcdBytes), boltfile.SpareBytes
	}
	p := plan{From: s, To: to.String(), NeededBytes: store + spare + s.TemporaryBytes, Seconds: 1 + store/bytesPerSecond}
	if to.Data != s.Directory && to.WAL == datadir.New(to.Data, "").WAL {
		p.NeededBytes += wal.SegmentSizeBytes // of the new log
	}
	var err error
	if p.FreeBytes, err = freeBytes(to.Data); err != nil {
		return p, err
	}
	switch {
	case s.Founds:
		p.Steps = []string{"create the first member of a new cluster in " + to.Data, "revisions and leases are preserved"}
	case to.Data != s.Directory:
		p.Steps = []string{"create the member in " + to.Data, s.Directory + " stays unchanged. Never run both copies of the member"}
	case to.kind == datadir.Etcd:
		p.Steps = []string{"write etcd's store " + to.Backend(), "move keelson's store to " + to.KeptStore()}
	case s.Server == datadir.Keelson:
		p.Steps, p.NeededBytes = []string{"nothing to do, because the member already uses keelson's store"}, 0
	default:
		if s.Auth && s.Members > 1 { // older members decide differently about some requests
			p.Steps = []string{"first upgrade all members to etcd 3.5.36, 3.6.11 or later, because authentication is enabled"}
		}
		p.Steps = append(p.Steps, "write keelson's store "+to.Store(), "etcd's store is kept until you run 'keelsonctl migrate finish'")
	}
	if flags := s.Limits.Flags(); flags != nil {
		p.Steps = append(p.Steps, fmt.Sprintf("start %s with at least %s, because it rejects writes with its default limits",
			to.kind, strings.Join(flags, " ")))
	}
	return p, nil
}

// checkSpace returns an error if the target's file system may have too little free space.
func (p plan) checkSpace() error {
	if uint64(p.NeededBytes) <= p.FreeBytes {
		return nil
	}
	return fmt.Errorf("the migration may need %s of disk space, but only %s is free. Free up space on the disk of %s, and retry",
		humanize.IBytes(uint64(p.NeededBytes)), humanize.IBytes(p.FreeBytes), strings.TrimPrefix(p.To, etcdPrefix))
}

// freeBytes returns the free space of the file system on which path is, or will be.
func freeBytes(path string) (uint64, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return 0, err
	}
	for ; ; path = filepath.Dir(path) {
		free, err := space.Free(path)
		if !errors.Is(err, fs.ErrNotExist) || path == filepath.Dir(path) {
			return uint64(free), err
		}
	}
}

func (p plan) table() cli.Table {
	room := " of " + humanize.IBytes(p.FreeBytes) + " free"
	if p.FreeBytes == space.Unbounded {
		room = "; the file system reports no limit"
	}
	rows := append(p.From.rows(), []string{"needs", humanize.IBytes(uint64(p.NeededBytes)) + room},
		[]string{"takes about", (time.Duration(p.Seconds) * time.Second).String()})
	for i, step := range p.Steps {
		rows = append(rows, []string{fmt.Sprint("step ", i+1), step})
	}
	return cli.Table{Header: []string{"MEMBER", ""}, Rows: rows}
}
