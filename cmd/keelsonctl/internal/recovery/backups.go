// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package recovery

import (
	"context"
	"fmt"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/cmd/datadir"
	"keelson.io/keelson/cmd/keelsonctl/internal/cli"
	"keelson.io/keelson/internal/backup/catalog"
	"keelson.io/keelson/internal/backup/restore"
	"keelson.io/keelson/internal/fsutil"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/archive"
)

// surveyTimeout bounds the look at the backup location, which may have been lost with the cluster.
const surveyTimeout = 30 * time.Second

// compare tells the survivor and the result what the backups have. loss is the refusal to lose stored writes, or nil.
func (c *command) compare(ctx context.Context, s *datadir.Survivor, args []string, r *result) (loss, err error) {
	described, err := sqlstore.Describe(&s.State)
	if err != nil || s.Kind != datadir.Keelson {
		return nil, err
	}
	if r.LastWrite, err = s.LastWrite(ctx); err != nil {
		return nil, err
	}
	if !r.LastWrite.IsZero() && c.Output == cli.FormatTable {
		_, _ = fmt.Fprintf(c.Out, "\nThe last write of this member is of %s, %s ago.\n", catalog.ShowTime(r.LastWrite), cli.Age(r.LastWrite))
	}
	if len(args) == 0 {
		if described.Timeline != "" {
			c.Warn("name the backup location, as PLACE or by --settings: this cluster stores its log, and the backups may have later writes than this member")
		}
		return nil, nil
	}
	backups, err := c.survey(ctx, args[0])
	if err != nil {
		c.Warn(fmt.Sprintf("the backups may have later writes than this member, and can't be read: %v", err))
		return nil, ctx.Err()
	}
	later, err := restore.Compare(s, backups)
	if later == nil {
		return nil, err
	}
	r.Stored = new(later.End())
	why := fmt.Sprintf("the backups have later writes than this member, of %s, up to rev:%d (%s)", later, r.Stored.Revision, catalog.ShowTime(r.Stored.Time))
	if c.loseWrites {
		c.Warn(why + ": they are given up")
		return nil, nil
	}
	return fmt.Errorf(`restore the cluster by "keelsonctl snapshot restore --at latest" (docs/restore.md): %s. To give them up, add --lose-stored-writes`, why), nil
}

// survey reads the ends of the timelines of a backup location.
func (c *command) survey(ctx context.Context, arg string) (*catalog.Catalog, error) {
	return fsutil.Within(ctx, clockwork.NewRealClock(), surveyTimeout, func(ctx context.Context) (*catalog.Catalog, error) {
		place, err := c.places.OpenLocation(ctx, arg)
		if err != nil {
			return nil, err
		}
		return catalog.ReadRecent(ctx, archive.Scheduled(place), time.Now())
	})
}
