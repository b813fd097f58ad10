// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/coreos/go-semver/semver"
	"github.com/jonboulle/clockwork"
	etcdversion "go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/client/pkg/v3/types"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/newcluster"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/sqlstore/sqldb"
)

// liveCluster is a source: a cluster that serves writes. A migration takes a snapshot and follows a watch until the
// clients of the cluster have been stopped. The member at the target founds a new cluster, and revisions stay.
type liveCluster struct {
	*cli.Env
	endpoint string
	cluster  newcluster.Cluster
	// idle is the time without a write after which the copy counts as complete.
	idle time.Duration
}

// isEndpoint says whether --from names a running server.
func isEndpoint(from string) bool {
	return strings.HasPrefix(from, "http://") || strings.HasPrefix(from, "https://")
}

func (l *liveCluster) describe(ctx context.Context) (summary, error) {
	s, err := l.status(ctx)
	if err != nil {
		return s, err
	}
	client, err := l.Connection.Connect(ctx, l.endpoint)
	if err != nil {
		return s, err
	}
	defer func() { _ = client.Close() }() // it only asked
	var meter Meter
	for key, more := "\x00", true; more; {
		bounded, cancel := context.WithTimeout(ctx, l.Connection.CommandTimeout)
		page, err := client.Get(bounded, key, clientv3.WithFromKey(), clientv3.WithLimit(measuredKeys), clientv3.WithSerializable())
		cancel()
		if err != nil {
			return s, fmt.Errorf("cannot read the keys of the source cluster to measure their size: %w", err)
		}
		for _, kv := range page.Kvs {
			meter.Write(kv.Key, len(kv.Value))
			key = string(kv.Key) + "\x00"
		}
		more = page.More
	}
	s.Limits = meter.Limits(s.StoreBytes)
	s.Least.MaxRequestBytes = meter.Least().MaxRequestBytes
	return s, nil
}

// measuredKeys is the size of a page of describe, as of kube-apiserver's own lists.
const measuredKeys = 500

// status is describe without the limits for which all objects must be read.
func (l *liveCluster) status(ctx context.Context) (summary, error) {
	client, err := l.Connection.Connect(ctx, l.endpoint)
	if err != nil {
		return summary{}, err
	}
	defer func() { _ = client.Close() }() // it only asked
	ctx, cancel := context.WithTimeout(ctx, l.Connection.CommandTimeout)
	defer cancel()
	endpoint := client.Endpoints()[0]
	status, err := l.Connection.Status(ctx, client, endpoint)
	if err != nil {
		return summary{}, l.Connection.Explain(endpoint, err)
	}
	if server, err := semver.NewVersion(status.Version); err == nil && server.LessThan(etcdversion.V3_5) {
		return summary{}, fmt.Errorf("%s runs etcd %s, which cannot report whether users or roles change during the copy. "+
			"Upgrade the source cluster to etcd 3.5, or restore a snapshot of that cluster instead", endpoint, server)
	}
	members, err := client.MemberList(ctx)
	if err != nil {
		return summary{}, fmt.Errorf("cannot list the members of the source cluster: %w", err)
	}
	leases, err := client.Leases(ctx)
	if err != nil {
		return summary{}, fmt.Errorf("cannot list the leases of the source cluster: %w", err)
	}
	return summary{
		Founds: true, Directory: endpoint, Server: "running", ClusterVersion: status.Version, Revision: status.Header.Revision,
		MemberID: types.ID(status.Header.MemberId).String(), ClusterID: types.ID(status.Header.ClusterId).String(),
		Members: len(members.Members), Leases: len(leases.Leases), Alarms: []string{}, StoreBytes: status.DbSize,
		TemporaryBytes: status.DbSize, // the snapshot
		// The copy also gets the old versions, which a list of the keys does not show.
		Least: Limits{QuotaBackendBytes: status.DbSizeInUse},
	}, nil
}

