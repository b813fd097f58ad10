// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package revert

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/etcdwal"
	"keelson.io/keelson/internal/cmdline"
	"keelson.io/keelson/undo"
)

// This file has what only an undo on etcd needs.

// rescueContent saves the files of a running etcd again if those of an earlier command lack a version that the plan
// needs, as after a second mistake.
func (c *command) rescueContent(ctx context.Context, w *work) {
	newest := int64(0)
	for _, s := range w.Steps {
		// A Secret is left out until the user gives a key, or --reveal.
		isWanted := s.IsOpen() || s.Unmet || s.Is(undo.Secrets)
		if isWanted && s.Base != nil {
			newest = max(newest, s.Base.Revision)
		}
	}
	c.From.RescueEtcd(ctx, newest)
}

// adviseOnGap adds to the error of a gap what the snapshot alone can do.
func (c *command) adviseOnGap(err error, args []string) error {
	if gap, ok := errors.AsType[*etcdwal.GapError](err); ok {
		return fmt.Errorf("%w\nWithout the WAL, the snapshot is missing %s. To use the snapshot anyway, run:\n  %s",
			err, gap.Lacks, c.forSnapshotAlone(args, gap))
	}
	return err
}

// forSnapshotAlone returns the command without --etcd-wal, and without the points in time after the snapshot. It only
// shows the plan, because that may undo more than the mistake.
func (c *command) forSnapshotAlone(args []string, gap *etcdwal.GapError) string {
	words := []string{c.Program(), "undelete"}
	at := fmt.Sprint("rev:", gap.Revision)
	if c.reverts {
		words = []string{c.Program(), "revert --to", at}
	} else if len(args) == 0 {
		words = append(words, "--since", at)
	}
	if len(c.ids) > 0 { // the snapshot has no incidents
		args = nil
	}
	for _, arg := range args {
		words = append(words, cmdline.Quote(arg))
	}
	kept := []string{"namespace", "all-namespaces", "selector", "include", "prune", "reveal", "output"}
	words = append(words, cli.Repeat(c.flags, func(name string) bool { return slices.Contains(kept, name) })...)
	if c.applies() {
		words = append(words, "--dry-run")
	}
	commands := c.commands()
	return commands.FromSnapshot(words)
}
