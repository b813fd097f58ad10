// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/source"
	metadata "keelson.io/keelson/registry/object"
)

func (a *app) snapshotList(p *source.Locations) *cobra.Command {
	var onlyLog bool
	cmd := &cobra.Command{
		Use:     "ls [LOCATION]",
		Aliases: []string{"list"},
		Short:   "List the backups in a backup location",
		Long: `Snapshots are listed oldest first. If there is a WAL archive, its timelines follow as a tree, and
then its periods. You can restore any point in time within a restorable period. In a gap, after a
fork, and where the WAL archive is late, you can only restore snapshots.

The periods are derived from file names. "snapshot verify --log" reads the files themselves.`,
		Example: `  # List the backups of this machine's member
  keelsonctl snapshot ls

  # List the backups in a directory
  keelsonctl snapshot ls /backups

  # Show which periods point-in-time recovery (PITR) can reach
  keelsonctl snapshot ls s3://backups/prod --log`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			place, err := p.OpenExisting(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return a.listLocation(cmd.Context(), place, onlyLog)
		},
	}
	cmd.Flags().BoolVar(&onlyLog, "log", false, "List only the periods of the WAL archive.")
	a.Needs(cmd).Location = cli.Always
	return cmd
}

// listed is a snapshot in the encoded formats of ls and prune.
type listed struct {
	Name      string         `json:"name"`
	Time      time.Time      `json:"time"`
	ClusterID archive.ID     `json:"cluster_id"`
	Format    archive.Format `json:"format"`
	Size      int64          `json:"size"`
	// Timeline is the snapshot's, and RestorableTo the last point in time to which the WAL archive leads from it.
	Timeline     archive.ID      `json:"timeline,omitzero"`
	RestorableTo walarchive.Edge `json:"restorable_to,omitzero"`
}

// printSnapshots prints a list whose names have a title. Instead of an empty table, it says what none means.
func (a *app) printSnapshots(all []archive.Snapshot, manifests []*archive.Manifest, spans []walarchive.Span, title, none string) error {
	if len(all) == 0 && a.Output == cli.FormatTable {
		_, err := fmt.Fprintln(a.Err, none)
		return err
	}
	t := cli.Table{Header: []string{title, "AGE", "CLUSTER", "FORMAT", "SIZE"}}
	items := make([]listed, len(all))
	byName := map[string]*archive.Manifest{}
	for _, m := range manifests {
		byName[m.Name] = m
	}
	for i, s := range all {
		items[i] = listed{Name: s.Name, Time: s.Time, ClusterID: s.ClusterID, Format: s.Format, Size: s.Size}
		if m := byName[s.Name]; m != nil {
			items[i].Timeline = m.Timeline
			items[i].RestorableTo = restorableTo(m, spans)
		}
		t.Rows = append(t.Rows, []string{
			s.Name, cli.Age(s.Time), s.ClusterID.String(), string(s.Format), humanize.IBytes(uint64(s.Size)),
		})
	}
	return a.Print(items, t)
}

