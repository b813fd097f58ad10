// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"fmt"

	"github.com/coreos/go-semver/semver"
	"go.etcd.io/etcd/api/v3/version"
)

// MajorMinor returns a version without its patch, which is the form of a cluster's version.
func MajorMinor(v *semver.Version) *semver.Version {
	return &semver.Version{Major: v.Major, Minor: v.Minor}
}

// CheckVersion returns an error if the cluster is of a later version than this server, because its log may hold entries
// that this server does not know. It must be called before the log is opened. A later version that is applied ends the
// state machine.
func (m *StateMachine) CheckVersion() error {
	agreed := m.store.ClusterVersion()
	cluster, err := semver.NewVersion(agreed)
	if err != nil {
		return nil // not decided yet
	}
	if MajorMinor(semver.New(version.Version)).LessThan(*cluster) {
		return fmt.Errorf("invalid downgrade; server version is lower than determined cluster version (%s, %s). "+
			"Start a newer version, or first downgrade the cluster with etcdctl downgrade enable",
			version.Version, version.Cluster(agreed))
	}
	return nil
}

// followVersion returns an error if the cluster's version is now later than this server's.
func (m *StateMachine) followVersion() error {
	agreed := m.store.ClusterVersion()
	if agreed == m.version {
		return nil
	}
	m.version = agreed
	err := m.CheckVersion()
	if err != nil {
		m.fail(err)
	}
	return err
}
