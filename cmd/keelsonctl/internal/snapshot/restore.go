// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.uber.org/zap"

	"keelson.io/keelson/cmd/datadir"
	"keelson.io/keelson/cmd/keelsonctl/internal/cli"
	"keelson.io/keelson/cmd/keelsonctl/internal/founding"
	"keelson.io/keelson/cmd/keelsonctl/internal/moment"
	"keelson.io/keelson/cmd/keelsonctl/internal/source"
	"keelson.io/keelson/sqlstore/archive"
)

// restoration has the flags of snapshot restore.
type restoration struct {
	cluster       founding.Cluster
	dataDir       string
	walDir        string
	above         string
	bumpRevision  uint64
	markCompacted bool
	dryRun        bool
	at            string
	timeline      archive.ID
	source.Reading
}

func (a *app) snapshotRestore(p *source.Places) *cobra.Command {
	var r restoration
	cmd := &cobra.Command{
		Use: "restore SNAPSHOT | PLACE --at MOMENT", Short: "Make the data directory of a new cluster from a snapshot, or for any moment", Args: cobra.ExactArgs(1),
		Long: `Make the data directory of a new cluster from a snapshot.

With --at, the argument is a place, and its log is replayed up to the moment. The
members are those of that moment, so --name is all that differs between nodes. With
--alone, one node is restored, and the others join it by the server's --auto-join.

Without --at, run the command once for each member of the cluster, with the same
snapshot, the same --initial-cluster, and the same REVISION for --above.

Revisions never go back: clients would miss changes without noticing. The restored
store continues above every revision that a client may have seen, and its history
before counts as compacted, so controllers list their objects again. --above says
which revision that is:
  REVISION   the number itself
  ENDPOINT   the revision of a running member, such as https://10.0.0.1:2379
  DIR        the revision in the old data directory
Without --above, the revision of the snapshot plus 1,000,000,000 is taken. The same
is added to a source that may be another store, and to the highest revision in the
manifests of the place, if that shows the choice to be too low. A second restore
needs --above, unless the place has a snapshot of the first one's cluster.`,
		Example: `  keelsonctl snapshot restore s3://backups/prod --at '10 minutes ago' --name n1 --data-dir /var/lib/keelson/data
  keelsonctl snapshot restore /backups/latest --data-dir /var/lib/keelson/data --above /var/lib/keelson/old`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if f := cmd.Flags(); f.Changed("at") {
				return a.restoreAt(cmd.Context(), p, args[0], &r, f)
			} else if f.Changed("alone") || f.Changed("timeline") {
				return errors.New("--alone and --timeline need --at, such as --at latest")
			}
			return p.WithSnapshot(cmd.Context(), args[0], r.Reading, func(s *source.Snapshot) error { return a.restore(cmd.Context(), s, &r) })
		},
	}
	r.addFlags(cmd.Flags())
	a.Connection.AddFlags(cmd.Flags())
	source.AddTempDir(cmd, &r.TempDir)
	a.addFollow(cmd, p, &r)
	return cmd
}

func (r *restoration) addFlags(f *pflag.FlagSet) {
	f.StringVar(&r.at, "at", "", "Moment to restore from a place: latest, entry:INDEX, "+moment.Help+".")
	f.TextVar(&r.timeline, "timeline", archive.ID(0), "The timeline `ID` of --at, if several have the moment.")
	f.BoolVar(&r.cluster.Alone, "alone", false, "With --at: make this member the only one. The others join it by --auto-join.")
	f.StringVar(&r.dataDir, "data-dir", "", "Data directory to create. It must be empty or missing. Default: NAME.keelson.")
	f.StringVar(&r.walDir, "wal-dir", "", "Directory of the write-ahead log, if it is to be elsewhere.")
	r.cluster.AddFlags(f)
	f.StringVar(&r.above, "above", "", "Revision above which the store continues: REVISION, ENDPOINT or DIR.")
	f.Uint64Var(&r.bumpRevision, "bump-revision", 0, "As in etcdutl: continue this much above the snapshot's revision.")
	f.BoolVar(&r.markCompacted, "mark-compacted", false, "As in etcdutl. History before the restored revision always counts as compacted.")
	f.BoolVar(&r.dryRun, "dry-run", false, "Say what would be restored, and write nothing.")
	r.RequireHash(f)
}

