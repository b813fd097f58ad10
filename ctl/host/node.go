// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/settings"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/internal/fsutil"
)

// service is a program that the kubelet or systemd runs.
type service interface {
	fmt.Stringer
	// isOn says whether its supervisor is to run it.
	isOn(ctx context.Context) bool
	// stop returns when it has ended. It stays stopped until start, also after a reboot.
	stop(ctx context.Context) error
	// start tells the supervisor to run it, and does not wait.
	start(ctx context.Context) error
	// failure returns why it does not run, if it was started at since and has failed.
	failure(ctx context.Context, since time.Time) error
}

// server is the service of the member.
type server interface {
	service
	// isHeld says whether it is still as stop has left it.
	isHeld() bool
	// definition returns the text that says which program runs, and define replaces it while the server is stopped.
	definition() (string, error)
	define(ctx context.Context, text string) error
	// try runs a Program as the member would, but with --version.
	try(ctx context.Context, p Program) (*Trial, error)
}

// Node is this machine, with one member.
type Node struct {
	// Settings and Dir are the member's.
	Settings *settings.Member
	Dir      datadir.Dir
	// DryRun makes jobs check, and print their steps without taking them.
	DryRun bool

	env         *cli.Env
	member      server
	apiServers  []*staticPod
	controllers []*staticPod
	peers       *peers
	record      *record // of the job that runs or was killed; nil if there is none
	opened      time.Time
	closers     []io.Closer
}

// Open finds the member of the settings, and the control plane beside it. No other keelsonctl can open the node before
// Close.
func Open(ctx context.Context, env *cli.Env) (_ *Node, err error) {
	if env.Settings == nil {
		return nil, errors.New("no settings of a member were found in the usual places on this machine. " +
			"Pass the member's systemd unit or static Pod manifest with --settings")
	}
	if os.Geteuid() != 0 {
		return nil, errors.New("only root can stop and start the member. Run the command as root")
	}
	env.SurviveHangup()
	n := &Node{Settings: env.Settings, env: env, opened: time.Now()}
	defer func() {
		if err != nil {
			n.Close()
		}
	}()
	if n.Dir, err = directories(n.Settings); err != nil {
		return nil, err
	}
	if n.peers, err = newPeers(n.Settings); err != nil {
		return nil, err
	}
	if err := n.lock(); err != nil {
		return nil, err
	}
	if err := n.findServices(ctx); err != nil {
		return nil, err
	}
	if n.record, err = readRecord(); err != nil {
		return nil, err
	}
	if r := n.record; r != nil && r.Member != n.member.String() {
		return nil, fmt.Errorf("'keelsonctl %s' was interrupted while it was working on %s. "+
			"Run that command again first, or remove %s if the member no longer runs there", r.Job, r.Member, recordFile)
	}
	return n, nil
}

// Close releases the node.
func (n *Node) Close() {
	for _, c := range n.closers {
		_ = c.Close() // a lock or a connection
	}
}

func directories(m *settings.Member) (datadir.Dir, error) {
	data, dataErr := m.Path(m.DataDir)
	wal, walErr := m.Path(m.WALDir)
	if err := cmp.Or(dataErr, walErr); err != nil {
		return datadir.Dir{}, fmt.Errorf("cannot determine the member's directories from the settings in %s: %w. "+
			"Stop and start the member manually", m.File, err)
	}
	return datadir.New(data, wal), nil
}

func (n *Node) lock() error {
	if err := os.MkdirAll(stateDir, 0o700); err != nil {
		return err
	}
	lock, err := fsutil.Lock(stateDir, fsutil.Exclusive)
	if errors.Is(err, fsutil.ErrLocked) {
		return errors.New("another keelsonctl command is stopping or starting the member on this node. " +
			"Wait until that command has finished")
	}
	if err != nil {
		return err
	}
	n.closers = append(n.closers, lock)
	return nil
}

func (n *Node) findServices(ctx context.Context) error {
	m := n.Settings
	if !m.IsPod() && m.Unit() == nil {
		return fmt.Errorf("%s does not show which systemd unit or static Pod runs the member. "+
			"Pass the unit file or the Pod manifest with --settings", m.File)
	}
	if m.Unit() != nil {
		u, err := openUnit(ctx, m)
		if err != nil {
			return err
		}
		n.member = u
	}
	k, err := findKubelet()
	if errors.Is(err, errNoKubelet) && !m.IsPod() {
		return nil
	}
	if err != nil {
		return err
	}
	pods, err := k.staticPods()
	if err != nil {
		return err
	}
	n.apiServers = withComponent(pods, "kube-apiserver")
	n.controllers = withComponent(pods, "kube-controller-manager", "kube-scheduler")
	if m.IsPod() {
		if n.member, err = k.memberPod(m, pods, n.env.Warn); err != nil {
			return err
		}
	} else if len(n.apiServers)+len(n.controllers) == 0 {
		return nil
	}
	if err := k.connect(ctx); err != nil {
		return err
	}
	n.closers = append(n.closers, k.runtime)
	return nil
}

// services returns all services, in the order in which they start.
func (n *Node) services() []service {
	all := []service{n.member}
	for _, p := range slices.Concat(n.apiServers, n.controllers) {
		all = append(all, p)
	}
	return all
}

// Began returns the time from which a job counts a time such as "10 minutes ago". It stays if the job was killed.
func (n *Node) Began(job string) time.Time {
	if n.record != nil && n.record.Job == job {
		return n.record.Began
	}
	return n.opened
}

// CheckKeelson returns an error if the data are an etcd's, or keelson would not start with the settings.
func (n *Node) CheckKeelson(ctx context.Context) error {
	if _, err := os.Stat(n.Dir.Backend()); err == nil {
		if found, _ := n.Dir.Inspect(ctx); found.Kind == datadir.Etcd { // it tells the kind also beside an error
			return fmt.Errorf("the data directory %s belongs to etcd, not keelson. Run 'keelsonctl migrate run --restart' first, "+
				"or see docs/restore.md#restore-for-etcd", n.Dir.Data)
		}
	}
	if err := n.Settings.Validate(); !errors.Is(err, settings.ErrUnchecked) { // that is no reason to refuse a restore
		return err
	}
	return nil
}

// Say prints a line about the progress. No job fails because nobody reads it.
func (n *Node) Say(format string, args ...any) { _, _ = fmt.Fprintf(n.env.Err, format+"\n", args...) }