func (l *liveCluster) migrate(ctx context.Context, to target) error {
	if to.kind != datadir.Keelson {
		return errors.New("a running cluster cannot be copied to an etcd data directory. " +
			"To copy the cluster to a keelson data directory, remove the prefix etcd: from --to")
	}
	s, err := l.status(ctx)
	if err != nil {
		return err
	}
	founding, err := l.cluster.FoundingFrom(ctx, s.ClusterID)
	if err != nil {
		return err
	}
	if len(founding.Founders) > 1 { // two copies are never of the same moment
		return errors.New("--initial-cluster lists several members, but a running cluster can only be copied to a single member. " +
			"List only that member, and add the others afterwards with 'etcdctl member add'")
	}
	client, err := l.Connection.Connect(ctx, l.endpoint)
	if err != nil {
		return err
	}
	c := &liveCopy{env: l.Env, client: client, idle: l.idle}
	err = to.Found(ctx, founding, func(path string) error { return c.write(ctx, path) }, zap.NewNop())
	return errors.Join(err, client.Close())
}

// liveCopy makes a keelson database of a running cluster.
type liveCopy struct {
	env    *cli.Env
	client *clientv3.Client
	idle   time.Duration
	// revision is the newest that the copy has.
	revision int64
}

// errUsersChanged ends a copy, because a watch does not tell of users and roles.
var errUsersChanged = errors.New("users or roles of the source cluster changed during the copy. Run the command again")

// write writes the database to path, at which there must be no file.
func (c *liveCopy) write(ctx context.Context, path string) error {
	before, err := c.authRevision(ctx)
	if err != nil {
		return err
	}
	if err := c.writeSnapshot(ctx, path); err != nil {
		return err
	}
	options := sqldb.Options{Path: path, Clock: clockwork.NewRealClock()}
	return sqldb.Amend(ctx, options, func(b *sqldb.Builder, state *sqldb.State) error {
		c.revision = state.Revision
		leases, err := c.followWithLeases(ctx, b)
		if err != nil {
			return err
		}
		for _, l := range state.Leases {
			b.Batch.Leases = append(b.Batch.Leases, sqldb.LeaseChange{Op: sqldb.Delete, Lease: l})
		}
		b.Batch.Leases = append(b.Batch.Leases, leases...)
		after, err := c.authRevision(ctx)
		if err == nil && after != before {
			err = errUsersChanged
		}
		if err != nil {
			return err
		}
		return c.writeCompacted(ctx, b)
	})
}

// writeCompacted takes over the compacted revision, which a watch does not tell. The hash of a store depends on it.
func (c *liveCopy) writeCompacted(ctx context.Context, b *sqldb.Builder) error {
	hash, err := c.client.HashKV(ctx, c.client.Endpoints()[0], 0)
	if err != nil {
		return fmt.Errorf("cannot get the compacted revision of the source cluster: %w", err)
	}
	if hash.CompactRevision > 0 {
		b.Batch.Settings = append(b.Batch.Settings, sqldb.Setting{Name: sqldb.SettingCompactScheduled, Int: hash.CompactRevision})
	}
	return nil
}

// authRevision returns the number of changes of users and roles. It is the first question to the cluster.
func (c *liveCopy) authRevision(ctx context.Context) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, c.env.Connection.CommandTimeout)
	defer cancel()
	status, err := c.client.AuthStatus(ctx)
	if err != nil {
		return 0, fmt.Errorf("cannot get the authentication status of %s: %w", c.client.Endpoints()[0], err)
	}
	return status.AuthRevision, nil
}

// writeSnapshot writes the database as of a snapshot.
func (c *liveCopy) writeSnapshot(ctx context.Context, path string) error {
	if _, err := source.DescribeMember(ctx, c.env, c.client); err != nil { // a download has no time limit
		return err
	}
	return source.DownloadStore(ctx, c.env, c.client, path)
}

