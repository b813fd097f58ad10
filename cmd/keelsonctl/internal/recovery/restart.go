// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package recovery

import (
	"context"
	"errors"
	"fmt"

	"keelson.io/keelson/cmd/keelsonctl/internal/host"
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
		return fmt.Errorf("leave --data-dir out, or name its member by --settings: the member of %s has its data in %s", node.Settings.File, node.Dir.Data)
	}
	_, err = node.Run(ctx, &host.Job{
		Name: "recover --restart", Final: true,
		Check:  func(ctx context.Context) error { return c.checkOnNode(ctx, node, args) },
		Change: func(ctx context.Context) error { return explain(c.run(ctx, args)) }, Does: "make the member the only one",
		FailureAdvice: "Correct the cause, and run 'keelsonctl node start'.",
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
		return errors.New("the cluster has its quorum, and needs no recovery. If the data of this member are to replace those of the others, " +
			"first run 'keelsonctl node stop' on all nodes")
	}
	if !c.dryRun {
		return nil
	}
	if running, err := node.Running(ctx); running != nil || err != nil {
		node.Say("the member's last entry can be compared only while it is stopped, as after 'keelsonctl node stop'")
		return nil
	}
	return explain(c.run(ctx, args))
}
