// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"
	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/etcd/client/pkg/v3/types"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/backup/restore"
	"keelson.io/keelson/ctl/etcdwal"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/internal/cmdline"
	"keelson.io/keelson/internal/fsutil"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/repair"
	"keelson.io/keelson/repair/salvage"
	"keelson.io/keelson/replica"
	"keelson.io/keelson/sqlstore/past"
)

// This file has what --etcd-wal adds to the restore of a snapshot.

func (a *app) restoreWithEtcdWAL(cmd *cobra.Command, p *source.Locations, args []string, r *restoration) (err error) {
	if slices.Contains(args, "") { // a shell variable may be unset
		return errors.New("the snapshot argument is empty. Pass a snapshot, or omit the argument")
	}
	arg := strings.Join(args, "")
	if name := firstChanged(cmd, "restart", "timeline"); name != "" {
		return fmt.Errorf("--%s can't be combined with --etcd-wal. Omit it, and follow %s", name, etcdwal.Guide)
	}
	if list, err := types.NewURLsMap(strings.Join(cmdline.Split(r.cluster.Members), ",")); err == nil && len(list) > 1 {
		return errors.New("--etcd-wal can't restore several members, because their WALs differ. " +
			"Omit --initial-cluster, restore one node, and let the others join it")
	}
	if err := r.checkAbove(); err != nil {
		return err
	}
	r.cluster.Alone = true
	r.passedEndpoints = r.flags.Changed("endpoints") // later, the environment and the settings set the flag, too
	if arg != "" {
		r.location = locationOfSnapshot(arg)
	}
	if r.wal, err = etcdwal.Open(r.etcdWAL); err != nil {
		return err
	}
	defer func() { _ = r.wal.Close() }() // it was only read
	ctx := cmd.Context()
	base := source.Base{Reading: r.Reading, Arg: arg, WAL: r.wal, NamesEnd: r.flags.Changed("at") && r.at != "latest"}
	err = p.WithBase(ctx, base, func(s *source.Snapshot) error {
		defer a.offerOwnFiles(ctx, r)
		return a.restoreSnapshot(ctx, s, r)
	})
	if gap, ok := errors.AsType[*etcdwal.GapError](err); ok {
		return fmt.Errorf("%w\nNothing was restored. To restore only the snapshot, omit --etcd-wal. "+
			"The restored data will then be missing %s", err, gap.Lacks)
	}
	if fault, ok := errors.AsType[*etcdwal.OutOfStepError](err); ok {
		return fmt.Errorf("%w\nNothing was restored. Pass --at rev:%d to restore up to the last confirmed revision and lose all later "+
			"writes. Alternatively, pass --allow-unchecked to replay the later writes too, "+
			"but the result may be a state that never existed", err, fault.Confirmed)
	}
	return err
}

// offerOwnFiles names a restore from the WAL's own directory, if that has a fault, and gives more than this one has.
func (a *app) offerOwnFiles(ctx context.Context, r *restoration) {
	dir := r.wal.Member()
	isOwn := r.salvaged != nil || filepath.Dir(r.location) == cmdline.Absolute(filepath.Dir(dir.WAL))
	isBest := r.result != nil && (isOwn || r.replay.Hash.Verdict == etcdwal.Equal)
	if isBest || !fileutil.Exist(dir.Snap()) {
		return
	}
	report, err := salvage.Examine(ctx, dir)
	if err != nil || len(report.Faults) == 0 { // an error usually says that the member runs
		return
	}
	if report.Newer != "" {
		a.Warn(report.Newer)
	}
	best := report.Best
	if best == nil {
		return
	}
	// r.replay is set once the WAL is known to continue the snapshot.
	hasMore := r.replay == nil || (!best.UsesWAL && best.Index > r.replay.LastIndex)
	if hasMore {
		a.Warn(fmt.Sprintf("the member's own files contain the writes up to entry %d. To restore from those files, run:\n  %s",
			best.Index, report.Command(*best)))
	}
}

