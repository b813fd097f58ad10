// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/spf13/cobra"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/backup/restore"
	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/source"
)

func (a *app) snapshotRehearse(p *source.Locations) *cobra.Command {
	h := restore.Rehearsal{Clock: clockwork.NewRealClock(), Random: rand.New(rand.NewPCG(rand.Uint64(), 0))}
	cmd := &cobra.Command{
		Use:   "rehearse [LOCATION]",
		Short: "Test that the backups can be restored, and time the restore",
		Long: `The command restores the latest point in time and a random earlier one into --temp-dir, as
"snapshot restore" does. It opens each store as a member does, compares it with the hashes that the
cluster has recorded, and removes it.

The result is stored in the backup location as rehearsal.json, if the command may write there. If a
locked bucket refuses to replace that file, the result is stored under rehearsals/. The members
export the result, so doctor and an alert report a rehearsal that has failed or is overdue.

Run the command daily, on a machine that has the private key. See docs/backup.md.`,
		Example: `  # Test the backups of this machine's member
  keelsonctl snapshot rehearse

  # Test encrypted backups, on a disk that has room for the store
  keelsonctl snapshot rehearse s3://backups/prod --identity /etc/backup/key.txt --temp-dir /var/tmp`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if h.Place, err = p.OpenLocation(cmd.Context(), args[0]); err != nil {
				return err
			}
			return a.rehearse(cmd.Context(), &h)
		},
	}
	cmd.Flags().TextVar(&h.Timeline, "timeline", archive.ID(0),
		"`ID` of the timeline to restore instead of the latest. The result is then not stored.")
	source.AddTempDir(cmd, &h.TempDir)
	a.Needs(cmd).Location = cli.Always
	return cmd
}

// rehearsed is one restore in the result of snapshot rehearse.
type rehearsed struct {
	Moment   restoredPoint `json:"moment"`
	Snapshot string        `json:"snapshot"`
	Replayed uint64        `json:"replayed_entries"`
	Hashes   int           `json:"compared_hashes"`
	Objects  int64         `json:"objects"`
	Seconds  float64       `json:"seconds"`
}

func (a *app) rehearse(ctx context.Context, h *restore.Rehearsal) error {
	passed, failure := h.Run(ctx)
	if ctx.Err() != nil { // an interruption says nothing of the backups
		return ctx.Err()
	}
	receipt := archive.Receipt{Time: time.Now().UTC().Truncate(time.Second)}
	if failure != nil {
		failure = source.SpaceError(failure)
		receipt.Error = failure.Error()
	}
	if len(passed) > 0 {
		receipt.Revision = passed[0].Revision
		receipt.Seconds = passed[0].Took.Round(time.Millisecond).Seconds()
	}
	if h.Timeline == 0 { // the receipt is about what a restore would choose
		if err := receipt.Store(ctx, h.Place); err != nil {
			a.Warn(fmt.Sprint("the members will not know the result, because it can't be stored in the backup location: ", err))
		}
	}
	if failure != nil {
		return fmt.Errorf("the rehearsal has failed: %w", failure)
	}
	return a.printRehearsed(passed)
}

func (a *app) printRehearsed(passed []restore.Tried) error {
	var all []rehearsed
	t := cli.Table{Header: []string{"POINT IN TIME", "REVISION", "OBJECTS", "REPLAYED", "HASHES", "TOOK"}}
	for _, s := range passed {
		for _, text := range s.Warnings {
			a.Warn(text)
		}
		took := s.Took.Round(time.Millisecond)
		r := rehearsed{
			Moment:   restoredPoint{Timeline: s.Timeline, Index: s.Index, Revision: s.Revision, Time: s.Time.UTC(), HashKV: s.Moment.HashKV},
			Snapshot: s.Base.Name, Replayed: s.Index - s.Base.RaftIndex, Hashes: s.Hashes, Objects: s.Moment.Objects(), Seconds: took.Seconds(),
		}
		all = append(all, r)
		t.Rows = append(t.Rows, []string{
			catalog.ShowTime(s.Time), strconv.FormatInt(s.Revision, 10), strconv.FormatInt(r.Objects, 10),
			strconv.FormatUint(r.Replayed, 10), strconv.Itoa(r.Hashes), took.String(),
		})
	}
	err := a.Print(all, t)
	if err != nil || a.Output != cli.FormatTable {
		return err
	}
	_, err = fmt.Fprintf(a.Out, "\nThe rehearsal has passed. A restore of the latest point in time takes %s on this machine.\n", passed[0].Took.Round(time.Millisecond))
	return err
}

// printReceipt tells of the last rehearsal, if there was one.
func (a *app) printReceipt(ctx context.Context, place archive.Place) {
	switch r, err := archive.ReadReceipt(ctx, place); {
	case errors.Is(err, archive.ErrDamaged):
		a.Warn(err.Error())
	case err != nil: // a key need not have the right to read it
	case r.Error != "":
		a.Warn(fmt.Sprintf("the last rehearsal, %s ago, has failed: %s", cli.Age(r.Time), r.Error))
	default:
		_, _ = fmt.Fprintf(a.Out, "\nThe last rehearsal, %s ago, restored revision %d in %.1f s.\n", cli.Age(r.Time), r.Revision, r.Seconds)
	}
}