func (a *app) snapshotStatus(p *source.Locations) *cobra.Command {
	var r source.Reading
	cmd := &cobra.Command{
		Use:   "status SNAPSHOT",
		Short: "Show what a snapshot contains",
		Long: `The output has the revision, the hash, the members, and the objects by resource. It comes from the
manifest, if there is one. "snapshot verify" compares the manifest with the data.`,
		Example: `  # Describe the newest snapshot
  keelsonctl snapshot status /backups/latest

  # Describe a file from "etcdctl snapshot save" as JSON
  keelsonctl snapshot status etcd.db -o json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return p.WithSnapshot(cmd.Context(), args[0], r, func(s *source.Snapshot) error {
				m, err := s.Describe(cmd.Context())
				if err != nil {
					return err
				}
				return a.printManifest(m)
			})
		},
	}
	source.AddTempDir(cmd, &r.TempDir)
	return cmd
}

// timeOf returns when a snapshot was made, as far as that is known.
func timeOf(m *archive.Manifest) string {
	switch {
	case m.Time.IsZero():
		return "unknown"
	case m.ClusterID == 0:
		return m.Time.Format(time.RFC3339) + " (of the file)"
	}
	return m.Time.Format(time.RFC3339)
}

// clusterOf returns the cluster of a snapshot. Only a manifest has its id.
func clusterOf(m *archive.Manifest) string {
	if m.ClusterID == 0 {
		return "unknown"
	}
	return m.ClusterID.String()
}

// printManifest prints what a snapshot contains.
func (a *app) printManifest(m *archive.Manifest) error {
	if a.Output != cli.FormatTable {
		return a.Print(m, cli.Table{})
	}
	fields := cli.Table{Rows: [][]string{
		{"Name:", m.Name},
		{"Time:", timeOf(m)},
		{"Format:", string(m.Format)},
		{"Size:", humanize.IBytes(uint64(m.Size))},
		{"Cluster:", clusterOf(m)},
		{"Version:", m.ClusterVersion},
		{"Revision:", strconv.FormatInt(m.Revision, 10)},
		{"Compacted:", strconv.FormatInt(m.CompactRevision, 10)},
		{"HashKV:", strconv.FormatUint(uint64(m.HashKV), 10)},
	}}
	for _, member := range m.Members {
		fields.Rows = append(fields.Rows, []string{"Member:", member.ID.String() + " " + member.Name})
	}
	if m.Timeline != 0 {
		fields.Rows = append(fields.Rows, []string{"Timeline:", m.Timeline.String()})
	}
	for _, r := range m.Recipients {
		fields.Rows = append(fields.Rows, []string{"Recipient:", r})
	}
	for _, e := range m.Encryption {
		by := metadata.Encryption{Provider: e.Provider, Version: e.Version}
		by.Key, by.Cut = strings.CutSuffix(e.Key, archive.CutMark)
		fields.Rows = append(fields.Rows, []string{"Encrypted:", fmt.Sprintf("%s by %s", english.Plural(int(e.Objects), "object", ""), by)})
	}
	if err := fields.Write(a.Out); err != nil {
		return err
	}
	_, _ = fmt.Fprintln(a.Out)
	resources := cli.Table{Header: []string{"RESOURCE", "OBJECTS", "SIZE"}}
	for _, r := range m.Resources {
		resources.Rows = append(resources.Rows, []string{cli.ResourceName(r.Group, r.Resource), strconv.FormatInt(r.Objects, 10), humanize.IBytes(uint64(r.Bytes))})
	}
	return resources.Write(a.Out)
}

func (a *app) snapshotVerify(p *source.Locations) *cobra.Command {
	var r source.Reading
	var log bool
	cmd := &cobra.Command{
		Use:   "verify SNAPSHOT | --log LOCATION",
		Short: "Check a snapshot or a WAL archive for corruption",
		Long: `For a snapshot, the command checks the hash, opens the database, reads every row, and compares the
data with the manifest. A file without a hash is rejected unless you pass --skip-hash-check,
because a changed value in such a file would go unnoticed.

With --log, the command reads all files of the WAL archive, and the snapshot at the start of each
period. Corruption, a gap, a fork or a late archive is an error. If the WAL archive is encrypted,
only its stored bytes are checked, unless you pass --identity to check the entries too.`,
		Example: `  # Check the newest snapshot
  keelsonctl snapshot verify /backups/latest

  # Check an encrypted WAL archive
  keelsonctl snapshot verify --log s3://backups/prod --identity key.txt`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if log {
				place, err := p.OpenExisting(cmd.Context(), args[0])
				if err != nil {
					return err
				}
				return a.verifyLog(cmd.Context(), place, cmd.Flags().Changed("identity"))
			}
			return p.WithSnapshot(cmd.Context(), args[0], r, func(s *source.Snapshot) error { return a.verifySnapshot(cmd.Context(), s) })
		},
	}
	source.AddTempDir(cmd, &r.TempDir)
	r.RequireHash(cmd.Flags())
	cmd.Flags().BoolVar(&log, "log", false, "Check the WAL archive of a backup location.")
	return cmd
}

// verifiedSnapshot is the result of snapshot verify.
type verifiedSnapshot struct {
	*archive.Manifest
	// Matches is empty if the snapshot has no hash.
	Matches archive.Hash `json:"matches"`
}

// verifySnapshot checks a snapshot, and says no more than the checks have shown.
func (a *app) verifySnapshot(ctx context.Context, s *source.Snapshot) error {
	file, err := s.Database(ctx)
	if err != nil {
		return err
	}
	m, err := file.Verify(ctx)
	if err != nil {
		return s.Failed(err)
	}
	result := fmt.Sprintf("%s is complete and intact. All rows can be read, and the snapshot matches %s", s.Arg, file.Hash)
	if file.Hash == archive.HashNone {
		result = s.Arg + ": all rows can be read, but there is no hash to show that they are unchanged"
	}
	return a.Print(verifiedSnapshot{m, file.Hash}, cli.Table{Rows: [][]string{{result}}})
}
