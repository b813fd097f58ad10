// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/coreos/go-semver/semver"
	"github.com/spf13/pflag"

	"keelson.io/keelson/cmd/buildinfo"
	"keelson.io/keelson/cmd/datadir"
	"keelson.io/keelson/cmd/keelsonctl/internal/cli"
	"keelson.io/keelson/cmd/keelsonctl/internal/host"
	"keelson.io/keelson/sqlstore/sqldb"
)

func (m *migration) addRestartFlags(f *pflag.FlagSet, kind datadir.Kind) {
	m.program.Kind = kind
	f.BoolVar(&m.restart, "restart", false, fmt.Sprintf("Stop the member of this machine, and start %s in its static Pod or unit.", kind))
	f.StringVar(&m.program.Image, "image", "", fmt.Sprintf("With --restart: the image of %s, for a static Pod.", kind))
	f.StringVar(&m.program.Path, "program", "", fmt.Sprintf("With --restart: the path of %s, for a unit. Default: the one in PATH.", kind))
}

// swap replaces the server of this machine's member by the other one.
type swap struct {
	*migration
	node *host.Node
	job  *host.Job
}

// runOnNode is run or undo with --restart.
func (m *migration) runOnNode(ctx context.Context, command string) error {
	if m.to != "" {
		return errors.New("leave --to out: --restart changes the member in its own directory")
	}
	node, err := host.Open(ctx, m.Env)
	if err != nil {
		return err
	}
	defer node.Close()
	node.DryRun = m.dryRun
	if m.from != "" && !node.Settings.HasDataDir(m.from) {
		return fmt.Errorf("leave --from out, or name its member by --settings: the member of %s has its data in %s", node.Settings.File, node.Dir.Data)
	}
	if m.walDir != "" && m.walDir != node.Dir.WAL {
		return fmt.Errorf("leave --wal-dir out: the member of %s has its WAL in %s", node.Settings.File, node.Dir.WAL)
	}
	s := &swap{migration: m, node: node}
	s.job = &host.Job{
		Name: strings.TrimSpace("migrate " + command + " --restart " + m.programFlag()), SameData: true,
		Check: s.check, Change: s.convert, Does: fmt.Sprintf("convert the store in %s for %s", node.Dir.Data, m.program.Kind),
		Stuck: "Correct the cause, or go back by 'keelsonctl migrate undo --restart'.",
	}
	if m.program.Kind == datadir.Etcd {
		s.job.Stuck = "Correct the cause, or return to keelson by 'keelsonctl migrate run --restart'."
	}
	result, err := node.Run(ctx, s.job)
	if err != nil {
		return err
	}
	if m.Output != cli.FormatTable {
		return m.Print(result, cli.Table{})
	}
	if !m.dryRun {
		s.sayNext()
	}
	return nil
}

func (m *migration) programFlag() string {
	switch {
	case m.program.Image != "":
		return "--image " + m.program.Image
	case m.program.Path != "":
		return "--program " + m.program.Path
	}
	return ""
}

func (s *swap) target() target { return target{kind: s.program.Kind, Dir: s.node.Dir} }

func (s *swap) source() *directory {
	return &directory{target: s.target(), etcdVersion: s.etcdVersion, tempDir: s.tempDir, logger: warnings(s.Env)}
}

func (s *swap) convert(ctx context.Context) error {
	return advise(errors.Join(s.source().migrate(ctx, s.target()), s.node.Dir.Own()))
}

func (s *swap) check(ctx context.Context) (err error) {
	if s.program.Kind == datadir.Keelson {
		if err := s.node.Settings.Validate(); err != nil {
			return err
		}
	}
	trial, err := s.node.Try(ctx, s.program)
	if err != nil {
		return err
	}
	if err := s.checkVersion(trial); err != nil {
		return err
	}
	running, err := s.node.Running(ctx)
	if err != nil {
		return err
	}
	if running != nil && trial.Unchanged {
		s.node.Say("the member runs %s already", trial)
		return host.ErrDone
	}
	s.job.Trial = trial
	if len(trial.Removed) > 0 {
		s.node.Say("the member loses the flags that etcd lacks: %s", strings.Join(trial.Removed, " "))
	}
	if running == nil {
		return s.checkStopped(ctx)
	}
	return s.checkRunning(ctx, running)
}

