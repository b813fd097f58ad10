// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package recovery

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/cmd/datadir"
	"keelson.io/keelson/cmd/keelsonctl/internal/cli"
	"keelson.io/keelson/cmd/keelsonctl/internal/source"
	"keelson.io/keelson/internal/backup/catalog"
	"keelson.io/keelson/internal/backup/restore"
	"keelson.io/keelson/internal/fsutil"
	"keelson.io/keelson/internal/shell"
	"keelson.io/keelson/internal/start"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/archive"
)

// backupsTimeout bounds the look at the backup location, which may have been lost with the cluster.
const backupsTimeout = 30 * time.Second

// compare notes in s and r what the backups have. loss is the refusal to lose writes that are backed up, or nil.
func (c *command) compare(ctx context.Context, s *datadir.Survivor, args []string, r *result) (loss, err error) {
	described, err := sqlstore.Describe(&s.State)
	if err != nil || s.Kind != datadir.Keelson {
		return nil, err
	}
	own, err := sideOf(ctx, s)
	if err != nil {
		return nil, err
	}
	r.LastWrite = own.Written
	if !r.LastWrite.IsZero() && c.Output == cli.FormatTable {
		_, _ = fmt.Fprintf(c.Out, "\nThe last write of this member is of %s, %s ago.\n", catalog.ShowTime(r.LastWrite), cli.Age(r.LastWrite))
	}
	backups := new(catalog.Catalog)
	if len(args) == 0 && described.Timeline != "" {
		c.Warn("name the backup location, as LOCATION or by --settings: this cluster stores its log, and the backups may have later writes than this member")
	} else if len(args) > 0 {
		if read, err := c.readBackups(ctx, args[0]); err != nil {
			c.Warn(fmt.Sprintf("the backups may have later writes than this member, and can't be read: %v", err))
		} else {
			backups = read
		}
	}
	lacked, err := c.lackedSides(ctx, s, own, backups)
	if err != nil || len(lacked) == 0 {
		return nil, cmp.Or(err, ctx.Err())
	}
	other := lacked[len(lacked)-1]
	r.Stored = other.Stored
	wroteLast := !slices.ContainsFunc(lacked, func(side catalog.Side) bool { return !own.WroteAfter(side) })
	why := describeSides(own, lacked)
	if wroteLast {
		why += ". " + catalog.WroteLastNote
	}
	if c.loseWrites {
		c.Warn(why + ". The writes of the other side are given up")
		return nil, nil
	}
	choices := []string{c.keepOther(args, other, r), "To keep the data of this member, and give up the writes that only the other side has: " +
		"stop all members of both sides, and repeat keelsonctl recover with --lose-stored-writes"}
	if wroteLast && !c.otherRuns(ctx, backups, other, r) {
		slices.Reverse(choices)
	}
	return fmt.Errorf("choose one (docs/troubleshooting.md#when-a-member-waits):\n(1) %s\n(2) %s\nThe reason: %s", choices[0], choices[1], why), nil
}

func describeSides(own catalog.Side, others []catalog.Side) string {
	who := "another cluster has"
	if others[len(others)-1].Stored != nil {
		who = "the backups have"
	}
	text := fmt.Sprintf("%s writes that this member lacks. This one is of %s", who, own)
	for _, side := range others {
		text += fmt.Sprint(". The other is ", side)
	}
	return text
}

func (c *command) keepOther(args []string, other catalog.Side, r *result) string {
	text := "To keep the other side, and give up the writes that only this member has: " +
		"if one of its members has its data, go on with that one, and run keelsonctl node join URL here"
	if other.Stored == nil {
		return text
	}
	return text + ". It may have more than the backups. " +
		"Otherwise move the data directories away, and restore the cluster (docs/restore.md): " + c.restoreCommand(args[0], other, r)
}

// otherRuns says whether the other side answers, or still archives its WAL.
func (c *command) otherRuns(ctx context.Context, backups *catalog.Catalog, other catalog.Side, r *result) bool {
	var asked []string
	for _, m := range r.Members {
		if m.State == stateOtherCluster {
			return true
		}
		asked = append(asked, m.PeerURLs...)
	}
	t := backups.Timeline(other.Timeline)
	if t == nil || len(t.Files) == 0 {
		return false
	}
	watch := catalog.Watch{Log: backups.Log, Clock: clockwork.NewRealClock(), End: t.Files.End()}
	watch.Tell = func(string) { c.Warn("watching whether the other side still archives its WAL") }
	return t.Answers(ctx, asked) || backups.AwaitStopped(ctx, watch) != nil
}

// lackedSides notes in s the highest known revision, and returns the sides whose writes a recovery would give up.
func (c *command) lackedSides(ctx context.Context, s *datadir.Survivor, own catalog.Side, backups *catalog.Catalog) ([]catalog.Side, error) {
	above, err := c.readAbove(ctx)
	if err != nil {
		return nil, err
	}
	seen := start.ReadSeenClusters(datadir.New(c.dataDir, c.walDir))
	if above.Cluster != 0 && above.Revision > own.Revision {
		seen = append(seen, above)
	}
	lacked, err := restore.Compare(s, backups, seen)
	s.Highest = max(s.Highest, above.Revision)
	// A number, or a snapshot of another store, is no side. An only member must still get above it.
	chosen := c.loseWrites || c.above != ""
	if chosen && s.Highest > s.State.Revision {
		s.Behind = true
	}
	return lacked, err
}

// restoreCommand returns the command that makes this member of the last write of a stored side.
func (c *command) restoreCommand(place string, side catalog.Side, r *result) string {
	words := []string{"keelsonctl snapshot restore", shell.Quote(source.AbsoluteLocation(place)), catalog.LastWriteFlags(side.Timeline, side.Revision), "--alone"}
	for _, m := range r.Members {
		if m.State == stateSelf && m.Name != "" {
			words = append(words, "--name", shell.Quote(m.Name), "--initial-advertise-peer-urls", shell.Quote(strings.Join(m.PeerURLs, ",")))
		}
	}
	return strings.Join(append(words, source.RestoreFlags(c.flags)...), " ")
}

// readBackups reads the ends of the timelines of a backup location.
func (c *command) readBackups(ctx context.Context, arg string) (*catalog.Catalog, error) {
	return fsutil.Within(ctx, clockwork.NewRealClock(), backupsTimeout, func(ctx context.Context) (*catalog.Catalog, error) {
		place, err := c.locations.OpenLocation(ctx, arg)
		if err != nil {
			return nil, err
		}
		// Only a whole listing finds a successor that has a WAL archive, and no snapshot yet.
		all, err := fsutil.Within(ctx, clockwork.NewRealClock(), backupsTimeout/2, func(ctx context.Context) (*catalog.Catalog, error) {
			return catalog.Read(ctx, place, time.Now())
		})
		if err == nil {
			return all, nil
		}
		return catalog.ReadRecent(ctx, archive.Scheduled(place), time.Now())
	})
}
