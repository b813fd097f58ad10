// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package recovery

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/backup/restore"
	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/internal/cmdline"
	"keelson.io/keelson/internal/fsutil"
	"keelson.io/keelson/server/start"
	"keelson.io/keelson/sqlstore"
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
		_, _ = fmt.Fprintf(c.Out, "\nThe last write of this member was at %s, %s ago.\n",
			catalog.ShowTime(r.LastWrite), cli.Age(r.LastWrite))
	}
	backups := new(catalog.Catalog)
	if len(args) == 0 && described.Timeline != "" {
		c.Warn("this cluster archives its WAL, so the backups may have later writes than this member. " +
			"To compare them, pass the backup location as LOCATION, or pass --settings")
	} else if len(args) > 0 {
		if read, err := c.readBackups(ctx, args[0]); err != nil {
			c.Warn(fmt.Sprintf("the backups can't be read, and may have later writes than this member: %v", err))
		} else {
			backups = read
		}
	}
	lacked, err := c.lackedSides(ctx, s, own, backups)
	if err != nil {
		return nil, err
	}
	if len(lacked) == 0 {
		return c.compareWithLag(own, backups.Lag), ctx.Err()
	}
	other := lacked[len(lacked)-1]
	r.Stored = other.Stored
	wroteLast := !slices.ContainsFunc(lacked, func(side catalog.Side) bool { return !own.WroteAfter(side) })
	why := describeSides(own, lacked)
	if wroteLast {
		why += ". " + catalog.WroteLastNote
	}
	if c.loseWrites {
		c.Warn(why + ". The recovery discards the writes that only the other side has")
		return nil, nil
	}
	choices := []string{c.keepOther(args, other, r), "To keep the data of this member and discard the writes that only the other side " +
		"has, stop all members of both sides, and run keelsonctl recover again with --lose-stored-writes"}
	if wroteLast && !c.otherRuns(ctx, backups, other, r) {
		slices.Reverse(choices)
	}
	return fmt.Errorf("%s.\nChoose one (docs/troubleshooting.md#when-a-member-waits):\n(1) %s\n(2) %s", why, choices[0], choices[1]), nil
}

// compareWithLag returns the refusal to lose writes that are backed up on other nodes, or nil. A note that this member
// has written itself proves no loss.
func (c *command) compareWithLag(own catalog.Side, lag *catalog.Lag) (loss error) {
	notShared := lag.Check(walarchive.Edge{Revision: own.Revision, Time: own.Written})
	if notShared == nil {
		return nil
	}
	if lag.Revision <= own.Revision || c.loseWrites {
		c.Warn(notShared.Error())
		return nil
	}
	return fmt.Errorf("this member lacks writes, and %w.\nChoose one:\n"+
		"(1) To keep those writes, run keelsonctl recover on a member that has them. If there is no such member, "+
		"run keelsonctl snapshot ls on each node, and restore the newest backups (docs/restore.md)\n"+
		"(2) To discard those writes, run keelsonctl recover again with --lose-stored-writes", notShared)
}

func describeSides(own catalog.Side, others []catalog.Side) string {
	who := "another cluster has"
	if others[len(others)-1].Stored != nil {
		who = "the backups have"
	}
	text := fmt.Sprintf("%s writes that this member lacks. This member belongs to %s", who, own)
	for _, side := range others {
		text += fmt.Sprint(". The other side is ", side)
	}
	return text
}

func (c *command) keepOther(args []string, other catalog.Side, r *result) string {
	text := "To keep the other side and discard the writes that only this member has, " +
		"continue with a member of the other side that still has its data, and run keelsonctl node join URL on this node"
	if other.Stored == nil {
		return text
	}
	return text + ". That member may have more writes than the backups. If there is no such member, move the data directories away, " +
		"and restore the cluster (docs/restore.md): " + c.restoreCommand(args[0], other, r)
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
	watch.Tell = func(string) { c.Warn("waiting to see whether the other side is still archiving its WAL") }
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
	words := []string{"keelsonctl snapshot restore", cmdline.Quote(source.AbsoluteLocation(place)), catalog.LastWriteFlags(side.Timeline, side.Revision), "--alone"}
	for _, m := range r.Members {
		if m.State == stateSelf && m.Name != "" {
			words = append(words, "--name", cmdline.Quote(m.Name), "--initial-advertise-peer-urls", cmdline.Quote(strings.Join(m.PeerURLs, ",")))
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
