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

	"keelson.io/keelson/ctl/connect"
	"keelson.io/keelson/ctl/host"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/internal/buildinfo"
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
		s.node.Say("the member already runs %s", trial)
		return host.ErrDone
	}
	s.job.Trial = trial
	if len(trial.Removed) > 0 {
		s.node.Say("these flags will be removed from the member, because etcd does not support them: %s", strings.Join(trial.Removed, " "))
	}
	s.noteStaleFile(s.target())
	if running == nil {
		return s.checkStopped(ctx)
	}
	return s.checkRunning(ctx, running)
}

// checkVersion refuses a keelson that could not open what this keelsonctl writes, and takes the version of an etcd.
func (s *swap) checkVersion(trial *host.Trial) error {
	if s.upgrade { // keelsonctl writes nothing
		if isBefore(trial.KeelsonVersion, oldestKeelson) {
			return fmt.Errorf("%s is keelson %s, but a member can only be downgraded as far as %s. Pass an image or binary of %[3]s or later",
				trial, trial.KeelsonVersion, oldestKeelson)
		}
		return nil
	}
	if s.program.Kind == datadir.Keelson {
		if isBefore(trial.KeelsonVersion, buildinfo.Version) {
			return fmt.Errorf("%s is keelson %s, which is older than this keelsonctl (%s) and might be unable to open the migrated "+
				"store. Use the keelsonctl of keelson %[2]s", trial, trial.KeelsonVersion, buildinfo.Version)
		}
		return nil
	}
	version, err := semver.NewVersion(trial.EtcdVersion)
	if err != nil || isBefore(trial.EtcdVersion, oldestEtcd) {
		return fmt.Errorf("%s is etcd %s, which is not supported for a rollback. Pass an image or binary of etcd 3.5 to 3.7",
			trial, trial.EtcdVersion)
	}
	minor := fmt.Sprintf("%d.%d", version.Major, version.Minor)
	if s.etcdVersion != "" && s.etcdVersion != minor {
		return fmt.Errorf("%s is etcd %s, which does not match --etcd-version. "+
			"Omit --etcd-version, or pass the image or binary of that version", trial, trial.EtcdVersion)
	}
	s.etcdVersion = minor
	return nil
}

const (
	oldestEtcd = "3.5.0"
	// oldestKeelson is the first release that opens this release's stores, and runs in one cluster with it.
	oldestKeelson = "0.7.0"
)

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
	replacesKeelson := s.upgrade || s.program.Kind == datadir.Etcd
	if errors.Is(err, disk.ErrHeld) && replacesKeelson {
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
		return fmt.Errorf("the migration needs etcd 3.5 or later, but this member has version %s and the cluster version is %s. "+
			"Upgrade all members to etcd 3.5 first", running.ServerVersion, running.Version)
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
	when := "this member is migrated, unless a member that could not be checked still runs etcd 3.5"
	if len(versions) == members {
		when = "this member is migrated, because it is the last member that runs etcd 3.5"
	}
	for name, version := range versions {
		if name != s.node.Settings.Name && isBefore(version, next) {
			when = "the last member that runs etcd 3.5 is migrated (this member is not the last)"
		}
	}
	s.Warn("the cluster can no longer roll back directly to etcd 3.5 once " + when +
		". Have etcd 3.6 ready for a rollback. See docs/migrate.md#roll-back-three-nodes")
}

// checkAuthentication refuses to run keelson beside an etcd that skips some checks of permissions. If one applies a
// request that the other refuses, their data differ.
func (s *swap) checkAuthentication(ctx context.Context, versions map[string]string) error {
	if s.program.Kind != datadir.Keelson {
		return nil
	}
	var lenientName, lenientVersion string
	for name, version := range versions {
		early36 := !isBefore(version, "3.6.0") && isBefore(version, "3.6.11")
		skipsChecks := early36 || isBefore(version, "3.5.36")
		if skipsChecks && name != s.node.Settings.Name {
			lenientName = name
			lenientVersion = version
		}
	}
	if lenientVersion == "" {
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
		return fmt.Errorf("cannot check whether authentication is enabled on the member: %w", err)
	case err != nil, status.Enabled:
		return fmt.Errorf("authentication is enabled, and member %s runs etcd %s. "+
			"That version performs fewer permission checks than keelson, so the members' data could diverge. "+
			"Upgrade all members to etcd 3.5.36, 3.6.11 or later first",
			lenientName, lenientVersion)
	}
	return nil
}

// storeBytes returns the logical size of a running member's store. Only keelson knows its own: values share bytes.
func (s *swap) storeBytes(ctx context.Context) (int64, error) {
	if s.upgrade { // nothing is converted
		return 0, nil
	}
	if s.program.Kind == datadir.Keelson {
		info, err := os.Stat(s.node.Dir.Backend())
		if err != nil {
			return 0, err
		}
		return info.Size(), nil
	}
	endpoint := s.node.Settings.Endpoint()
	client, err := s.Connection.Connect(ctx, endpoint)
	if err != nil {
		return 0, fmt.Errorf("cannot get the size of the member's store: %w", err)
	}
	defer func() { _ = client.Close() }() // it has only asked
	status, err := s.Connection.Status(ctx, client, endpoint)
	if err != nil {
		return 0, s.Connection.Explain("cannot get the size of the member's store", err)
	}
	return status.DbSize, nil
}
