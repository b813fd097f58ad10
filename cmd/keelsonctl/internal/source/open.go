// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"errors"
	"fmt"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/cmd/datadir"
	"keelson.io/keelson/cmd/keelsonctl/versions"
	"keelson.io/keelson/sqlstore/sqldb"
)

// Source has versions of objects, and knows below which prefixes they are.
type Source interface {
	versions.Source
	// Prefixes is as that of versions.Member.
	Prefixes(ctx context.Context, expected string) ([]string, error)
}

// Open returns the versions of objects in the source that the flags name.
func (o *Flags) Open(ctx context.Context) (source Source, err error) {
	if o.keys == nil {
		if o.keys, err = o.ReadKeys(); err != nil {
			return nil, err
		}
	}
	switch {
	case o.dataDir == "" && o.namesLocation(ctx):
		source, err = o.openLocation(ctx)
	case o.timeline != 0 && o.fallback == nil:
		err = errors.New("--timeline needs --snapshot with a place")
	case o.timeline != 0 && !o.fallback.Changed:
		err = errors.New("--timeline needs a place: give --fallback with the place of the backups")
	case o.dataDir != "" || o.Snapshot != "":
		source, err = o.openFile(ctx)
	default:
		source, err = o.openMember(ctx)
	}
	if err != nil {
		return nil, err
	}
	return o.withKeys(source), nil
}

func (o *Flags) openMember(ctx context.Context) (Source, error) {
	client, err := o.env.Connection.Connect(ctx)
	if err != nil {
		return nil, err
	}
	member, err := versions.NewMember(ctx, client, o.env.Connection.CommandTimeout)
	if err != nil {
		return nil, errors.Join(err, client.Close())
	}
	member.CertificateUser = o.env.Connection.CommonName
	o.member = member
	return member, nil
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
func (o *Flags) openFile(ctx context.Context) (Source, error) {
	file, err := o.OpenStore(ctx, (*datadir.Stopped).CopyHistory)
	if err != nil {
		return nil, err
	}
	if file.InUse {
		return nil, errors.Join(fmt.Errorf("a member runs on %s: ask it with --endpoints", o.dataDir), file.Close())
	}
	store, err := versions.OpenStore(ctx, sqldb.Options{Path: file.Path, Clock: clockwork.NewRealClock()}, file.Close)
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return store, nil
}
