// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/datadir"
)

// Job is what a command does to the member of a node.
type Job struct {
	// Name is the command without "keelsonctl", with the flags that say what is to be done. It tells whether a job that
	// was killed is this one.
	Name string
	// Check returns an error if the job would fail or do harm. The member may still run. It may set the fields below.
	Check func(ctx context.Context) error
	// SameData says that clients notice no change of the data, so that the controllers run on.
	SameData bool
	// Trial is the new program of the member, if it gets one.
	Trial *Trial
	// Replaces is the event, such as "restore", before which the old data are kept.
	Replaces string
	// Change changes the data of the stopped member, and Does says how.
	Change func(ctx context.Context) error
	Does   string
	// Final says that a Change which has succeeded can't be taken back.
	Final bool
	// Admit is called again and again after the member's start, until it returns nil. It may be nil.
	Admit func(ctx context.Context) error
	// Withdraw undoes what Change has done outside of this node, if the job is taken back. It may be nil.
	Withdraw func(ctx context.Context) error
	// FailureAdvice says what to do if the new member has written to its WAL, and then fails.
	FailureAdvice string
}

// ErrDone is returned by Check if the data need no change, so that the job only starts the node.
var ErrDone = errors.New("the member's data needs no change")

// step is one step of a job.
type step struct {
	text string
	run  func(ctx context.Context) error
}

// Result is what a job has done, or would do.
type Result struct {
	Steps  []string `json:"steps"`
	DryRun bool     `json:"dry_run,omitempty"`
	// Kept is the directory with the old data, if there were any.
	Kept    string  `json:"kept,omitempty"`
	Seconds float64 `json:"seconds"`
}

// Run does a job, or finishes it if it was killed.
func (n *Node) Run(ctx context.Context, job *Job) (*Result, error) {
	if err := n.checkRepeat(job); err != nil {
		return nil, err
	}
	steps, err := n.prepare(ctx, job)
	var result *Result
	if err == nil {
		result, err = n.runSteps(ctx, steps)
	}
	switch {
	case n.DryRun, n.record == nil:
		return result, err
	case err != nil:
		return nil, n.fail(ctx, job, err)
	}
	if kept := n.record.Kept; kept != "" && n.Dir.RemoveKeptIfEmpty(kept) {
		result.Kept = n.Dir.Kept(kept).Data
		n.Say("The old data is in %s. It contains all Secrets, so delete it once the cluster works.", result.Kept)
	}
	return result, n.removeRecord()
}

// prepare checks a job, records it, and returns its steps.
func (n *Node) prepare(ctx context.Context, job *Job) ([]step, error) {
	if r := n.record; r != nil && r.Changed && r.Job == job.Name {
		n.Say("resuming the command that was started %s ago, which has already changed the data", cli.Age(r.Began))
		return n.startSteps(job), nil
	}
	began := n.Began(job.Name)
	if !n.DryRun {
		if err := n.resolveInterrupted(); err != nil {
			return nil, err
		}
	}
	n.Say("checking")
	if err := job.Check(ctx); errors.Is(err, ErrDone) {
		return n.startSteps(job), nil
	} else if err != nil {
		return nil, err
	}
	r := &record{Job: job.Name, Member: n.member.String(), Began: began}
	if killed := n.record; killed != nil {
		r.On = killed.On
		r.Served = killed.Served
	} else {
		r.On = n.servicesOn(ctx)
		r.Served = n.Serves(ctx)
	}
	if job.Trial != nil {
		before, err := n.member.definition()
		if err != nil {
			return nil, err
		}
		r.Before = before
		r.After = job.Trial.definition
	}
	steps := slices.Concat(n.stopSteps(job), n.changeSteps(job), n.startSteps(job))
	if n.DryRun {
		return steps, nil
	}
	n.record = r
	return steps, r.save()
}

func (n *Node) servicesOn(ctx context.Context) (names []string) {
	for _, s := range n.services() {
		if s.isOn(ctx) {
			names = append(names, s.String())
		}
	}
	return names
}

// runSteps shows each step, and takes it.
func (n *Node) runSteps(ctx context.Context, steps []step) (*Result, error) {
	result := &Result{Steps: []string{}, DryRun: n.DryRun}
	began := time.Now()
	if n.DryRun {
		n.Say("without --dry-run, the command would take these steps:")
	}
	for i, s := range steps {
		result.Steps = append(result.Steps, s.text)
		n.Say("%d/%d %s", i+1, len(steps), s.text)
		if n.DryRun {
			continue
		}
		if err := s.run(ctx); err != nil {
			return nil, err
		}
	}
	if !n.DryRun {
		result.Seconds = time.Since(began).Round(100 * time.Millisecond).Seconds()
		n.Say("done in %.1f s", result.Seconds)
	}
	return result, nil
}

// stopSteps stops the clients, and then the member.
func (n *Node) stopSteps(job *Job) (steps []step) {
	clients := n.apiServers
	switch {
	case !job.SameData:
		clients = slices.Concat(n.controllers, n.apiServers)
	case !n.Settings.IsPod(): // systemd does not wait for the API server, which may have other members
		clients = nil
	}
	if len(clients) > 0 {
		steps = append(steps, step{"stop " + names(clients), func(ctx context.Context) error { return stopClients(ctx, clients) }})
	}
	return append(steps, step{"stop " + n.member.String(), n.member.stop})
}

func (n *Node) changeSteps(job *Job) (steps []step) {
	if job.Replaces != "" {
		kept := datadir.KeptName(job.Replaces, time.Now())
		steps = append(steps, step{"move the old data to " + n.Dir.Kept(kept).Data, func(context.Context) error {
			n.record.Kept = kept
			if err := n.record.save(); err != nil {
				return err
			}
			return n.Dir.Keep(kept)
		}})
	}
	return append(steps, step{job.Does, func(ctx context.Context) (err error) {
		if err := job.Change(ctx); err != nil {
			return err
		}
		if n.record.WAL, err = describeWAL(n.Dir); err != nil {
			return err
		}
		n.record.Changed = true
		return n.record.save()
	}})
}

// startSteps starts all that is stopped, each when the one before is ready.
func (n *Node) startSteps(job *Job) []step {
	text := "start " + n.member.String()
	if job.Trial != nil {
		text += " with " + job.Trial.String()
	}
	steps := []step{{text + ", and wait until it serves requests", func(ctx context.Context) error {
		if r := n.record; r != nil && r.Before != r.After && !n.member.isOn(ctx) {
			if err := n.member.define(ctx, r.After); err != nil {
				return err
			}
		}
		return n.startMember(ctx, job.Admit)
	}}}
	if len(n.apiServers) > 0 {
		steps = append(steps, step{"start " + names(n.apiServers) + ", and wait until it is ready", func(ctx context.Context) error {
			return startClients(ctx, n.apiServers)
		}})
	}
	isStopped := func(p *staticPod) bool { return !p.isInPlace() }
	needStart := !job.SameData || slices.ContainsFunc(n.controllers, isStopped)
	if needStart && len(n.controllers) > 0 {
		steps = append(steps, step{"start " + names(n.controllers), func(ctx context.Context) error {
			return startClients(ctx, n.controllers)
		}})
	}
	return steps
}

func names(pods []*staticPod) string {
	var all []string
	for _, p := range pods {
		all = append(all, p.pod.Name)
	}
	return strings.Join(all, ", ")
}
