// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"slices"
	"time"

	"keelson.io/keelson/server/options"
	"keelson.io/keelson/server/start"
)

// Stop stops the control plane of this node and its member, until a job or Start starts them.
func (n *Node) Stop(ctx context.Context) (*Result, error) {
	return n.runUnrecorded(ctx, n.stopSteps(new(Job)))
}

// CheckData returns an error if the member could start an empty cluster.
func (n *Node) CheckData() error {
	if n.wouldBootstrap() {
		return fmt.Errorf("the data directory %s has no data, so the member could start an empty cluster. "+
			"Check that %s is the right member, and that its disk is mounted.\n"+
			"If the data is lost, see docs/troubleshooting.md#a-member-is-down. To create a new, empty cluster, add --bootstrap",
			n.Dir.Data, n.member)
	}
	return nil
}

// Start starts what Stop has stopped. It does not wait for a quorum, which may need other nodes.
func (n *Node) Start(ctx context.Context) (*Result, error) {
	steps := []step{{"start " + n.member.String(), func(ctx context.Context) error {
		since := time.Now()
		if err := n.member.start(ctx); err != nil {
			return err
		}
		return n.awaitService(ctx, since, n.peers.listens)
	}}}
	for _, p := range slices.Concat(n.apiServers, n.controllers) {
		steps = append(steps, step{"start " + p.pod.Name, p.start})
	}
	return n.runUnrecorded(ctx, steps)
}

// wouldBootstrap says whether the member has no data, and no setting that makes it fetch them.
func (n *Node) wouldBootstrap() bool {
	if n.Dir.HasData() {
		return false
	}
	if r := n.record; r != nil && r.Kept != "" && n.Dir.Kept(r.Kept).HasData() {
		putsBack := !r.Changed && n.member.isHeld()
		return !putsBack
	}
	return n.startSettings().MayBootstrap()
}

// startSettings returns the flags by which the member finds its cluster.
func (n *Node) startSettings() *start.Settings {
	m := n.Settings
	s := &start.Settings{AutoJoin: m.AutoJoin, OnEmpty: m.EmptyStart.Mode, Existing: m.InitialClusterState == options.ClusterExisting}
	s.Cluster.Members = m.InitialCluster
	return s
}

// runUnrecorded takes steps that change no data, and so need no record.
func (n *Node) runUnrecorded(ctx context.Context, steps []step) (*Result, error) {
	if !n.DryRun {
		if err := n.resolveInterrupted(); err != nil {
			return nil, err
		}
		if err := n.removeRecord(); err != nil {
			return nil, err
		}
	}
	result, err := n.runSteps(ctx, steps)
	if err != nil {
		return nil, fmt.Errorf("%w\nFix the cause, and run the command again", err)
	}
	return result, nil
}
