// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/datadir"
)

// Options say what a command wants of its source.
type Options struct {
	// Undo is nil for a command that only shows objects.
	Undo *Undo
	// AsStored leaves the decryption to the command.
	AsStored bool
	// MasksSecrets says that the command never shows or writes the content of a Secret.
	MasksSecrets bool
	// Namespace is that of the command, in which the history service checks the user's roles. It is empty for all.
	Namespace string
}

// Undo says what undelete and revert want.
type Undo struct {
	// NeedsPresent refuses files without the running etcd.
	NeedsPresent bool
	// OtherCluster says that the running etcd may have another history.
	OtherCluster bool
	// Partial accepts a WAL whose end can't be read, or is out of step.
	Partial bool
	// HasFallback says that the user has passed a backup location with --fallback, to which --timeline may apply.
	HasFallback bool
}

// opener opens the source of one command, which may do so several times.
type opener struct {
	*Flags
	Options
	keys    Keys     // they are read once, because a file may be a pipe
	rescuer *rescuer // nil unless an undo reads a running member alone
	status  *cli.Status

	usesService     bool // instead of the relay
	hasAskedService bool // whether it can decrypt
}

// Open returns the versions of objects in the source that the flags name.
func (o *Flags) Open(ctx context.Context, options Options) (Opened, error) {
	keys, err := o.ReadKeys()
	if err != nil {
		return Opened{}, err
	}
	o.dropUnusedWALDir()
	op := &opener{Flags: o, Options: options, keys: keys, status: o.env.NewStatus("reading objects", "versions")}
	if options.Undo != nil && o.Snapshot == "" {
		op.rescuer = &rescuer{flags: o}
	}
	return op.open(ctx)
}

func (o *opener) open(ctx context.Context) (Opened, error) {
	opened, err := o.openKind(ctx)
	if err != nil {
		return Opened{}, err
	}
	opened.Source = o.withKeys(opened.Source)
	if opened.Kind == Member && o.env.HistoryService != nil {
		opened.relayed = &relayed{Source: opened.Source, opener: o}
		opened.Source = opened.relayed
	}
	opened.Source = &counted{opened.Source, o.status}
	opened.Name = cmp.Or(o.Snapshot, o.dataDir, opened.Name)
	opened.Keys = o.keys
	opened.opener = o
	return opened, nil
}

// openKind opens the kind of source that the flags name.
func (o *opener) openKind(ctx context.Context) (Opened, error) {
	switch {
	case o.hasEtcdWAL() && o.timeline != 0:
		return Opened{}, errors.New("--timeline can't be combined with --etcd-wal. Remove --timeline")
	case o.hasEtcdWAL():
		return o.openEtcdWAL(ctx)
	case o.Snapshot != "" && o.Undo != nil && o.Undo.NeedsPresent:
		return o.openSnapshotWithPresent(ctx)
	case o.dataDir == "" && o.namesLocation(ctx):
		return o.openLocation(ctx)
	case o.timeline != 0 && o.Undo == nil:
		return Opened{}, errors.New("--timeline needs --snapshot with a backup location")
	case o.timeline != 0 && !o.Undo.HasFallback:
		return Opened{}, errors.New("--timeline needs a backup location. Pass the location with --fallback")
	case o.dataDir != "":
		return o.openFileWithTimes(ctx, DataDir)
	case o.Snapshot != "":
		return o.openFileWithTimes(ctx, SnapshotFile)
	}
	return o.openRunning(ctx)
}

func (o *opener) connect(ctx context.Context) (*runningMember, error) {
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
	// A version that is decrypted here could not be compared with the mask of one that was stored unencrypted.
	member.Masks = o.MasksSecrets && o.keys.files == nil
	return &runningMember{Member: member, opener: o}, nil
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
func (o *opener) openFileWithTimes(ctx context.Context, kind Kind) (Opened, error) {
	store, err := o.openFile(ctx)
	if err != nil {
		return Opened{}, err
	}
	// A query reports the error.
	if p, err := PeriodAt(ctx, store, versions.Query{}, versions.Newest); err == nil && p.OldestTime.IsZero() {
		return Opened{Source: o.withLeaseTimes(store, false), Kind: kind}, nil
	}
	return Opened{Source: store, Kind: kind}, nil
}
