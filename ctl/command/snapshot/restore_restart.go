// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/restore"
	"keelson.io/keelson/ctl/host"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/internal/cmdline"
)

// nodeRestore is a restore with --restart.
type nodeRestore struct {
	*app
	*restoration
	locations *source.Locations
	arg       string
	// known are the members of the restored point in time.
	known []host.Peer
}

func (a *app) restoreOnNode(ctx context.Context, p *source.Locations, arg string, r *restoration) (err error) {
	if r.clone || r.flags.Changed("initial-cluster") {
		return errors.New("--restart can't be combined with --clone or --initial-cluster. " +
			"--restart restores this machine's member as a single-node cluster, and the other members join later. " +
			"Omit --clone and --initial-cluster")
	}
	if r.node, err = host.Open(ctx, a.Env); err != nil {
		return err
	}
	defer r.node.Close()
	r.node.DryRun = r.dryRun
	if !a.Settings.HasDataDir(r.dataDir) {
		return fmt.Errorf("--data-dir does not match the settings in %s, whose data directory is %s. "+
			"Omit --data-dir, or pass the matching member's settings with --settings", a.Settings.File, r.node.Dir.Data)
	}
	n := &nodeRestore{app: a, restoration: r, locations: p, arg: arg}
	r.cluster.Alone = true
	r.now = r.node.Began(n.name())
	_, err = r.node.Run(ctx, &host.Job{
		Name: n.name(), Check: n.check, Replaces: "restore",
		Change: n.change, Does: "restore the backups",
		FailureAdvice: "Fix the cause. Then run 'keelsonctl node start', or restore again.",
	})
	if err != nil || r.dryRun {
		return err
	}
	others, _ := r.node.Others(ctx, n.known)
	r.node.SayNext(others)
	return nil
}

// name is host.Job.Name.
func (n *nodeRestore) name() string {
	words := []string{"snapshot restore", cmdline.Quote(source.AbsoluteLocation(n.arg))}
	if n.at != "" {
		words = append(words, "--at", cmdline.Quote(n.at))
	}
	if n.timeline != 0 {
		words = append(words, "--timeline", n.timeline.String())
	}
	return strings.Join(append(words, "--restart"), " ")
}

// check rehearses the restore while the cluster serves. If it does not, that would only prolong its downtime. The
// rehearsal comes before the refusal, so that nobody stops the other nodes for a restore that can't work.
func (n *nodeRestore) check(ctx context.Context) (err error) {
	if err := n.node.CheckKeelson(ctx); err != nil {
		return err
	}
	if n.node.Dir.IsStandby() {
		return fmt.Errorf("the data directory %s is a standby. To make it a member, run 'keelsonctl snapshot promote'", n.node.Dir.Data)
	}
	others, quorum := n.node.Others(ctx, nil)
	var rehearsed *restored
	if n.dryRun || quorum || n.node.Serves(ctx) {
		if rehearsed, err = n.rehearse(ctx); err != nil {
			return err
		}
		others, quorum = n.node.Others(ctx, n.known)
	}
	var running []*host.Peer
	for _, p := range others {
		if p.Runs {
			running = append(running, p)
		}
	}
	const stop = "'keelsonctl node stop'"
	switch {
	case quorum && !n.dryRun:
		return fmt.Errorf("the other members still have a quorum, and would continue with the old data. Nothing was changed. "+
			"A test restore of the backups succeeded.\nFirst run %s on %s. Then repeat this command%s",
			stop, host.Names(running), n.samePoint(rehearsed))
	case len(running) > 0:
		n.Warn(fmt.Sprintf("another member still runs with the old data. Run %s on %s", stop, host.Names(running)))
	}
	return nil
}

// samePoint returns the flags that name a rehearsed point in time, if --at may mean another one later.
func (n *nodeRestore) samePoint(rehearsed *restored) string {
	at, err := versions.ParseTarget(n.at, n.now)
	if err != nil || at.Time.IsZero() || rehearsed.Moment.Timeline == 0 {
		return ""
	}
	return fmt.Sprintf(" with --timeline %s --at entry:%d", rehearsed.Moment.Timeline, rehearsed.Moment.Index)
}

// rehearse restores the backups in a temporary directory on the member's disk, and so checks the key, the files and the
// free space.
func (n *nodeRestore) rehearse(ctx context.Context) (*restored, error) {
	rehearsal := *n.restoration
	rehearsal.dryRun = true
	rehearsal.scratchDir = n.node.Dir.Data
	for !isDirectory(rehearsal.scratchDir) {
		rehearsal.scratchDir = filepath.Dir(rehearsal.scratchDir)
	}
	a := n.app
	if !n.dryRun { // the restore itself prints the same result
		quiet := *n.Env
		quiet.Out = io.Discard
		a = &app{&quiet}
	}
	err := a.restore(ctx, n.locations, n.arg, &rehearsal)
	n.remember(rehearsal.result)
	return rehearsal.result, err
}

func (n *nodeRestore) change(ctx context.Context) error {
	err := n.restore(ctx, n.locations, n.arg, n.restoration)
	n.remember(n.result)
	return err
}

func (n *nodeRestore) remember(result *restored) {
	if result == nil {
		return
	}
	for _, m := range result.members {
		n.known = append(n.known, host.Peer{Name: m.Name, URLs: m.PeerURLs})
	}
}

// seenInKept returns the highest revision of the data that the node has kept, if that is above the restored store m.
// Without a WAL archive, nothing else shows an earlier restore. Another member may have been ahead, so it is no proof
// of the last revision. Data that can't be read are often why one restores.
func seenInKept(ctx context.Context, node *host.Node, m *archive.Manifest) (seen *restore.Seen) {
	highest := m.Revision
	for _, dir := range node.Dir.AllKept() {
		old, _ := dir.Inspect(ctx)
		if old.State.Revision > highest {
			highest = old.State.Revision
			seen = &restore.Seen{Revision: highest, Name: dir.Data, InStore: true}
		}
	}
	return seen
}