// followWithLeases adds the writes since the snapshot, and returns the leases, with the time that they have left. Each
// lease that a key of the copy names is among them.
func (c *liveCopy) followWithLeases(ctx context.Context, b *sqldb.Builder) ([]sqldb.LeaseChange, error) {
	for {
		if err := c.follow(ctx, b); err != nil {
			return nil, err
		}
		leases, err := c.leases(ctx)
		if err != nil {
			return nil, err
		}
		// A lease that ended before it was listed has deleted its keys, which the copy still has.
		if behind, err := c.behind(ctx); err != nil || behind == 0 {
			return leases, err
		}
	}
}

// follow adds the writes since the copy's revision.
func (c *liveCopy) follow(ctx context.Context, b *sqldb.Builder) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	events := c.client.Watch(clientv3.WithRequireLeader(ctx), "\x00", clientv3.WithFromKey(), clientv3.WithRev(c.revision+1))
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	quiet, told := time.Now(), time.Time{}
	for {
		select {
		case response, ok := <-events:
			if !ok {
				return errors.Join(errors.New("the watch on the source cluster ended before the copy was complete"), ctx.Err())
			}
			if err := response.Err(); err != nil {
				return fmt.Errorf("cannot watch the source cluster from revision %d: %w", c.revision+1, err)
			}
			if err := c.add(b, response.Events); err != nil {
				return err
			}
			quiet = time.Now()
		case <-tick.C:
			behind, err := c.behind(ctx)
			if err != nil {
				return err
			}
			if behind == 0 && time.Since(quiet) >= c.idle {
				return nil
			}
			if time.Since(told) >= cli.ProgressInterval {
				told = time.Now()
				fmt.Fprintf(c.env.Err, "copied up to revision %d, %d behind the source. Stop all clients that write to finish the copy\n",
					c.revision, behind)
			}
		}
	}
}

// behind returns the number of revisions that the copy lacks.
func (c *liveCopy) behind(ctx context.Context) (int64, error) {
	// A linearizable read of a key that can't exist, since the status may be that of a member that lags.
	r, err := c.client.Get(ctx, "\x00", clientv3.WithCountOnly())
	if err != nil {
		return 0, fmt.Errorf("cannot get the current revision of the source cluster: %w", err)
	}
	return r.Header.Revision - c.revision, nil
}

// add adds the events of whole revisions.
func (c *liveCopy) add(b *sqldb.Builder, events []*clientv3.Event) error {
	sub := int64(0)
	for _, e := range events {
		if e.Kv.ModRevision != c.revision {
			c.revision, sub = e.Kv.ModRevision, 0
		}
		row := sqldb.Row{Revision: e.Kv.ModRevision, Sub: sub, Key: e.Kv.Key, Tombstone: e.Type == clientv3.EventTypeDelete}
		if !row.Tombstone {
			row.CreateRevision, row.Version, row.Lease = e.Kv.CreateRevision, e.Kv.Version, e.Kv.Lease
			row.Value = append([]byte{}, e.Kv.Value...) // not nil
		}
		if err := b.Add(row); err != nil {
			return err
		}
		sub++
	}
	return nil
}

func (c *liveCopy) leases(ctx context.Context) (changes []sqldb.LeaseChange, err error) {
	leases, err := c.client.Leases(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot list the leases of the source cluster: %w", err)
	}
	for _, l := range leases.Leases {
		ttl, err := c.client.TimeToLive(ctx, l.ID)
		if err != nil {
			return nil, fmt.Errorf("cannot get the remaining TTL of lease %x from the source cluster: %w", l.ID, err)
		}
		if ttl.GrantedTTL > 0 { // it exists, perhaps in its last second; 0 left would mean its whole time
			lease := sqldb.Lease{ID: int64(l.ID), TTL: ttl.GrantedTTL, Remaining: max(ttl.TTL, 1)}
			changes = append(changes, sqldb.LeaseChange{Lease: lease})
		}
	}
	return changes, nil
}