// rollForward makes a builder apply the WAL to its snapshot.
func (a *app) rollForward(ctx context.Context, b *restore.Builder, r *restoration) (err error) {
	var at catalog.Moment
	if r.flags.Changed("at") {
		if at, err = versions.ParseTarget(r.at, r.now); err != nil {
			return err
		}
	}
	if r.replay, err = r.wal.After(ctx, a.Env, b.Bases[0]); err != nil {
		return err
	}
	if r.dryRun { // etcd may be running on the same disk
		if err := source.CheckRoom(r.TempDir, b.Bases[0].DatabaseSize+r.replay.Bytes()+etcdwal.SegmentBytes); err != nil {
			return err
		}
	}
	b.History = new(past.Retention) // none, as in the cluster: "migrate undo" would delete it
	b.EtcdWAL = func(ctx context.Context, to *replica.Replayer) error {
		err := r.replay.Apply(ctx, to)
		if err == nil && r.replay.Hash.Verdict == etcdwal.Differs {
			return fmt.Errorf("%s. Check that the snapshot and the WAL belong to the running etcd. "+
				"If that etcd is corrupt or was restored in the meantime, stop it and retry", r.replay.Hash.Text)
		}
		return err
	}
	r.replay.AllowUnchecked = r.AllowUnchecked
	r.replay.BaseIsSalvaged = r.salvaged.HasRows()
	if !at.Latest() {
		a.checkAheadFirst(b, r.replay)
	}
	return r.replay.RestoreTo(ctx, at)
}

// checkAheadFirst makes a builder begin with a replay beyond its point in time. That store takes the room which the
// restored one needs afterwards.
func (a *app) checkAheadFirst(b *restore.Builder, wal *etcdwal.Replay) {
	ahead := *b
	ahead.EtcdWAL = wal.CheckAhead
	b.Write = func(ctx context.Context, base *archive.Manifest, path string) error {
		scratch, err := fsutil.NewScratch(filepath.Dir(path))
		if err != nil {
			return err
		}
		_, err = ahead.Build(ctx, filepath.Join(scratch.Dir(), filepath.Base(path)))
		if errors.Is(err, etcdwal.ErrAfterPoint) && ctx.Err() == nil {
			a.Warn(err.Error())
			err = nil
		}
		if err = errors.Join(err, scratch.Remove()); err != nil {
			return err
		}
		return ahead.Write(ctx, base, path)
	}
}

// narrowToWAL returns the members from which the restored one takes its name and its peer URLs: only that with the
// WAL's id, unless a flag names another. etcd up to 3.5.19 stores no name for a member that has joined.
func (r *restoration) narrowToWAL(members []archive.Member) ([]archive.Member, error) {
	if r.replay == nil || r.flags.Changed("initial-cluster") {
		return members, nil
	}
	name := ""
	if r.flags.Changed("name") {
		name = r.cluster.Name
	}
	isNamed := func(m archive.Member) bool { return name != "" && m.Name == name }
	at := slices.IndexFunc(members, func(m archive.Member) bool { return m.ID == r.replay.MemberID })
	namesOwn := at >= 0 && isNamed(members[at])
	switch {
	case !namesOwn && slices.ContainsFunc(members, isNamed):
		return members, nil
	case at < 0 && r.flags.Changed("initial-advertise-peer-urls"):
		return nil, nil
	case at < 0:
		return nil, fmt.Errorf("the member %s wrote this WAL, but was not in the cluster at the requested point in time. "+
			"Pass this node's --name and --initial-advertise-peer-urls", r.replay.MemberID)
	}
	own := members[at]
	own.Name = cmp.Or(own.Name, name, own.ID.String()) // a member publishes its name when it starts
	return []archive.Member{own}, nil
}

// etcdWALRows leaves out the checks that have nothing to say. A dry run has the rows by which WALs are compared.
func (out *restored) etcdWALRows(r *restoration) (rows [][]string) {
	w := out.EtcdWAL
	replayed := countEntries(out.Replayed)
	if out.DryRun || !w.SingleNode {
		rows = append(rows, []string{"WAL:", fmt.Sprintf("%s, member %s, last term %d, last index %d", w.Dir, w.MemberID, w.LastTerm, w.LastIndex)})
	} else {
		replayed += " of the WAL in " + w.Dir
	}
	if w.Uncommitted > 0 {
		replayed += fmt.Sprintf(", including %s not known to be committed, which may have been acknowledged", countEntries(w.Uncommitted))
	}
	point := fmt.Sprintf("entry:%d, rev:%d", out.Moment.Index, out.Moment.Revision)
	if !w.Time.IsZero() {
		point += ", ~" + catalog.ShowTime(w.Time)
	}
	rows = append(rows, []string{"Replayed:", replayed}, []string{"Moment:", point})
	if out.DryRun || !w.IsConfirmed {
		rows = append(rows, []string{"Checked:", w.Checked})
	}
	// A refused connection is normal, because the old member is stopped for a restore. It is worth a line only if the
	// user has passed --endpoints, and so expects the hashes to be compared.
	if !w.Hash.IsStopped || r.passedEndpoints {
		rows = append(rows, []string{"Hash:", w.Hash.Text})
	}
	return rows
}

