// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package start

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/etcdapi/peerapi"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore"
)

// ErrRemoved is why a removed member stops, and why it does not start again. As in etcd, the exit code is 0 in both
// cases, by which supervisors know not to restart it.
var ErrRemoved = errors.New("the member has been permanently removed from the cluster. It can only rejoin without its old data")

// ErrRefused is why a member stops that has no leader, and that a recovered peer refuses. Its own quorum has not
// removed it, so supervisors should restart it.
var ErrRefused = errors.New("a peer rejects this member, because a recovery has made that peer a separate cluster. " +
	"This member now has no leader. Restart this member with its data intact. " +
	"The member will then either run normally, or wait for you to choose between the old cluster and the recovered cluster")

// Admit returns when the member may open its WAL. Its store is open, and its directory is locked. Errors: ErrRemoved,
// ctx's, and those of the files.
func (m *Member) Admit(ctx context.Context, id Identity, store *sqlstore.Store) error {
	data := &Data{Process: Process{Name: m.Cluster.Name, ClusterID: archive.ID(id.ClusterID), MemberID: archive.ID(id.MemberID)}}
	m.locked(func() { m.store = store })
	if id.HasLog && m.ChecksSplitBrain() {
		// A WAL that can't be read is left to raftlog, which knows what is corruption.
		read, err := ReadData(ctx, &m.Settings, disk.Identity{ClusterID: id.ClusterID, MemberID: id.MemberID}, store, m.Clock.Now())
		if err == nil {
			data = read
			if err := m.awaitDecision(ctx, data); err != nil {
				return err
			}
		}
	}
	m.locked(func() {
		m.unlockDirectory()
		m.facts.Data = data
		m.phase = Started
		m.decision = Decision{Behind: m.decision.Behind}
	})
	return nil
}

// peersOf returns the names of the other members by their peer URLs, from the flags and from the store.
func (m *Member) peersOf(self archive.ID) map[string]string {
	names := map[string]string{}
	for name, urls := range m.InitialMembers() {
		for _, url := range urls.StringSlice() {
			if name != m.Cluster.Name {
				names[url] = name
			}
		}
	}
	for _, member := range m.store.Members() {
		for _, url := range member.PeerURLs {
			if archive.ID(member.ID) != self {
				names[url] = member.Name
			}
		}
	}
	return names
}

// awaitDecision asks the peers until the decision is not Wait.
func (m *Member) awaitDecision(ctx context.Context, data *Data) error {
	rt, err := m.Transport()
	if err != nil {
		return err
	}
	me := data.Process
	names := m.peersOf(data.MemberID)
	m.locked(func() {
		m.facts = Facts{Settings: &m.Settings, Data: data}
		m.savedSeen = data.Seen
	})
	if m.ArchivesWAL() {
		defer m.watchLocation(ctx)()
	}
	for pause := askAgain / 16; ; pause = min(2*pause, askAgain) {
		peers := m.askPeers(ctx, rt, &me, names)
		var location Location
		d := m.update(func(f *Facts) {
			f.Peers = peers
			location = f.Location
		})
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case d.Do == Leave:
			return ErrRemoved
		case d.Do == Open && location.Err != nil:
			m.Logger.Warn("cannot read the backup location, so this member is starting without checking it for later writes or for a "+
				"cluster that has replaced this one", zap.Error(location.Err))
			return nil
		case d.Do == Open:
			return nil
		}
		if err := m.sleep(ctx, pause); err != nil {
			return err
		}
	}
}

// noteWaiting saves the clusters that a member waits for. Once, it reads the end of its WAL: the reason shows the last
// write, and "keelsonctl recover" asks for the last term. The caller holds mu.
func (m *Member) noteWaiting(d Decision) {
	data := m.facts.Data
	m.saveSeen(d.Seen)
	data.Seen = d.Seen
	if d.Brief || data.Term != 0 {
		return
	}
	log, err := disk.Read(m.Dir.WAL, data.Stored.Applied)
	if err != nil {
		return // raftlog reports it when it opens the WAL
	}
	_, data.Term = log.Last()
	_ = log.Each(data.Stored.Applied, func(e *raftpb.Entry) error { // raftlog reports this error, too
		if catalog.Writes(e) {
			data.Unapplied++
			data.Written = cmp.Or(catalog.EntryTime(e), data.Written)
		}
		return nil
	})
}

// askPeers returns the answers of one round. A member that has no leader asks no further once its own cluster serves.
func (m *Member) askPeers(ctx context.Context, rt http.RoundTripper, me *Process, names map[string]string) []Process {
	client := peerapi.NewClient(rt)
	ctx, cancel := context.WithTimeout(ctx, m.AskTimeout)
	defer cancel()
	answers := make(chan Process, len(names))
	for url, name := range names {
		go func() {
			p, err := askPeer(ctx, client, url)
			if err != nil {
				p = Process{}
			}
			p.url = url
			p.listedAs = name
			answers <- p
		}()
	}
	peers := []Process{}
	for range names {
		p := <-answers
		itself := p.ClusterID == me.ClusterID && p.MemberID == me.MemberID
		if p.ClusterID != 0 && !itself {
			peers = append(peers, p)
		}
		if !me.Serves && p.Serves && me.sameCluster(&p) {
			break
		}
	}
	slices.SortFunc(peers, func(a, b Process) int { return cmp.Compare(a.url, b.url) })
	return peers
}
