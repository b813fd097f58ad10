// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/spf13/cobra"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/restore"
	"keelson.io/keelson/backup/standby"
	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/newcluster"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/datadir"
)

// promotion has the flags of snapshot promote.
type promotion struct {
	cluster          newcluster.Cluster
	dataDir, walDir  string
	above            int64
	force, addressed bool
}

func (a *app) snapshotPromote(p *source.Locations) *cobra.Command {
	var o promotion
	cmd := &cobra.Command{
		Use:   "promote [LOCATION]",
		Short: "Fail over to a standby: make it the first member of a new cluster",
		Long: `A standby is the directory that "snapshot restore --follow" keeps up to date. If that command still
runs, it exits after the promotion. Afterwards, start keelson on the directory, and let the other
members join it. Without --data-dir, the directory, the name, the peer URLs and LOCATION come from
the settings of this machine's member (see --settings).

The command first fetches the last writes from LOCATION. To prevent a split brain, it waits until
the next file of the old cluster's WAL archive is overdue. It refuses to promote if that file
arrives, if another timeline has newer writes, or if the standby can't catch up with the newest
write. If the backup location does not answer at all, the command only prints a warning.

The store continues 1,000,000,000 revisions above the highest revision seen in the backup location,
so controllers list their objects again. If the command is interrupted, run it again.
See docs/standby.md.`,
		Example: `  # Fail over to this machine, with its member's settings
  keelsonctl snapshot promote

  # Fail over, and define the new member with flags
  keelsonctl snapshot promote /backups --data-dir /var/lib/keelson/data --name dr1 \
    --initial-advertise-peer-urls https://10.1.0.1:2380`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if c := &o.cluster; !cmd.Flags().Changed("initial-cluster") {
				c.Members = c.Name + "=" + strings.Join(c.AdvertisePeerURLs, ","+c.Name+"=")
			}
			o.addressed = cmd.Flags().Changed("initial-advertise-peer-urls")
			return a.promote(cmd.Context(), p, args, &o)
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.dataDir, "data-dir", "", "Directory of the standby.")
	f.StringVar(&o.walDir, "wal-dir", "", "Directory for the WAL, if you want it outside the data directory.")
	o.cluster.AddFlags(f)
	members := f.Lookup("initial-cluster")
	members.DefValue = ""
	members.Usage = "Only this member, as NAME=PEER_URL. By default, it is derived from --name and the peer URLs."
	f.Int64Var(&o.above, "above", 0, "Continue above this revision, if it is higher than the default.")
	f.BoolVar(&o.force, "force", false, "Promote the standby as it is, whatever the backup location shows.")
	needs := a.Needs(cmd)
	needs.DataDir = true
	needs.OptionalLocation = true
	needs.FillFlags = o.cluster.Fill
	return cmd
}

func (a *app) promote(ctx context.Context, p *source.Locations, args []string, o *promotion) error {
	if o.dataDir == "" {
		return errors.New("the standby's directory is unknown. Pass it with --data-dir, or pass the member's settings with --settings")
	}
	if o.above < 0 || o.above > restore.MaxFloor {
		return fmt.Errorf("--above %d is out of range. The revision must be between 0 and %d", o.above, int64(restore.MaxFloor))
	}
	f, err := o.cluster.Founding(ctx)
	if err != nil {
		return err
	}
	if len(f.Founders) > 1 {
		return errors.New("a standby can only be promoted to a single-node cluster, because two standbys may hold different writes. " +
			"Omit --initial-cluster, and let the other members join")
	}
	// The old members, and another promoted standby, must refuse this one even if all flags are the same.
	f.ClusterID = uint64(archive.ID(f.ClusterID).Derive([]byte(rand.Text())))
	f.Above = o.above
	run := standby.Promotion{Dir: datadir.New(o.dataDir, o.walDir), Founding: f, Force: o.force, Warn: a.Warn, Clock: clockwork.NewRealClock()}
	run.Unaddressed = !o.addressed
	if len(args) > 0 {
		p.NeverWait()
		if run.Place, err = p.Open(ctx, args[0]); err != nil {
			return fmt.Errorf("%w. To promote the standby as it is, omit LOCATION", err)
		}
	}
	handOver := a.Settings.Handover(run.Dir)
	result, err := run.Run(ctx)
	if err == nil {
		err = handOver()
	}
	if err != nil {
		return err
	}
	if a.Output != cli.FormatTable {
		return a.Print(result, cli.Table{})
	}
	if result.Repeated {
		_, err = fmt.Fprintf(a.Out, "%s has been a member since %s. Nothing was changed.\n", o.dataDir, result.Time.Format(time.RFC3339))
		return err
	}
	_, err = fmt.Fprintf(a.Out, `%s is a member now. It has the writes up to revision %d, written at %s.
Its store continues at revision %d. Start keelson on it, and restart kube-apiserver.
`, o.dataDir, result.SnapshotRevision, result.Written.UTC().Format(time.RFC3339), result.Revision)
	return err
}
