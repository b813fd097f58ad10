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
	"github.com/spf13/cobra"

	"keelson.io/keelson/cmd/keelsonctl/internal/cli"
	"keelson.io/keelson/cmd/keelsonctl/internal/source"
	metadata "keelson.io/keelson/registry/object"
	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/archive/timeline"
)

func (a *app) snapshotList(p *source.Places) *cobra.Command {
	var onlyLog bool
	cmd := &cobra.Command{
		Use: "ls [PLACE]", Short: "List the snapshots in a place, the oldest first", Args: cobra.ExactArgs(1),
		Aliases: []string{"list"},
		Long: `List the snapshots in a place, the oldest first.

If there is a stored log, its timelines follow as a tree, and then its periods.
Every moment of a restorable period can
be restored. In a gap, after a fork, and where the log is late, only snapshots can.
The periods come from the names of files: "snapshot verify --log" reads them.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			place, err := p.OpenExisting(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return a.listLocation(cmd.Context(), place, onlyLog)
		},
	}
	cmd.Flags().BoolVar(&onlyLog, "log", false, "List only the periods of the log.")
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
	Timeline     archive.ID    `json:"timeline,omitzero"`
	RestorableTo timeline.Edge `json:"restorable_to,omitzero"`
}

// printSnapshots prints a list whose names have a title. Instead of an empty table, it says what none means.
func (a *app) printSnapshots(all []archive.Snapshot, manifests []*archive.Manifest, spans []timeline.Span, title, none string) error {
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

func (a *app) snapshotStatus(p *source.Places) *cobra.Command {
	var r source.Reading
	cmd := &cobra.Command{
		Use: "status SNAPSHOT", Short: "Say what a snapshot contains", Args: cobra.ExactArgs(1),
		Long: `Say what a snapshot contains: revision, hash, members, and objects by resource.

The answer comes from the manifest, if there is one. "snapshot verify" compares it
with the data.`,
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
		fields.Rows = append(fields.Rows, []string{"Encrypted:", fmt.Sprintf("%d objects by %s", e.Objects, by)})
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

func (a *app) snapshotVerify(p *source.Places) *cobra.Command {
	var r source.Reading
	var log bool
	cmd := &cobra.Command{
		Use: "verify SNAPSHOT", Short: "Read a snapshot back and check all of it", Args: cobra.ExactArgs(1),
		Long: `Read a snapshot back and check all of it: its hash, that the database opens, every
row, and that the manifest describes this data. A file without a hash is refused,
because a changed value in it would not be noticed.

With --log the argument is a place. All files of its log are read, and the snapshots
with which its periods begin. Damage, a gap, a fork or a late log is an error. Of an
encrypted log the stored bytes are checked, and with --identity the entries, too.`,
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
	cmd.Flags().BoolVar(&log, "log", false, "Check the log of a place.")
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
	result := fmt.Sprintf("%s is complete and undamaged: all rows can be read, and it matches %s", s.Arg, file.Hash)
	if file.Hash == archive.HashNone {
		result = s.Arg + ": all rows can be read, but no hash shows that they are unchanged"
	}
	return a.Print(verifiedSnapshot{m, file.Hash}, cli.Table{Rows: [][]string{{result}}})
}
