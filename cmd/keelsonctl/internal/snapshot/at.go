// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"keelson.io/keelson/cmd/datadir"
	"keelson.io/keelson/cmd/internal/setting"
	"keelson.io/keelson/cmd/keelsonctl/internal/founding"
	"keelson.io/keelson/cmd/keelsonctl/internal/moment"
	"keelson.io/keelson/cmd/keelsonctl/internal/source"
	"keelson.io/keelson/cmd/keelsonctl/versions"
	"keelson.io/keelson/internal/backup/restore"
	"keelson.io/keelson/sqlstore/archive"
)

// parseAt reads the value of --at.
func parseAt(text string) (restore.Moment, error) {
	clean := strings.ToLower(setting.Clean(text))
	if number, ok := strings.CutPrefix(clean, "entry:"); ok {
		index, err := strconv.ParseUint(strings.TrimSpace(number), 10, 63)
		if err != nil || index == 0 {
			return restore.Moment{}, fmt.Errorf("--at %s: an entry is written as entry:INDEX, from 1 on", text)
		}
		return restore.Moment{Index: index}, nil
	}
	switch clean {
	case "": // a variable of the shell may be unset
		return restore.Moment{}, errors.New("--at is empty: give latest, or a moment like " + moment.Help)
	case archive.LatestName, "now":
		return restore.Moment{}, nil
	}
	m, err := moment.Parse("at", text, versions.Moment{})
	return restore.Moment{Revision: m.Revision, Time: m.Time}, err
}

// restoreAt is snapshot restore for a moment of a place.
func (a *app) restoreAt(ctx context.Context, p *source.Places, place string, r *restoration, flags *pflag.FlagSet) error {
	at, err := parseAt(r.at)
	if err != nil {
		return err
	}
	backups, err := p.Survey(ctx, place)
	if err != nil {
		return err
	}
	plan, err := backups.Plan(ctx, at, r.timeline)
	if err != nil {
		return err
	}
	r.dataDir = cmp.Or(r.dataDir, r.cluster.Name+".keelson")
	out := &restoredAt{restored: restored{DataDir: r.dataDir, DryRun: r.dryRun}}
	cluster := func(s *restore.Restored) (f datadir.Founding, err error) {
		c, err := r.cluster.Inherit(flags, s.Base.ClusterName, s.Content.Members)
		if err == nil {
			f, err = c.Founding(ctx)
		}
		if err != nil {
			return f, err
		}
		h, err := a.heightAt(ctx, backups, s, r, len(f.Founders) > 1)
		f.Above = max(h.revision, 1) // 0 would keep the revision
		out.fill(s, &c, f, h)
		return f, err
	}
	if r.dryRun {
		err = rehearse(ctx, plan, r.TempDir, cluster)
	} else {
		dir := datadir.New(r.dataDir, r.walDir)
		if _, err = plan.Restore(ctx, dir, cluster); err == nil {
			err = dir.Own()
		}
	}
	for _, text := range plan.Warnings {
		a.Warn(text)
	}
	if err != nil {
		return err
	}
	return a.printRestoredAt(out, r)
}

// rehearse does all of a restore in a temporary folder, and founds no member.
func rehearse(ctx context.Context, plan *restore.Plan, tempDir string, cluster func(*restore.Restored) (datadir.Founding, error)) error {
	dir, err := os.MkdirTemp(tempDir, "keelsonctl-")
	if err != nil {
		return err
	}
	s, err := plan.Prepare(ctx, filepath.Join(dir, "keelson.db"))
	if err == nil {
		_, err = cluster(s)
	}
	return errors.Join(source.SpaceError(err), os.RemoveAll(dir))
}

// heightAt is highWater for a moment. The jump begins at the moment, and not at the end of the log, which moves while a
// member ships. It has room for what was not shipped.
func (a *app) heightAt(ctx context.Context, backups *restore.Backups, s *restore.Restored, r *restoration, several bool) (height, error) {
	h, local, err := a.givenHeight(ctx, &archive.Manifest{Content: s.Content}, r)
	if err != nil {
		return h, err
	}
	if highest := backups.Highest(); h.outrunBy(highest) {
		// Rounded, the number is the same on nodes that list the place a little later.
		rounded := (min(highest, maxAbove)/datadir.Jump + 1) * datadir.Jump
		h, local = jump(rounded, fmt.Sprintf("the place knows revision %d", highest)), false
	}
	return h, h.check(local && several)
}

// fill describes a restore.
func (out *restoredAt) fill(s *restore.Restored, c *founding.Cluster, f datadir.Founding, h height) {
	out.Revision, out.SnapshotRevision = datadir.RaisedRevision(s.Revision, h.revision), s.Revision
	out.Above, out.Reason, out.Resources = h.revision, h.reason, s.Content.Resources
	out.Snapshot = restoredFrom{Name: s.Base.Name, Time: s.Base.Time, ClusterID: s.Base.ClusterID, Objects: s.Base.Objects()}
	out.Moment = reachedMoment{Timeline: s.Timeline, Index: s.Index, Revision: s.Revision, Time: s.Time.UTC(), HashKV: s.Content.HashKV}
	out.Replayed, out.Hashes = s.Index-s.Base.RaftIndex, s.Hashes
	out.ClusterID, out.InitialCluster, out.Notes = archive.ID(s.ClusterID(f)), c.Members, s.Notes
	out.several = len(f.Founders) > 1
}
