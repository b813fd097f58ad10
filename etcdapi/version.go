// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/coreos/go-semver/semver"
	"go.etcd.io/etcd/api/v3/membershippb"
	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/client/pkg/v3/types"
	serverversion "go.etcd.io/etcd/server/v3/etcdserver/version"
	"go.uber.org/zap"

	"keelson.io/keelson/etcdapi/peerapi"
	"keelson.io/keelson/replica"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/wire"
)

// The cluster's version is the lowest version of its members, and so what all of them support. The leader asks the
// members and sets the version through the log. The version becomes lower only by a downgrade, which an operator must
// enable first. etcd's package version has these rules. This file has the data and the proposals that the package
// needs.

// versionInterval is the time between two checks whether the cluster's version can be set or raised.
const versionInterval = 4 * time.Second

// versions implements the view of the cluster that etcd's package version needs. As the leader it proposes in one term
// only, so that it can't overwrite what a later leader has set.
type versions struct {
	opts     *Options
	log      Log
	store    *sqlstore.Store
	memberID uint64
	reader   *reader
	proposer *proposer
	peers    *peerapi.Client
	stop     context.Context                 // ends when the server stops
	storage  *atomic.Pointer[semver.Version] // see GetStorageVersion

	term uint64 // 0: any term, for requests of clients
}

// inTerm returns v for the proposals of this member as the leader of a term.
func (v versions) inTerm(term uint64) versions {
	v.term = term
	return v
}

var _ serverversion.Server = versions{}

// GetClusterVersion implements serverversion.Server.
func (v versions) GetClusterVersion() *semver.Version {
	agreed, err := semver.NewVersion(v.store.ClusterVersion())
	if err != nil {
		return nil // not decided yet
	}
	return agreed
}

// GetDowngradeInfo implements serverversion.Server.
func (v versions) GetDowngradeInfo() *serverversion.DowngradeInfo {
	d := serverversion.DowngradeInfo(v.store.Downgrade())
	return &d
}

// LinearizableReadNotify implements serverversion.Server.
func (v versions) LinearizableReadNotify(ctx context.Context) error { return v.reader.linearize(ctx) }

// DowngradeEnable implements serverversion.Server.
func (v versions) DowngradeEnable(ctx context.Context, target *semver.Version) error {
	return v.setDowngrade(ctx, &membershippb.DowngradeInfoSetRequest{Enabled: true, Ver: target.String()})
}

// DowngradeCancel implements serverversion.Server.
func (v versions) DowngradeCancel(ctx context.Context) error {
	return v.setDowngrade(ctx, &membershippb.DowngradeInfoSetRequest{})
}

func (v versions) setDowngrade(ctx context.Context, r *membershippb.DowngradeInfoSetRequest) error {
	if v.term != 0 {
		ctx = v.stop // no client waits for this proposal
	}
	_, err := v.proposer.proposeInTerm(ctx, v.term, wire.KindDowngradeInfoSet, r)
	return err
}

// UpdateClusterVersion implements serverversion.Server.
func (v versions) UpdateClusterVersion(next string) {
	_, err := v.proposer.proposeInTerm(v.stop, v.term, wire.KindClusterVersionSet, &membershippb.ClusterVersionSetRequest{Ver: next})
	if err != nil {
		if v.stop.Err() == nil {
			v.opts.Logger.Warn("failed to update cluster version", zap.Error(err))
		}
		return
	}
	v.opts.Logger.Info("cluster version is updated", zap.String("cluster-version", version.Cluster(next)))
}

// GetStorageVersion implements serverversion.Server. etcd's files differ from version to version, and each member
// converts its own after the cluster's version has changed. keelson's files do not differ, but clients that wait for
// the conversion see it. The version is nil until the cluster's version is decided.
func (v versions) GetStorageVersion() *semver.Version {
	if changed := v.storage.Load(); changed != nil {
		return changed
	}
	agreed := v.GetClusterVersion()
	if agreed == nil || agreed.String() == version.MinClusterVersion {
		return nil
	}
	return replica.MajorMinor(agreed)
}

// UpdateStorageVersion implements serverversion.Server.
func (v versions) UpdateStorageVersion(target semver.Version) error {
	v.storage.Store(&target)
	v.opts.Logger.Info("updated storage version", zap.String("new-storage-version", target.String()))
	return nil
}

// GetMembersVersions implements serverversion.Server. The value of a member that did not answer is nil.
func (v versions) GetMembersVersions() map[string]*version.Versions {
	all := make(map[string]*version.Versions)
	for _, m := range v.store.Members() {
		id := types.ID(m.ID).String()
		if m.ID == v.memberID {
			all[id] = &version.Versions{Server: version.Version, Cluster: v.store.ClusterVersion()}
			continue
		}
		answer, err := v.versionsOf(m)
		if err != nil {
			v.opts.Logger.Debug("failed to get version", zap.String("remote-member-id", id), zap.Error(err))
		}
		all[id] = answer
	}
	return all
}

// versionsOf asks a member for the version of its server.
func (v versions) versionsOf(m sqlstore.Member) (*version.Versions, error) {
	err := errors.New("it has no peer URL")
	for _, url := range m.PeerURLs {
		var answer *version.Versions
		if answer, err = v.versionsAt(url); err == nil {
			return answer, nil
		}
	}
	return nil, err
}

func (v versions) versionsAt(url string) (*version.Versions, error) {
	ctx, cancel := context.WithTimeout(v.stop, v.opts.requestTimeout())
	defer cancel()
	return v.peers.Versions(ctx, url)
}

// lead keeps the versions of cluster and storage up to date until the server stops.
func (v versions) lead(promoted <-chan struct{}) {
	ticker := v.opts.Clock.NewTicker(versionInterval)
	defer ticker.Stop()
	for {
		v.update()
		select {
		case <-promoted:
		case <-ticker.Chan():
		case <-v.stop.Done():
			return
		}
	}
}

// update updates the version of this member's storage and, if this member leads, that of the cluster.
func (v versions) update() {
	term, leads := v.leadingTerm()
	v = v.inTerm(term)
	v.storage.CompareAndSwap(nil, v.GetStorageVersion()) // the version before the change
	monitor := serverversion.NewMonitor(v.opts.Logger, v)
	if leads {
		if err := monitor.UpdateClusterVersionIfNeeded(); err != nil {
			v.opts.Logger.Error("Failed to monitor cluster version", zap.Error(err))
		}
	}
	monitor.UpdateStorageVersionIfNeeded()
}

// leadingTerm returns the current term. leads is true if this member leads and has applied all entries of earlier
// terms.
func (v versions) leadingTerm() (term uint64, leads bool) {
	term = v.log.Term()
	_, applied := v.store.Applied()
	return term, v.log.Leader() == v.memberID && applied == term
}

// serve answers requests for the versions of server, cluster and storage.
func (v versions) serve(w http.ResponseWriter, r *http.Request) {
	if !allow(w, r, http.MethodGet) {
		return
	}
	answer := version.Versions{Server: version.Version, Cluster: "not_decided", Storage: "unknown"}
	if agreed := v.store.ClusterVersion(); agreed != "" {
		answer.Cluster = agreed
	}
	if storage := v.GetStorageVersion(); storage != nil {
		answer.Storage = storage.String()
	}
	w.Header().Set("Content-Type", "application/json")
	reply(w, v.opts.Logger, answer)
}
