// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/etcdapi/objectspb"
)

// DescribeMember asks a member who it is.
func DescribeMember(ctx context.Context, a *cli.Env, client *clientv3.Client) (archive.Origin, error) {
	endpoint := client.Endpoints()[0]
	status, err := a.Connection.Status(ctx, client, endpoint)
	if err != nil {
		return archive.Origin{}, a.Connection.Explain(endpoint, err)
	}
	return archive.Origin{
		Time:      time.Now(),
		ClusterID: archive.ID(status.Header.ClusterId), MemberID: archive.ID(status.Header.MemberId),
		EtcdVersion: status.Version,
	}, nil
}

// DownloadNative is DownloadStore, and asks a keelson for its own database, which needs no conversion.
func DownloadNative(ctx context.Context, a *cli.Env, client *clientv3.Client, path string) error {
	return DownloadStore(metadata.AppendToOutgoingContext(ctx, objectspb.NativeSnapshot, "1"), a, client, path)
}

// DownloadStore writes the store of a member to path, as a keelson database. What the member sends stands beside it for
// a while.
func DownloadStore(ctx context.Context, a *cli.Env, client *clientv3.Client, path string) (err error) {
	received := path + ".snapshot"
	defer func() {
		if rm := os.Remove(received); !errors.Is(rm, fs.ErrNotExist) {
			err = errors.Join(err, rm)
		}
	}()
	if err := Download(ctx, a, client, received); err != nil {
		return err
	}
	if err := archive.RemoveSum(ctx, received); err != nil {
		return err
	}
	return convert(ctx, received, path, func() error { return os.Rename(received, path) })
}

// Download writes what the member sends to a file. The caller checks the SHA-256 at its end.
func Download(ctx context.Context, a *cli.Env, client *clientv3.Client, path string) (err error) {
	body, err := client.Snapshot(ctx)
	if err != nil {
		return fmt.Errorf("can't download a snapshot from %s: %w", client.Endpoints()[0], err)
	}
	defer func() { _ = body.Close() }() // it was only read
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	// The member's status has the logical size, which is not that of a keelson database.
	size, whole, err := archive.StatedSize(body)
	if err == nil {
		p := a.NewProgress("download", size)
		defer p.Finish()
		_, err = io.Copy(io.MultiWriter(f, p), whole)
	}
	if err != nil {
		return fmt.Errorf("can't download a snapshot from %s: %w", client.Endpoints()[0], err)
	}
	return nil
}