// etcdWALLacks says which writes the restored store may lack.
func (out *restored) etcdWALLacks() string {
	w := out.EtcdWAL
	switch left := w.LastIndex - out.Moment.Index; {
	case w.Unchecked:
		return fmt.Sprintf("The writes after revision %d are unchecked, so updates and deletions may be missing.\n", w.Confirmed)
	case w.Damage != nil:
		return fmt.Sprintf("The restore ends early: %v.\n", w.Damage)
	case left > 0:
		return fmt.Sprintf("The restore leaves out %s of the WAL after that point in time.\n", countEntries(left))
	case w.SingleNode:
		return "All entries of this WAL were replayed. Writes from the last seconds before a power cut may be lost.\n" +
			"If this WAL is a copy, the writes since you copied it are missing.\n"
	}
	return ""
}

// otherWALs has the advice for a cluster that may have other members, unless the user has asked for an earlier state.
func (out *restored) otherWALs() string {
	w := out.EtcdWAL
	isEarlier := w.Damage == nil && out.Moment.Index < w.LastIndex
	if w.SingleNode || isEarlier {
		return ""
	}
	size := "The cluster may have other members."
	if len(out.members) > 1 {
		size = fmt.Sprintf("The cluster had %d members.", len(out.members))
	}
	return size + " While a quorum of them runs, replace the broken member instead of restoring it.\n" +
		"Another member's WAL may have later writes. To be sure that no write is lost, run this command with --dry-run on a\n" +
		"majority of the members. Restore the member with the highest last term, and among those the highest last index.\n"
}

// salvageLacks says what is unknown about a store from a corrupt file.
func (out *restored) salvageLacks() string {
	s := out.Salvaged
	if s == nil || s.Highest <= out.Moment.Revision {
		return ""
	}
	return fmt.Sprintf("The bbolt file has pages up to revision %d, so the restored store is missing at least %s.\n",
		s.Highest, english.Plural(int(s.Highest-out.Moment.Revision), "later revision", ""))
}

// readsKeelsonFile says whether the snapshot is the store or the spare snapshot in a keelson's data directory.
func (r *restoration) readsKeelsonFile(base *archive.Manifest) bool {
	_, namesStore := datadir.OfStore(r.location + "/" + base.Name)
	return namesStore || filepath.Base(r.location) == disk.SpareDir
}

// readsMemberFile says whether the snapshot is a file in the data directory of either server, as after a power cut.
func (r *restoration) readsMemberFile(base *archive.Manifest) bool {
	return r.salvaged != nil || strings.HasSuffix(r.location, "/member/snap") || r.readsKeelsonFile(base)
}

func (out *restored) printNextAfterWAL(w io.Writer, r *restoration) error {
	isKeelson := r.readsKeelsonFile(out.base) || fileutil.Exist(r.wal.Member().Store())
	page := etcdwal.Guide
	if isKeelson || r.readsMemberFile(out.base) {
		page = repair.Runbook
	}
	var steps []string
	switch {
	case out.EtcdWAL.Hash.Absent == nil:
		steps = append(steps, "The old cluster is still running. Stop it, and keep its data.")
	case !out.EtcdWAL.SingleNode:
		steps = append(steps, "Stop all members of the old cluster, and keep their data.")
	default:
		steps = append(steps, "Make sure that the old cluster is stopped, and keep its data.")
	}
	server := "keelson"
	if !isKeelson {
		server = "etcd"
		convert := "Convert the restored directory for etcd:\n      keelsonctl migrate undo --from " + cmdline.Quote(out.DataDir)
		if r.walDir != "" {
			convert += " --wal-dir " + cmdline.Quote(r.walDir)
		}
		steps = append(steps, convert)
	}
	steps = append(steps, fmt.Sprintf(`Move the old directory "member" aside, put %s in its place, and start %s.`,
		filepath.Join(out.DataDir, "member"), server))
	if !out.EtcdWAL.SingleNode {
		steps = append(steps, "Restore no other member. Let the others join this member, with empty data directories.")
	}
	_, err := fmt.Fprintf(w, "\nNext, as in %s:\n  - %s\n", page, strings.Join(append(steps, restartClients), "\n  - "))
	return err
}
