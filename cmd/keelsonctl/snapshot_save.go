// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/spf13/cobra"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"

	"keelson.io/keelson/etcdapi/objectspb"
	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/backend"
	"keelson.io/keelson/sqlstore/sqldb"
)

func (a *app) snapshotSave(p *places) *cobra.Command {
	format, keep, dir := string(archive.FormatEtcd), "all", ""
	cmd := &cobra.Command{
		Use: "save PLACE", Short: "Save a snapshot of a running member", Args: cobra.ExactArgs(1),
		Long: `Save a snapshot of a running member, keelson or etcd.

The member goes on serving writes. The snapshot gets its name when it is complete
and was read back. A manifest beside it says what it contains. With --keep, the old
snapshots of the same cluster are then pruned, as by "snapshot prune".

Nothing is saved if the member's store does not continue the snapshots of the place,
as after a start without its data.`,
		Example: `  keelsonctl snapshot save /backups
  keelsonctl snapshot save /backups --keep 24h,7d,4w
  keelsonctl snapshot save s3://backups/prod --s3-endpoint https://minio.example.com --format native`,
		RunE: func(cmd *cobra.Command, args []string) error {
			policy, err := archive.ParsePolicy(keep)
			if err != nil {
				return err
			}
			place, err := p.open(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			m, err := a.saveSnapshot(cmd.Context(), place, archive.Format(format), dir)
			if err != nil {
				return err
			}
			if err := a.printManifest(m); err != nil || policy == (archive.Policy{}) {
				return err
			}
			removed, left, err := archive.PruneAndReport(cmd.Context(), place, archive.PruneOptions{
				ClusterID: m.ClusterID, Policy: policy, Verified: m.Name, Clock: clockwork.NewRealClock(),
			})
			for _, s := range removed {
				fmt.Fprintln(a.err, "removed", s.Name)
			}
			a.reportLeft(cmd.Context(), place, left)
			return err
		},
	}
	a.connection.addFlags(cmd.Flags())
	a.connection.addEndpoints(cmd.Flags())
	cmd.Flags().StringVar(&format, "format", format,
		"Form of the data: etcd (what etcdctl, etcdutl and etcd take) or native (a compressed keelson database).")
	cmd.Flags().StringVar(&keep, "keep", keep, "Retention policy for the snapshots of this cluster, such as 24h,7d,4w.")
	addTempDir(cmd, &dir)
	return cmd
}

// saveSnapshot downloads a snapshot of the first endpoint into a temporary file, and stores it.
func (a *app) saveSnapshot(ctx context.Context, place archive.Place, format archive.Format, dir string) (m *archive.Manifest, err error) {
	if format != archive.FormatEtcd && format != archive.FormatNative {
		return nil, fmt.Errorf("--format %q: the format must be etcd or native", format)
	}
	client, err := a.connection.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, client.Close()) }()
	client.SetEndpoints(client.Endpoints()[0]) // a snapshot comes from one member
	origin, size, err := a.describeMember(ctx, client)
	if err != nil {
		return nil, err
	}
	temporary, err := os.MkdirTemp(dir, "keelsonctl-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(temporary)) }()
	path := filepath.Join(temporary, "db")
	if format == archive.FormatNative {
		err = a.downloadNative(ctx, client, path, size)
	} else {
		err = a.download(ctx, client, path, size)
	}
	if err != nil {
		return nil, spaceError(err)
	}
	return archive.Append(ctx, place, path, origin)
}

// describeMember asks a member who it is, and how large its store is.
func (a *app) describeMember(ctx context.Context, client *clientv3.Client) (archive.Origin, int64, error) {
	endpoint := client.Endpoints()[0]
	status, err := a.connection.status(ctx, client, endpoint)
	if err != nil {
		return archive.Origin{}, 0, a.connection.explain(endpoint, err)
	}
	return archive.Origin{
		Time:      time.Now(),
		ClusterID: archive.ID(status.Header.ClusterId), MemberID: archive.ID(status.Header.MemberId),
		EtcdVersion: status.Version,
	}, status.DbSize, nil
}

// downloadNative writes the store of a member to a file, as a keelson database. That of an etcd is converted.
func (a *app) downloadNative(ctx context.Context, client *clientv3.Client, path string, size int64) error {
	received := path + ".received"
	if err := a.download(metadata.AppendToOutgoingContext(ctx, objectspb.NativeSnapshot, "1"), client, received, size); err != nil {
		return err
	}
	if err := archive.RemoveSum(ctx, received); err != nil {
		return err
	}
	etcd, err := backend.IsBackend(received)
	if err != nil {
		return err
	}
	if !etcd {
		return os.Rename(received, path)
	}
	return errors.Join(backend.Import(ctx, received, sqldb.Options{Path: path, Clock: clockwork.NewRealClock()}), os.Remove(received))
}

// download writes what the member sends to a file. The caller checks the SHA-256 at its end.
func (a *app) download(ctx context.Context, client *clientv3.Client, path string, size int64) (err error) {
	body, err := client.Snapshot(ctx)
	if err != nil {
		return fmt.Errorf("snapshot of %s: %w", client.Endpoints()[0], err)
	}
	defer func() { _ = body.Close() }() // it was only read
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	p := a.newProgress("download", size)
	defer p.finish()
	_, err = io.Copy(io.MultiWriter(f, p), body)
	if err != nil {
		return fmt.Errorf("snapshot of %s: %w", client.Endpoints()[0], err)
	}
	return nil
}

var errUseTempDir = errors.New("use --temp-dir to name a directory with more space")

// spaceError adds to an error of a command with --temp-dir what to do if the disk is full, unless the error says it.
func spaceError(err error) error {
	if (errors.Is(err, syscall.ENOSPC) || errors.Is(err, archive.ErrNoSpace)) && !errors.Is(err, errUseTempDir) {
		return fmt.Errorf("%w: %w", err, errUseTempDir)
	}
	return err
}
