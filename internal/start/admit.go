// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package start

import (
	"context"
	"errors"
	"maps"
	"slices"

	"go.uber.org/zap"

	"keelson.io/keelson/etcdapi/peerapi"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/archive"
)

// ErrRemoved is why a removed member stops, and why it does not start again. As in etcd, the exit code is 0 in both
// cases, by which supervisors know not to restart it.
var ErrRemoved = errors.New("the member has been permanently removed from the cluster: it can only join again without its old data")

// Admit returns when the member may open its log. Its store is open, and its directory is locked. Errors: ErrRemoved,
// ctx's, and those of the files.
func (m *Member) Admit(ctx context.Context, id Identity, store *sqlstore.Store) error {
	data := &Data{Process: Process{Name: m.Cluster.Name, ClusterID: archive.ID(id.ClusterID), MemberID: archive.ID(id.MemberID)}}
	if id.HasLog && m.Careful() {
		// A log that can't be read is left to the log itself, which knows what is damage.
		if read, err := ReadData(&m.Settings, disk.Identity{ClusterID: id.ClusterID, MemberID: id.MemberID}, store, m.Clock.Now()); err == nil {
			data = read
			if err := m.awaitTurn(ctx, data, m.peersOf(store, id.MemberID)); err != nil {
				return err
			}
		}
	}
	m.locked(func() {
		m.releaseDirectory()
		m.facts.Data, m.facts.Location, m.phase, m.store = data, Location{}, Started, store
		m.decision = Decision{Behind: m.decision.Behind}
	})
	return nil
}

// peersOf returns the names of the other members by their peer URLs, from the flags and from the store.
func (m *Member) peersOf(store *sqlstore.Store, self uint64) map[string]string {
	names := map[string]string{}
	for name, urls := range m.founders() {
		for _, url := range urls.StringSlice() {
			if name != m.Cluster.Name {
				names[url] = name
			}
		}
	}
	for _, member := range store.Members() {
		for _, url := range member.PeerURLs {
			if member.ID != self {
				names[url] = member.Name
			}
		}
	}
	return names
}

// awaitTurn asks the peers until the decision is not Wait.
func (m *Member) awaitTurn(ctx context.Context, data *Data, names map[string]string) error {
	rt, err := m.Transport()
	if err != nil {
		return err
	}
	m.locked(func() { m.facts = Facts{Settings: &m.Settings, Data: data} })
	if m.StoresLog() {
		defer m.watchLocation(ctx)()
	}
	round := asking{client: peerapi.NewClient(rt), names: names, me: data.Process, heard: map[string]Process{}}
	for pause := askAgain / 16; ; pause = min(2*pause, askAgain) {
		peers := round.ask(ctx, m)
		var location Location
		d := m.update(func(f *Facts) { f.Peers, location = peers, f.Location })
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case d.Do == Leave:
			return ErrRemoved
		case d.Do == Open && location.Err != nil:
			m.Logger.Warn("starting without a look at the backups, which may have a successor of this cluster or later writes", zap.Error(location.Err))
			return nil
		case d.Do == Open:
			return nil
		case !d.Brief && data.Term == 0:
			m.noteTerm(data)
		}
		if err := m.sleep(ctx, pause); err != nil {
			return err
		}
	}
}

// noteTerm finds the term of the last entry, which "keelsonctl recover" asks of a member that waits.
func (m *Member) noteTerm(data *Data) {
	if log, err := disk.Read(m.Dir.WAL, data.Index); err == nil {
		m.locked(func() { _, data.Term = log.Last() })
	}
}

// asking is what a member with data remembers of its peers.
type asking struct {
	client *peerapi.Client
	names  map[string]string
	me     Process
	heard  map[string]Process // by URL
}

// ask returns the answers of one round. It ends early if the member's own cluster serves. A rival that has served
// still does so while it restarts: only another answer at its URL, or a restart of this member, ends that.
func (a *asking) ask(ctx context.Context, m *Member) []Process {
	ctx, cancel := context.WithTimeout(ctx, m.AskTimeout)
	defer cancel()
	answers := make(chan Process, len(a.names))
	for url, name := range a.names {
		go func() {
			p, err := askPeer(ctx, a.client, url)
			if err != nil {
				p = Process{}
			}
			p.url, p.listedAs = url, name
			answers <- p
		}()
	}
	for range a.names {
		p := <-answers
		was := a.heard[p.url]
		served := was.Serves && a.me.isRival(&was)
		switch {
		case served && p.ClusterID == was.ClusterID:
			p.Serves = true
		case served && p.ClusterID == 0 && p.Phase != Waiting: // it is silent, or has not opened its store yet
			p = was
		}
		a.heard[p.url] = p
		if p.Serves && a.me.sameCluster(&p) {
			break
		}
	}
	peers := []Process{}
	for _, url := range slices.Sorted(maps.Keys(a.heard)) {
		if p := a.heard[url]; p.ClusterID != 0 && (p.ClusterID != a.me.ClusterID || p.MemberID != a.me.MemberID) {
			peers = append(peers, p)
		}
	}
	return peers
}
