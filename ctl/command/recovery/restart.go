// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package recovery

import (
	"context"
	"errors"
	"fmt"

	"keelson.io/keelson/ctl/host"
)

// runOnNode is run with --restart.
func (c *command) runOnNode(ctx context.Context, args []string) error {
	node, err := host.Open(ctx, c.Env)
	if err != nil {
		return err
	}
	defer node.Close()
	node.DryRun = c.dryRun
	if !node.Settings.HasDataDir(c.dataDir) {
		return fmt.Errorf("--data-dir does not match the settings in %s, where the data directory is %s. "+
			"Omit --data-dir, or select the right member with --settings", node.Settings.File, node.Dir.Data)
	}
	_, err = node.Run(ctx, &host.Job{
		Name: "recover --restart", Final: true,
		Check:  func(ctx context.Context) error { return c.checkOnNode(ctx, node, args) },
		Change: func(ctx context.Context) error { return explain(c.run(ctx, args)) }, Does: "turn the member into a single-node cluster",
		FailureAdvice: "Fix the cause, and run 'keelsonctl node start'.",
	})
	if err != nil || c.dryRun {
		return err
	}
	others, _ := node.Others(ctx, c.removed)
	node.SayNext(others)
	return nil
}

// checkOnNode refuses a cluster that serves. One without a quorum serves nobody, so a later refusal costs nothing.
func (c *command) checkOnNode(ctx context.Context, node *host.Node, args []string) error {
	if _, quorum := node.Others(ctx, nil); quorum || node.Serves(ctx) {
		return errors.New("the cluster has its quorum, and needs no recovery. If you want this member's data to replace the data of the " +
			"other members, first run 'keelsonctl node stop' on all nodes")
	}
	if !c.dryRun {
		return nil
	}
	if running, err := node.Running(ctx); running != nil || err != nil {
		node.Say("the member's last WAL entry was not compared, because the member is running. " +
			"To compare it, run 'keelsonctl node stop' first")
		return nil
	}
	return explain(c.run(ctx, args))
}
