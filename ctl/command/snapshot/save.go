// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/jonboulle/clockwork"
	"github.com/spf13/cobra"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/internal/fsutil"
)

func (a *app) snapshotSave(p *source.Locations) *cobra.Command {
	format := string(archive.FormatEtcd)
	keep := "all"
	dir := ""
	cmd := &cobra.Command{
		Use:   "save LOCATION",
		Short: "Back up a running member as a snapshot",
		Long: `The member may be keelson or etcd, and keeps serving writes. The snapshot gets its final name only
after it is complete and has been read back. A manifest beside it describes its content. With
--keep, old snapshots of the same cluster are then pruned, as "snapshot prune" does.

If this machine's member encrypts its backups, the snapshot is encrypted for the same recipients.
Without recipients, the command refuses a backup location whose newest backup is encrypted.

Nothing is saved if the member's store is not a continuation of the snapshots in the backup
location, for example because the member was started without its data.`,
		Example: `  # Save a snapshot in a directory
  keelsonctl snapshot save /backups

  # Save a snapshot, and prune the old ones
  keelsonctl snapshot save /backups --keep 24h,7d,4w

  # Encrypt the snapshot for the public keys in a file
  keelsonctl snapshot save /backups --encrypt-to recipients.txt

  # Save a snapshot in keelson's own format to S3
  keelsonctl snapshot save s3://backups/prod --s3-endpoint https://s3.example.com --format native`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			policy, err := archive.ParsePolicy(keep)
			if err != nil {
				return err
			}
			place, err := p.OpenForWriting(cmd.Context(), args[0])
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
			removed, left, err := archive.Prune(cmd.Context(), place, archive.PruneOptions{
				ClusterID: m.ClusterID, Policy: policy, Verified: m.Name, Clock: clockwork.NewRealClock(), Log: walarchive.DefaultRetention,
			})
			for _, s := range removed {
				_, _ = fmt.Fprintln(a.Err, "removed", s.Name)
			}
			a.reportLeft(cmd.Context(), place, left)
			return err
		},
	}
	a.Connection.AddFlags(cmd.Flags())
	a.Connection.AddEndpoints(cmd.Flags())
	cmd.Flags().StringVar(&format, "format", format,
		"Snapshot format: etcd (for etcdctl, etcdutl and etcd) or native (a compressed keelson database).")
	cmd.Flags().StringVar(&keep, "keep", keep, "Retention policy for the snapshots of this cluster, such as 24h,7d,4w.")
	backups := p.AddWriteFlags(cmd.Flags())
	source.AddTempDir(cmd, &dir)
	// The command adds and removes backups, so the user always names their location.
	needs := a.Needs(cmd)
	needs.Member = cli.Always
	needs.Backups = backups
	needs.OnlyAPI = true // an undo in the plugin may advise this command
	return cmd
}

// saveSnapshot downloads a snapshot of the first endpoint that answers into a temporary file, and stores it.
func (a *app) saveSnapshot(ctx context.Context, place archive.Place, format archive.Format, dir string) (m *archive.Manifest, err error) {
	if format != archive.FormatEtcd && format != archive.FormatNative {
		return nil, fmt.Errorf("--format %q is not valid. The format must be etcd or native", format)
	}
	client, err := a.Connection.Connect(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, client.Close()) }()
	client.SetEndpoints(client.Endpoints()[0]) // a snapshot comes from one member
	origin, err := source.DescribeMember(ctx, a.Env, client)
	if err != nil {
		return nil, err
	}
	temporary, err := fsutil.NewScratch(dir)
	if err != nil {
		return nil, fmt.Errorf("can't create a temporary directory: %w. Pass a writable directory with --temp-dir", err)
	}
	defer func() { err = errors.Join(err, temporary.Remove()) }()
	path := filepath.Join(temporary.Dir(), "db")
	if format == archive.FormatNative {
		err = source.DownloadNative(ctx, a.Env, client, path)
	} else {
		err = source.Download(ctx, a.Env, client, path)
	}
	if err != nil {
		return nil, source.SpaceError(err)
	}
	return archive.Append(ctx, place, path, origin, 0)
}
