// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/datadir"
)

// resolveInterrupted leaves consistent data after a killed job: the old ones, unless the new ones were complete.
func (n *Node) resolveInterrupted() error {
	r := n.record
	switch {
	case r == nil:
		return nil
	case r.Changed:
		n.Say("'keelsonctl %s' was interrupted %s ago, after it had changed the data", r.Job, cli.Age(r.Began))
		return n.removeRecord()
	case r.Kept != "" && !n.member.isHeld():
		n.Say("'keelsonctl %s' was interrupted %s ago, and the member has been started since then", r.Job, cli.Age(r.Began))
		return n.removeRecord()
	}
	n.Say("'keelsonctl %s' was interrupted %s ago. Continuing with the data from before that command", r.Job, cli.Age(r.Began))
	return n.putBack()
}

// putBack returns the old data of the stopped member to their place.
func (n *Node) putBack() error {
	r := n.record
	if r.Kept == "" {
		return nil
	}
	unused := datadir.KeptName("rollback", time.Now())
	if err := n.Dir.PutBack(r.Kept, unused); err != nil {
		return fmt.Errorf("cannot move the old data back from %s: %w", n.Dir.Kept(r.Kept).Data, err)
	}
	if n.Dir.RemoveKeptIfEmpty(unused) {
		n.Say("%s contains the new data, which no client has seen. You can delete that directory", n.Dir.Kept(unused).Data)
	}
	r.Kept = ""
	return r.save()
}

// errWroteWAL says that a job can't be taken back.
var errWroteWAL = errors.New("the change cannot be rolled back, because the member has already written to its WAL")

// fail leaves the node in the best state after a job's error, and returns the error with what to do.
func (n *Node) fail(ctx context.Context, job *Job, cause error) error {
	interrupted := ctx.Err() != nil
	ctx = context.WithoutCancel(ctx) // a second Ctrl-C ends the process
	if !n.record.Changed || !job.Final {
		err := n.rollBack(ctx)
		if err == nil && job.Withdraw != nil {
			cause = errors.Join(cause, job.Withdraw(ctx))
		}
		switch {
		case err == nil && job.Final: // its own error says whether it has begun to change the data
			return fmt.Errorf("%w\nEverything that this command stopped has been started again", cause)
		case err == nil:
			return fmt.Errorf("%w\nThe change was rolled back, and the node runs what it ran before", cause)
		case !errors.Is(err, errWroteWAL):
			return fmt.Errorf("%w\nThe rollback also failed: %w\nFix the cause, and then run the command again, "+
				"or run 'keelsonctl node start'", cause, err)
		}
	}
	// The supervisor tries the member again. If that helps, the node must not lack the rest.
	var err error
	for _, s := range n.services() {
		err = errors.Join(err, s.start(ctx))
	}
	if interrupted {
		return errors.Join(fmt.Errorf("the command was interrupted: %w. Run it again to finish", cause), err)
	}
	return errors.Join(fmt.Errorf("%w\nThe member keeps its new data. %s", cause, job.FailureAdvice), err, n.removeRecord())
}

// rollBack gives the member its old data and program, and starts what was on.
func (n *Node) rollBack(ctx context.Context) error {
	r := n.record
	if r.Changed {
		if err := n.takeBackStart(ctx); err != nil {
			return err
		}
	}
	n.Say("rolling back")
	if err := n.putBack(); err != nil {
		return err
	}
	var err error
	for _, s := range n.services() {
		if !slices.Contains(r.On, s.String()) {
			continue
		}
		if s == service(n.member) && r.Served { // an API server without its store would hold the kubelet up
			err = errors.Join(err, n.startMember(ctx, nil))
			continue
		}
		err = errors.Join(err, s.start(ctx))
	}
	if err != nil {
		return err
	}
	if r.Served {
		err = startClients(ctx, slices.DeleteFunc(slices.Clone(n.apiServers), func(p *staticPod) bool { return !p.isInPlace() }))
	}
	return errors.Join(err, n.removeRecord())
}

// takeBackStart stops the new member, and gives it its old program, unless it has written to its WAL.
func (n *Node) takeBackStart(ctx context.Context) error {
	if n.wroteWAL() {
		return errWroteWAL
	}
	if err := n.member.stop(ctx); err != nil {
		return err
	}
	if n.wroteWAL() {
		return errWroteWAL
	}
	r := n.record
	if r.Before != r.After {
		if err := n.member.define(ctx, r.Before); err != nil {
			return err
		}
	}
	r.Changed = false
	return r.save()
}
