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
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/cmd/buildinfo"
	"keelson.io/keelson/cmd/datadir"
	"keelson.io/keelson/cmd/keelsonctl/internal/connect"
	"keelson.io/keelson/cmd/keelsonctl/internal/host"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore/sqldb"
)

// check is host.Job.Check.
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
		return fmt.Errorf("name etcd 3.5 to 3.7: %s has the version %s", trial, trial.EtcdVersion)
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
	// A keelson that has its files and no peer port hangs or crashes at its start. That is when one needs to roll back.
	if errors.Is(err, disk.ErrHeld) && s.program.Kind == datadir.Etcd {
		return nil
	}
	if err != nil {
		return advise(err)
	}
	s.warnOfLastEtcd35(found.ClusterVersion, found.Members, nil)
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
	if err := s.node.CheckQuorumWithoutMember(ctx, running); err != nil {
		return err
	}
	versions := s.node.ServerVersions(ctx, running)
	s.warnOfLastEtcd35(running.Version, len(running.Members), versions)
	return s.checkAuthentication(ctx, versions)
}

// warnOfLastEtcd35 warns on each node, so that it is known before the last one. A cluster has the version of its oldest
// member, and several members lower it by only one minor version at a time.
func (s *swap) warnOfLastEtcd35(agreed string, members int, versions map[string]string) {
	const next = "3.6.0"
	if s.program.Kind != datadir.Keelson || members < 2 || !isBefore(agreed, next) {
		return
	}
	when := "this member, unless one that was not asked runs etcd 3.5"
	if len(versions) == members {
		when = "this member, which is the last with etcd 3.5"
	}
	for name, version := range versions {
		if name != s.node.Settings.Name && isBefore(version, next) {
			when = "the last member with etcd 3.5, which is not this one"
		}
	}
	s.Warn("have etcd 3.6 ready for a rollback: the cluster can't go back to etcd 3.5 directly after the takeover of " + when +
		". See docs/migrate.md#roll-back-three-nodes")
}

// checkAuthentication refuses to run keelson beside an etcd that skips some checks of permissions. If one applies a
// request that the other refuses, their data differ.
func (s *swap) checkAuthentication(ctx context.Context, versions map[string]string) error {
	if s.program.Kind != datadir.Keelson {
		return nil
	}
	lenient := ""
	for name, version := range versions {
		early36 := !isBefore(version, "3.6.0") && isBefore(version, "3.6.11")
		skipsChecks := early36 || isBefore(version, "3.5.36")
		if skipsChecks && name != s.node.Settings.Name {
			lenient = name + " has the version " + version
		}
	}
	if lenient == "" {
		return nil
	}
	client, err := s.Connection.Connect(ctx, s.node.Settings.Endpoint())
	var status *clientv3.AuthStatusResponse
	if err == nil {
		defer func() { _ = client.Close() }() // it has only asked
		status, err = connect.Within(ctx, s.Connection.CommandTimeout, client.AuthStatus)
	}
	switch {
	case err != nil && !connect.Refused(err):
		return fmt.Errorf("ask the member whether authentication is enabled: %w", err)
	case err != nil, status.Enabled:
		return fmt.Errorf("first upgrade all members to etcd 3.5.36, 3.6.11 or later: authentication is enabled, and %s", lenient)
	}
	return nil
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