// checkVersion refuses a keelson that could not open what this keelsonctl writes, and takes the version of an etcd.
func (s *swap) checkVersion(trial *host.Trial) error {
	if s.program.Kind == datadir.Keelson {
		if isBefore(trial.KeelsonVersion, buildinfo.Version) {
			return fmt.Errorf("use the keelsonctl of keelson %s: %s may not open a store of this one, %s", trial.KeelsonVersion, trial, buildinfo.Version)
		}
		return nil
	}
	version, err := semver.NewVersion(trial.EtcdVersion)
	if err != nil || isBefore(trial.EtcdVersion, oldestEtcd) {
		return fmt.Errorf("name etcd 3.5 or later: %s has the version %s", trial, trial.EtcdVersion)
	}
	minor := fmt.Sprintf("%d.%d", version.Major, version.Minor)
	if s.etcdVersion != "" && s.etcdVersion != minor {
		return fmt.Errorf("leave --etcd-version out, or name another etcd: %s has the version %s", trial, trial.EtcdVersion)
	}
	s.etcdVersion = minor
	return nil
}

const oldestEtcd = "3.5.0"

// isBefore is false if a text is no version.
func isBefore(version, other string) bool {
	a, errA := semver.NewVersion(version)
	b, errB := semver.NewVersion(other)
	return errA == nil && errB == nil && a.LessThan(*b)
}

// checkStopped is the command plan.
func (s *swap) checkStopped(ctx context.Context) error {
	found, err := s.source().describe(ctx)
	if err != nil {
		return advise(err)
	}
	return s.checkSpace(found)
}

func (s *swap) checkSpace(found summary) error {
	p, err := newPlan(found, s.target())
	if err != nil {
		return err
	}
	return p.checkSpace()
}

// checkRunning checks what a member tells while its files can't be read.
func (s *swap) checkRunning(ctx context.Context, running *host.Running) error {
	if isBefore(running.ServerVersion, oldestEtcd) || isBefore(running.Version, oldestEtcd) {
		return fmt.Errorf("first upgrade all members to etcd 3.5: this one has the version %s, and the cluster %s", running.ServerVersion, running.Version)
	}
	agreed := datadir.Member{State: sqldb.State{
		Settings: map[string]sqldb.Setting{sqldb.SettingClusterVersion: {Text: running.Version}}, Members: make([]sqldb.Member, len(running.Members)),
	}}
	if err := agreed.CheckVersion(s.etcdVersion); err != nil {
		return err
	}
	size, err := s.storeBytes(ctx)
	if err != nil {
		return err
	}
	if err := s.checkSpace(summary{Directory: s.node.Dir.Data, StoreBytes: size}); err != nil {
		return err
	}
	return s.node.CheckSpared(ctx, running)
}

// storeBytes returns the logical size of a running member's store. Only keelson knows its own: values share bytes.
func (s *swap) storeBytes(ctx context.Context) (int64, error) {
	if s.program.Kind == datadir.Keelson {
		info, err := os.Stat(s.node.Dir.Backend())
		if errors.Is(err, os.ErrNotExist) { // the member is keelson's, and only its program changes
			_, err = os.Stat(s.node.Dir.Store())
			return 0, err
		}
		if err != nil {
			return 0, err
		}
		return info.Size(), nil
	}
	endpoint := s.node.Settings.Endpoint()
	client, err := s.Connection.Connect(ctx, endpoint)
	if err != nil {
		return 0, fmt.Errorf("ask the member for the size of its store: %w", err)
	}
	defer func() { _ = client.Close() }() // it has only asked
	status, err := s.Connection.Status(ctx, client, endpoint)
	if err != nil {
		return 0, s.Connection.Explain("ask the member for the size of its store", err)
	}
	return status.DbSize, nil
}

func (s *swap) sayNext() {
	s.node.Say("The member runs %s. Run the same command on each other node, one after the other.", s.program.Kind)
	if s.node.Settings.IsPod() {
		s.node.Say("Then tell kubeadm, or its next upgrade changes the image again: see docs/migrate.md.")
	}
}