// restored is the result of snapshot restore.
type restored struct {
	DataDir string `json:"data_dir"`
	// Revision is the restored store's, SnapshotRevision the snapshot's.
	Revision         int64              `json:"revision"`
	SnapshotRevision int64              `json:"snapshot_revision"`
	Above            int64              `json:"above"`
	Reason           string             `json:"reason"`
	DryRun           bool               `json:"dry_run,omitempty"`
	Resources        []archive.Resource `json:"resources"`
	Snapshot         restoredFrom       `json:"snapshot"`
}

// restoredFrom names the snapshot of a restore. What is not known of a file without a manifest is left out.
type restoredFrom struct {
	Name      string     `json:"name"`
	Time      time.Time  `json:"time,omitzero"`
	ClusterID archive.ID `json:"cluster_id,omitzero"`
	Objects   int64      `json:"objects"`
}

func (a *app) restore(ctx context.Context, s *source.Snapshot, r *restoration) error {
	if r.dataDir == "" {
		r.dataDir = r.cluster.Name + ".keelson"
	}
	founding, err := r.cluster.Founding(ctx)
	if err != nil {
		return err
	}
	m, err := s.Describe(ctx)
	if err != nil {
		return err
	}
	if err := a.printRestoredFrom(m); err != nil {
		return err
	}
	h, err := a.highWater(ctx, s, m, r, len(founding.Founders) > 1)
	if err != nil {
		return err
	}
	founding.Above = max(h.revision, 1) // 0 would keep the revision
	founding.ClusterID = restoredID(founding.ClusterID, m, h.revision)
	if r.dryRun {
		_, err = s.Database(ctx)
	} else {
		dir := datadir.New(r.dataDir, r.walDir)
		err = errors.Join(dir.Found(ctx, founding, func(path string) error { return s.WriteStore(ctx, path) }, zap.NewNop()), dir.Own())
	}
	if err != nil {
		return err
	}
	return a.printRestored(&restored{
		DataDir: r.dataDir, Revision: datadir.RaisedRevision(m.Revision, h.revision), SnapshotRevision: m.Revision,
		Above: h.revision, Reason: h.reason, DryRun: r.dryRun, Resources: m.Resources,
		Snapshot: restoredFrom{Name: m.Name, Time: m.Time, ClusterID: m.ClusterID, Objects: m.Objects()},
	})
}

// restoredID returns the id of a restored cluster. Members with different content would apply the same writes at
// different revisions, without an error. So they get different cluster ids, and refuse each other.
func restoredID(cluster uint64, m *archive.Manifest, above int64) uint64 {
	var content []byte
	for _, part := range []uint64{uint64(above), uint64(m.Revision), uint64(m.HashKV), m.RaftIndex} {
		content = binary.BigEndian.AppendUint64(content, part)
	}
	return founding.DerivedID(cluster, content)
}

// printRestoredFrom says which snapshot is restored, before the work begins.
func (a *app) printRestoredFrom(m *archive.Manifest) error {
	if a.Output != cli.FormatTable {
		return nil
	}
	taken, cluster := timeOf(m), clusterOf(m)
	if !m.Time.IsZero() && m.Time.Before(time.Now()) {
		taken += ", " + cli.Age(m.Time) + " ago"
	}
	for _, member := range m.Members {
		cluster += ", member " + cmp.Or(member.Name, member.ID.String())
	}
	return cli.Table{Rows: [][]string{
		{"Snapshot:", m.Name}, {"Time:", taken}, {"Cluster:", cluster}, {"Objects:", strconv.FormatInt(m.Objects(), 10)}, {},
	}}.Write(a.Out)
}

func (a *app) printRestored(r *restored) error {
	if a.Output != cli.FormatTable {
		return a.Print(r, cli.Table{})
	}
	return a.printStore(r, "snapshot")
}

// printStore lists the objects of a restored store, and says where it continues.
func (a *app) printStore(r *restored, what string) error {
	t := cli.Table{Header: []string{"RESOURCE", "OBJECTS"}}
	for _, resource := range r.Resources {
		t.Rows = append(t.Rows, []string{cli.ResourceName(resource.Group, resource.Resource), strconv.FormatInt(resource.Objects, 10)})
	}
	if err := t.Write(a.Out); err != nil {
		return err
	}
	verb := "was restored to"
	if r.DryRun {
		verb = "would be restored to"
	}
	_, err := fmt.Fprintf(a.Out, `
The %s of revision %d %s %s.
Its store continues at revision %d, which is above %d (%s).
`, what, r.SnapshotRevision, verb, r.DataDir, r.Revision, r.Above, r.Reason)
	return err
}
