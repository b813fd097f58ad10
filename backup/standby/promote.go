// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/jonboulle/clockwork"
	"go.uber.org/zap"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/backup/restore"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/internal/fsutil"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/sqldb"
)

// Promotion says how a standby becomes the only member of a new cluster.
type Promotion struct {
	Dir datadir.Dir
	// Founding has the new cluster. Its Above is a revision that clients may have seen, or 0.
	Founding datadir.Founding
	// Place is asked for the last writes, and whether the old cluster still runs. It may be the zero Place.
	Place archive.Place
	// Force turns the reasons to refuse into warnings.
	Force bool
	Warn  func(text string)
	Clock clockwork.Clock
	// Unaddressed says that nobody has chosen the member's peer URL, so that it is localhost.
	Unaddressed bool

	known *catalog.Catalog // of Place; nil if that was not read
}

// Promoted is the result of a promotion.
type Promoted struct {
	Time     time.Time  `json:"time"`
	Timeline archive.ID `json:"timeline"`
	// SnapshotRevision and Written are those of the last write of the old cluster that the member has.
	SnapshotRevision int64     `json:"snapshot_revision"`
	Written          time.Time `json:"written"`
	// Revision is the one at which the member continues.
	Revision int64 `json:"revision"`
	// Repeated says that an earlier call has made the member.
	Repeated bool `json:"repeated,omitempty"`
}

// resultPath names the file of Promoted. It is among the member's files, so it appears at the same time as they do.
func resultPath(dir datadir.Dir) string {
	return filepath.Join(filepath.Dir(dir.Snap()), "promoted.json")
}

func wasPromoted(dir datadir.Dir) bool {
	_, err := os.Stat(resultPath(dir))
	return err == nil
}

// Run makes the standby a member. A follower that runs gives way, and goes on if Run refuses. After an error or a kill,
// Run can be repeated.
func (p *Promotion) Run(ctx context.Context) (*Promoted, error) {
	if !p.Dir.IsStandby() && !wasPromoted(p.Dir) {
		return nil, fmt.Errorf("the directory %s is not a standby. "+
			"Pass the same --data-dir as you passed to 'keelsonctl snapshot restore --follow'", p.Dir.Data)
	}
	release, err := awaitLock(ctx, p.Clock, p.Dir.Data, time.Second)
	if errors.Is(err, fsutil.ErrLocked) {
		return nil, fmt.Errorf("another promotion is already running in %s", p.Dir.Data)
	} else if err != nil {
		return nil, err
	}
	defer release()
	result := Promoted{Repeated: wasPromoted(p.Dir)}
	if !result.Repeated {
		if err := p.promote(ctx); err != nil {
			return nil, err
		}
	}
	return &result, errors.Join(readJSON(resultPath(p.Dir), &result), p.Dir.FinishPromotion())
}

func (p *Promotion) promote(ctx context.Context) error {
	if err := p.Dir.CheckLogFree(); err != nil {
		return err
	}
	release, err := awaitLock(ctx, p.Clock, p.Dir.Standby(), 2*stopTimeout)
	if errors.Is(err, fsutil.ErrLocked) {
		return fmt.Errorf("the follower of the standby %s did not pause for the promotion. Kill the follower and retry this command",
			p.Dir.Data)
	} else if err != nil {
		return err
	}
	defer release()
	s, err := readState(p.Dir)
	if err != nil {
		return err
	}
	if s.Store == "" {
		return fmt.Errorf("the standby in %s has not loaded a snapshot yet. Wait until the follower has loaded a snapshot, "+
			"or restore into another directory", p.Dir.Data)
	}
	if !s.Promoting {
		if err := p.checkAddress(ctx, &s); err != nil {
			return err
		}
		u := &updater{dir: p.Dir, clock: p.Clock, state: s}
		if err := p.prepare(ctx, u); err != nil {
			return err
		}
		s = u.state
	}
	return p.bootstrap(ctx, &s)
}

// checkAddress refuses localhost in place of a cluster of several machines: no other member could join.
func (p *Promotion) checkAddress(ctx context.Context, s *state) error {
	if !p.Unaddressed {
		return nil
	}
	stored, err := p.storeState(ctx, s.store(p.Dir).Store())
	if err != nil {
		return err
	}
	old, err := sqlstore.Describe(&stored)
	if err != nil {
		return err
	}
	var urls []string
	for _, m := range old.Members {
		urls = append(urls, m.PeerURLs...)
	}
	if len(old.Members) > 1 || slices.ContainsFunc(urls, isRemote) {
		return fmt.Errorf("the promoted member would advertise localhost, so no other member could join it. "+
			"The old cluster had the peer URLs %s. Pass --name and --initial-advertise-peer-urls with the values that keelson uses on "+
			"this machine", strings.Join(urls, ", "))
	}
	return nil
}

// isRemote says whether other machines can reach a peer URL.
func isRemote(text string) bool {
	u, err := url.Parse(text)
	return err == nil && strings.HasPrefix(u.Scheme, "http") && u.Hostname() != "localhost" && !net.ParseIP(u.Hostname()).IsLoopback()
}

// bootstrap makes the member. From its first write on, the standby can't follow any more.
func (p *Promotion) bootstrap(ctx context.Context, s *state) error {
	from := s.store(p.Dir)
	stored, err := p.storeState(ctx, from.Store())
	if err != nil {
		return err
	}
	if !s.Promoting {
		if stored.AppliedIndex < s.At.Index {
			return fmt.Errorf("%w: the database %s ends at entry %d, although the standby had already applied entry %d",
				errLost, from.Store(), stored.AppliedIndex, s.At.Index)
		}
		s.Promoting = true
		s.Revision = stored.Revision
		if err := s.save(p.Dir); err != nil {
			return err
		}
	}
	f := p.Founding
	// The location lacks the last writes that clients have seen, so a number of the operator can only add to the jump.
	floor, err := restore.FloorOf(max(s.Revision, s.Highest), nil, 0)
	if err != nil {
		return err
	}
	f.Above = max(f.Above, floor.Revision)
	result := Promoted{
		Time: p.Clock.Now().UTC(), Timeline: s.At.Timeline, SnapshotRevision: s.Revision, Written: s.Written,
		Revision: datadir.RaisedRevision(stored.Revision, f.Above),
	}
	descent := archive.Descent{
		Cause: archive.Promoted, ClusterID: archive.ID(f.ClusterID), Revision: result.Revision,
		Parent: archive.Parent{Timeline: s.At.Timeline, Index: s.At.Index, Revision: s.Revision},
	}
	cmp.Or(p.known, new(catalog.Catalog)).Succeed(&descent)
	descent.Ends[s.At.Timeline] = max(descent.Ends[s.At.Timeline], s.At.Index)
	if p.Force { // a person has chosen, whatever the old cluster does until the start
		descent.Ends = nil
	}
	f.Descent = descent.Text()
	if err := writeJSON(resultPath(from), &result); err != nil {
		return err
	}
	return p.Dir.Promote(ctx, from, f, zap.NewNop())
}

// storeState reads the state of a store, and not its keys.
func (p *Promotion) storeState(ctx context.Context, path string) (sqldb.State, error) {
	if _, err := os.Stat(path); err != nil { // Open would make an empty one
		return sqldb.State{}, fmt.Errorf("%w: %w", errLost, err)
	}
	db, err := sqldb.Open(ctx, sqldb.Options{Path: path, Clock: p.Clock})
	if err != nil {
		return sqldb.State{}, err
	}
	stored, err := db.LoadState(ctx)
	return stored, cmp.Or(err, db.Close(ctx))
}
