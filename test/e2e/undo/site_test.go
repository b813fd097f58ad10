// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"keelson.io/keelson/test/harness"
)

// This file has the namespace of one mistake, and the shell of the person who works there.

const (
	// gap is longer than the five seconds within which two writes may be one incident.
	gap = 6500 * time.Millisecond
	// settleTimeout is for what the controllers do within seconds on an idle machine.
	settleTimeout = 2 * time.Minute
)

// site is the namespace of one mistake, with the programs that work in it.
type site struct {
	t     *testing.T
	plane *plane
	name  string

	// kubeconfig and connection are those of the user who runs keelsonctl.
	kubeconfig, connection string
	isOwners               bool

	// wanted is the state that the undo must leave, and mistaken is the state just after the mistake.
	wanted, mistaken dump
	row              listedIncident
	// replacement is nil unless the undo must swap disks.
	replacement *replacement
	// last is the newest command of undo.
	last *ending

	queues *loop
	flux   *kustomizeController
}

func newSite(t *testing.T, p *plane, name string) *site {
	s := &site{t: t, plane: p, name: name, kubeconfig: p.cluster.Kubeconfig()}
	s.connection = "--kubeconfig " + s.kubeconfig + " --endpoints " + p.cluster.Store().ClientURLs()[0]
	s.as(creator).create(manifest("v1", "Namespace", key{name: name}, ""))
	s.startBusyPrograms()
	return s
}

func (s *site) in(resource, name string) key { return key{resource, s.name, name} }

func (s *site) as(manager string) *writer { return &writer{t: s.t, plane: s.plane, manager: manager} }

// handToOwner gives the namespace an owner, who runs keelsonctl from now on.
func (s *site) handToOwner() {
	for _, role := range []string{"admin", "keelson-past", "keelson-past-secrets"} {
		s.run(fmt.Sprintf("kubectl create rolebinding %s --clusterrole %[1]s --user %s", role, s.name))
	}
	var err error
	s.kubeconfig, err = s.plane.cluster.AddUser(s.name)
	must(s.t, err)
	s.connection = "--kubeconfig " + s.kubeconfig + " " + strings.Join(s.plane.serviceFlags, " ")
	s.isOwners = true
}

// manifests reads the objects of files in testdata, for the site's namespace. A later one replaces its namesake.
func (s *site) manifests(files ...string) dump {
	all := dump{}
	for _, file := range files {
		text, err := os.ReadFile(filepath.Join("testdata", file))
		must(s.t, err)
		for document := range strings.SplitSeq(string(text), "---\n") {
			o := parse("%s", document)
			o.SetNamespace(s.name)
			all[keyOf(o)] = o
		}
	}
	return all
}

// awaitGap makes the next write an incident of its own. The time that passes is itself the condition.
func (s *site) awaitGap() { pause(s.t.Context(), gap) }

// ending is how a command has ended.
type ending struct {
	t              *testing.T
	line           string
	code           int
	stdout, stderr bytes.Buffer
}

func (e *ending) output() string { return e.stdout.String() + e.stderr.String() }

func (e *ending) String() string {
	return fmt.Sprintf("$ %s\n%sexit code %d", e.line, e.output(), e.code)
}

// check ends the subtest unless the command has an exit code, and has printed some words.
func (e *ending) check(code int, words ...string) {
	e.t.Helper()
	if e.code != code {
		must(e.t, fmt.Errorf("want the exit code %d:\n%s", code, e))
	}
	for _, word := range words {
		if !strings.Contains(e.output(), word) {
			must(e.t, fmt.Errorf("want %q in the output:\n%s", word, e))
		}
	}
}

// shell runs a line in the directory testdata. The end of ctx kills the line's program with SIGKILL.
func (s *site) shell(ctx context.Context, line string) *ending {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	p := s.plane
	path := []string{filepath.Dir(p.tool), filepath.Dir(p.kubectl), filepath.Dir(p.helm), "/usr/bin", "/bin"}
	e := &ending{t: s.t, line: line}
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", "exec "+line)
	cmd.Dir = "testdata"
	cmd.Env = append(harness.CleanEnviron(), "HOME="+p.dir, "TMPDIR="+p.dir, "KUBECONFIG="+p.cluster.Kubeconfig(),
		"PATH="+strings.Join(path, ":"))
	cmd.Stdout = &e.stdout
	cmd.Stderr = &e.stderr
	if err := cmd.Run(); cmd.ProcessState == nil {
		must(s.t, err)
	}
	e.code = cmd.ProcessState.ExitCode()
	return e
}

// run runs kubectl or Helm in the site's namespace, and returns the output.
func (s *site) run(line string) []byte {
	s.t.Helper()
	e := s.shell(s.t.Context(), line+" -n "+s.name)
	e.check(0)
	return e.stdout.Bytes()
}

// loop is a program that makes a pass about once a second.
type loop struct {
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// startLoop runs a program until the subtest ends. The program retries after an error, as in a deleted namespace.
func (s *site) startLoop(name string, pass func(context.Context) error) *loop {
	ctx, cancel := context.WithCancel(s.t.Context())
	l := &loop{cancel: cancel}
	l.running.Go(func() {
		var last string
		for ctx.Err() == nil {
			began := time.Now()
			err := pass(context.WithoutCancel(ctx)) // so that no write lands after stop
			if err != nil && err.Error() != last {
				last = err.Error()
				s.t.Logf("%s tries again: %v", name, err)
			}
			pause(ctx, time.Second+backoff(began))
		}
	})
	s.t.Cleanup(l.stop)
	return l
}

func (l *loop) stop() {
	l.cancel()
	l.running.Wait()
}

// backoff grows with the time that some requests have taken, or the test's own polling would choke a slow machine.
func backoff(began time.Time) time.Duration { return min(5*time.Since(began), 3*time.Second) }

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
