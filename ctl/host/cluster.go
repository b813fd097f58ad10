// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"

	"keelson.io/keelson/etcdapi/peerapi"
)

// Serves says whether the member runs, and has a quorum.
func (n *Node) Serves(ctx context.Context) bool { return n.peers.serves(ctx) == nil }

// Running is the cluster as the member of this node sees it.
type Running struct {
	Members []*membership.Member
	// Version is the one that the members have agreed on, such as 3.6.0. ServerVersion is this member's.
	Version, ServerVersion string
}

// Running asks the member. It returns nil if that does not listen.
func (n *Node) Running(ctx context.Context) (*Running, error) {
	if n.peers.listens(ctx) != nil {
		return nil, nil
	}
	view, viewErr := firstAnswer(ctx, n.peers.own, n.peers.Cluster)
	versions, versionsErr := firstAnswer(ctx, n.peers.own, n.peers.Versions)
	if err := cmp.Or(viewErr, versionsErr); err != nil {
		return nil, fmt.Errorf("the member is running, but does not answer requests: %w. "+
			"Retry when it has finished starting, or stop it with 'keelsonctl node stop'", err)
	}
	return &Running{Members: view.Members(), Version: versions.Cluster, ServerVersion: versions.Server}, nil
}

// ServerVersions returns the version of each member that tells it.
func (n *Node) ServerVersions(ctx context.Context, r *Running) map[string]string {
	versions := map[string]string{}
	for _, m := range r.Members {
		if v, err := firstAnswer(ctx, m.PeerURLs, n.peers.Versions); err == nil {
			versions[m.Name] = v.Server
		}
	}
	return versions
}

// NotKeelson names the members that are not known to run keelson. Only a keelson tells its position.
func (n *Node) NotKeelson(ctx context.Context) (names []string, err error) {
	view, err := firstAnswer(ctx, n.peers.own, n.peers.Cluster)
	if err != nil {
		return nil, err
	}
	for _, m := range view.Members() {
		if _, err := firstAnswer(ctx, m.PeerURLs, n.peers.Position); err != nil {
			names = append(names, cmp.Or(m.Name, m.ID.String()))
		}
	}
	slices.Sort(names)
	return names, nil
}

// isOwn says whether peer URLs are those of this node's member.
func (p *peers) isOwn(urls []string) bool {
	return slices.ContainsFunc(urls, func(url string) bool { return slices.Contains(p.own, url) })
}

// CheckQuorumWithoutMember returns an error if the cluster would lose its quorum without this node's member, unless
// that is its only voter.
func (n *Node) CheckQuorumWithoutMember(ctx context.Context, r *Running) error {
	voters := slices.DeleteFunc(slices.Clone(r.Members), func(m *membership.Member) bool { return m.IsLearner })
	isThis := func(m *membership.Member) bool { return m.Name == n.Settings.Name || n.peers.isOwn(m.PeerURLs) }
	others := slices.DeleteFunc(slices.Clone(voters), isThis)
	if len(others) == 0 || len(others) == len(voters) {
		return nil
	}
	faults := make([]error, len(others))
	var asking sync.WaitGroup
	for i, m := range others {
		asking.Go(func() {
			if _, err := firstAnswer(ctx, m.PeerURLs, n.peers.NewestCluster); err != nil {
				faults[i] = fmt.Errorf("member %s does not serve requests: %w", cmp.Or(m.Name, m.ID.String()), err)
			}
		})
	}
	asking.Wait()
	faults = slices.DeleteFunc(faults, func(err error) bool { return err == nil })
	serving := len(others) - len(faults)
	if serving > len(voters)/2 {
		return nil
	}
	advice := "Repair the other members first"
	if len(faults) == 0 {
		advice = "Add a third member first, or accept the downtime and run 'keelsonctl node stop'"
	}
	refusal := fmt.Errorf("the cluster would lose quorum without this member, because only %d of %d voters would be serving. %s",
		serving, len(voters), advice)
	return errors.Join(refusal, errors.Join(faults...))
}

// Peer is a member on another node.
type Peer struct {
	Name string
	URLs []string
	// Runs says that something listens at its peer URL.
	Runs bool

	view *peerapi.View // nil if it does not tell
}

// Others asks the members on other nodes: those that the caller knows, those of the settings, and those that any of
// them lists. quorum says that enough of them run to serve without this node.
func (n *Node) Others(ctx context.Context, known []Peer) (others []*Peer, quorum bool) {
	add := func(name string, urls []string) {
		listed := slices.ContainsFunc(others, func(p *Peer) bool { return slices.Equal(p.URLs, urls) })
		isThis := name == n.Settings.Name || n.peers.isOwn(urls)
		if !listed && !isThis && len(urls) > 0 {
			others = append(others, &Peer{Name: cmp.Or(name, urls[0]), URLs: urls})
		}
	}
	addListed := func(view *peerapi.View) {
		for _, m := range view.Members() {
			add(m.Name, m.PeerURLs)
		}
	}
	if view, err := firstAnswer(ctx, n.peers.own, n.peers.Cluster); err == nil {
		addListed(&view)
	}
	for _, p := range known {
		add(p.Name, p.URLs)
	}
	for name, urls := range n.startSettings().InitialMembers() {
		add(name, urls.StringSlice())
	}
	for asked := 0; asked < len(others); {
		round := others[asked:]
		asked = len(others)
		n.askAll(ctx, round)
		for _, p := range round {
			if p.view != nil {
				addListed(p.view)
			}
		}
	}
	slices.SortFunc(others, func(a, b *Peer) int { return strings.Compare(a.Name, b.Name) })
	return others, slices.ContainsFunc(others, func(p *Peer) bool { return hasQuorum(p.view, others) })
}

func (n *Node) askAll(ctx context.Context, all []*Peer) {
	var asking sync.WaitGroup
	for _, p := range all {
		asking.Go(func() {
			if p.Runs = Accepts(ctx, p.URLs) == nil; !p.Runs {
				return
			}
			if view, err := firstAnswer(ctx, p.URLs, n.peers.Cluster); err == nil {
				p.view = &view
			}
		})
	}
	asking.Wait()
}

// hasQuorum says whether most voters of a view answer as members of its cluster.
func hasQuorum(view *peerapi.View, others []*Peer) bool {
	if view == nil {
		return false
	}
	voters := view.VotingMembers()
	answering := 0
	for _, m := range voters {
		isIt := func(p *Peer) bool {
			return p.view != nil && p.view.ID() == view.ID() && slices.Equal(p.URLs, m.PeerURLs)
		}
		if slices.ContainsFunc(others, isIt) {
			answering++
		}
	}
	return answering > len(voters)/2
}

// Names lists some members.
func Names(peers []*Peer) string {
	var all []string
	for _, p := range peers {
		all = append(all, p.Name)
	}
	return strings.Join(all, ", ")
}

// SayNext says what is left to do after this node has become the only member of a cluster.
func (n *Node) SayNext(others []*Peer) {
	n.Say("\nNext:")
	if len(others) > 0 {
		n.Say("  - On each of the other nodes (%s), including any that come back later, run:\n      keelsonctl node join %s",
			Names(others), n.Settings.AdvertiseClientURLs[0].String())
	}
	n.Say("  - If any kube-apiserver, kube-controller-manager or kube-scheduler is not a static Pod on a member's node, restart it manually.")
	n.Say("  - Restart the kubelets, especially on machines that joined recently, because a kubelet registers its Node only at startup.")
}
