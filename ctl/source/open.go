// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"errors"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/datadir"
)

// Source has versions of objects, and knows below which prefixes they are.
type Source interface {
	versions.Source
	// Prefixes is as that of versions.Member.
	Prefixes(ctx context.Context, expected string) ([]string, error)
}

// Open returns the versions of objects in the source that the flags name.
func (o *Flags) Open(ctx context.Context) (source Source, err error) {
	if _, err = o.ReadKeys(); err != nil {
		return nil, err
	}
	o.member = nil
	o.warnOfWALDir()
	switch {
	case o.Etcd.HasWAL() && o.timeline != 0:
		err = errors.New("--timeline can't be combined with --etcd-wal. Remove --timeline")
	case o.Etcd.HasWAL():
		source, err = o.Etcd.openWAL(ctx)
	case o.Snapshot != "" && o.Etcd.Undo != nil && o.Etcd.Undo.NeedsPresent:
		source, err = o.Etcd.openSnapshotWithPresent(ctx)
	case o.dataDir == "" && o.namesLocation(ctx):
		source, err = o.openLocation(ctx)
	case o.timeline != 0 && o.fallback == nil:
		err = errors.New("--timeline needs --snapshot with a backup location")
	case o.timeline != 0 && !o.fallback.Changed:
		err = errors.New("--timeline needs a backup location. Pass the location with --fallback")
	case o.dataDir != "" || o.Snapshot != "":
		source, err = o.openFileWithTimes(ctx)
	default:
		o.member, err = o.connect(ctx)
		source = o.member
	}
	if err != nil {
		return nil, err
	}
	return o.withKeys(source), nil
}

func (o *Flags) connect(ctx context.Context) (*runningMember, error) {
	client, err := o.env.Connection.Connect(ctx)
	if err != nil {
		return nil, err
	}
	member, err := versions.NewMember(ctx, client, o.env.Connection.CommandTimeout)
	if err != nil {
		return nil, errors.Join(err, client.Close())
	}
	member.CertificateUser = o.env.Connection.CommonName
	member.Relays = o.env.Connection.Relays
	return &runningMember{Member: member, etcd: &o.Etcd}, nil
}

// connectToOne returns a client of the first member that answers, because a snapshot comes from one member.
func (o *Flags) connectToOne(ctx context.Context) (*clientv3.Client, *pb.StatusResponse, error) {
	client, err := o.env.Connection.Connect(ctx)
	if err != nil {
		return nil, nil, err
	}
	endpoint := client.Endpoints()[0]
	client.SetEndpoints(endpoint)
	status, err := o.env.Connection.Status(ctx, client, endpoint) // a download has no time limit
	if err != nil {
		return nil, nil, errors.Join(o.env.Connection.Explain(endpoint, err), client.Close())
	}
	return client, status, nil
}

// Runs says whether the open source is a running member.
func (o *Flags) Runs() bool { return o.member != nil }

// Renew lets the open source know the writes since it was opened, if it is a running member.
func (o *Flags) Renew(ctx context.Context) error {
	if !o.Runs() {
		return nil
	}
	return o.member.Renew(ctx, o.env.Connection.CommandTimeout)
}

// openFile opens the store of a member that does not run, or of a snapshot.
func (o *Flags) openFile(ctx context.Context) (*versions.Store, error) {
	file, err := o.OpenStore(ctx, (*datadir.Stopped).CopyHistory)
	if err != nil {
		return nil, err
	}
	if file.InUse {
		return nil, errors.Join(fmt.Errorf("the data directory %s is in use by a running member. "+
			"Connect to that member with --endpoints instead", o.dataDir), file.Close())
	}
	return file.versions(ctx)
}

// openFileWithTimes is openFile, and takes the times from the Leases if the store has none, as one in etcd's format.
func (o *Flags) openFileWithTimes(ctx context.Context) (Source, error) {
	store, err := o.openFile(ctx)
	if err != nil {
		return nil, err
	}
	// A query reports the error.
	if p, err := PeriodAt(ctx, store, versions.Query{}, versions.Newest); err == nil && p.OldestTime.IsZero() {
		return o.Etcd.withLeaseTimes(store, false), nil
	}
	return store, nil
}
