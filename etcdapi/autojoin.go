// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"keelson.io/keelson/etcdapi/autojoin"
	"keelson.io/keelson/etcdapi/peerapi"
	"keelson.io/keelson/internal/space"
	"keelson.io/keelson/raftlog"
)

// maxJoinURLs bounds the peer URLs of a member that asks to join. The leader connects to each.
const maxJoinURLs = 16

// admission answers the questions of --auto-join, and makes the changes that package autojoin decides.
type admission struct {
	*clusterService
	own   autojoin.Answer
	token string
	turn  chan struct{}        // held while a request is decided and its change is made
	watch chan *autojoin.Watch // has the one Watch while nobody uses it
}

// WithAutoJoin adds the paths of --auto-join to peers, which is the result of PeerHandler. own has the Process of this
// member, and whom it has Witnessed. token is as in autojoin.Request. Call it at most once, and before Stop.
func (s *Server) WithAutoJoin(peers http.Handler, own autojoin.Answer, token string) http.Handler {
	e := s.members
	a := &admission{
		clusterService: e.cluster, own: own, token: token, turn: make(chan struct{}, 1), watch: make(chan *autojoin.Watch, 1),
	}
	a.watch <- new(autojoin.Watch)
	s.background.Go(func() {
		for sleep(s.stop, s.opts.Clock, autojoin.ObserveEvery) {
			a.observe(func(*autojoin.Watch) {})
		}
	})
	mux := http.NewServeMux()
	mux.Handle("/", peers)
	mux.Handle(peerapi.ProcessPath, e.ofCluster(http.MethodGet, a.serveProcess))
	mux.Handle(peerapi.JoinPath, e.patiently(e.ofCluster(http.MethodPost, a.serve(a.join))))
	mux.Handle(peerapi.VotePath, e.patiently(e.ofCluster(http.MethodPost, a.serve(a.vote))))
	mux.Handle(peerapi.LeavePath, e.patiently(e.ofCluster(http.MethodPost, a.serve(a.leave))))
	return mux
}

// AskForVote asks the leader once to promote this member, if --auto-join has added it as a learner. The result is Done
// if there is nothing left to ask for. Call it after Ready: only then does the member know whether it has a vote.
func (s *Server) AskForVote(ctx context.Context) autojoin.Step {
	c := s.members.cluster
	if !autojoin.IsAutomatic(c.self.memberID) || !c.neighbours.IsLearner() {
		return autojoin.Step{Do: autojoin.Done}
	}
	return c.askAboutSelf(ctx, peerapi.VotePath)
}

// AskToLeave asks the leader once whether the cluster can do without this member, which is corrupt. Done says yes.
func (s *Server) AskToLeave(ctx context.Context) autojoin.Step {
	// A corrupt member stays ready until another one is known to be well. Before that, its rows may be the best there
	// are.
	if s.members.store.Corruption() != nil && !s.members.verdict.get().Unready {
		return autojoin.Step{Do: autojoin.Wait, Why: "no other member is known to be healthy. " +
			"If the cluster has no healthy member, restore it from a backup"}
	}
	return s.members.cluster.askAboutSelf(ctx, peerapi.LeavePath)
}

// MoveTo changes the peer URLs under which the cluster lists this member.
func (s *Server) MoveTo(ctx context.Context, urls []string) error {
	c := s.members.cluster
	_, err := c.MemberUpdate(ctx, &pb.MemberUpdateRequest{ID: c.self.memberID, PeerURLs: urls})
	return err
}

func (s *clusterService) askAboutSelf(ctx context.Context, path string) autojoin.Step {
	ctx, cancel := s.opts.bounded(ctx)
	defer cancel()
	leader, _ := s.store.Member(s.log.Leader())
	return s.peers.AskLeader(ctx, leader.PeerURLs, path, autojoin.Request{ID: s.self.memberID})
}

// observe brings the Watch up to date, and lends it to use.
func (a *admission) observe(use func(*autojoin.Watch)) {
	w := <-a.watch
	defer func() { a.watch <- w }()
	status := a.log.Status()
	var all []autojoin.Progress
	for _, p := range a.log.Progress() {
		all = append(all, autojoin.Progress{ID: p.ID, Match: p.Match, Active: p.RecentActive})
	}
	w.Observe(a.opts.Clock.Now(), status.Term, status.CommitIndex, all)
	use(w)
}

func (a *admission) members() []autojoin.Member {
	progress := a.log.Progress()
	var all []autojoin.Member
	for _, m := range a.store.Members() {
		acknowledged := slices.ContainsFunc(progress, func(p raftlog.Progress) bool { return p.ID == m.ID && p.Match > 0 })
		all = append(all, autojoin.Member{
			ID: m.ID, Name: m.Name, PeerURLs: m.PeerURLs, Learner: m.IsLearner, Started: acknowledged || len(m.ClientURLs) > 0,
		})
	}
	return all
}

func (a *admission) serveProcess(w http.ResponseWriter, _ *http.Request) {
	answer := a.own
	answer.State = autojoin.Running
	answer.Name = a.opts.Name
	answer.ClusterID = a.self.clusterID
	answer.Leader = a.log.Leader()
	answer.Members = a.members()
	// The raft log of a member that joins begins at term 0. A restored one begins at term 1 too, but with writes in its
	// store.
	if a.log.Term() == 1 && a.store.Revision() <= 1 && a.store.MadeFor() == "" {
		answer.State = autojoin.Unused
	}
	peerapi.WriteJSON(w, answer)
}

// decision decides about a request with what the leader knows.
type decision func(context.Context, autojoin.Request, autojoin.Leader) autojoin.Step

func (a *admission) join(ctx context.Context, r autojoin.Request, l autojoin.Leader) (step autojoin.Step) {
	if _, err := types.NewURLs(r.PeerURLs); err != nil || len(r.PeerURLs) > maxJoinURLs {
		return autojoin.Step{Do: autojoin.Refuse, Why: fmt.Sprintf("the request needs 1 to %d valid peer URLs", maxJoinURLs)}
	}
	answers := a.peers.Processes(ctx, l.URLs(r), time.Second+a.opts.ElectionTimeout)
	a.observe(func(w *autojoin.Watch) {
		l.Watch = w
		step = l.Join(r, answers)
	})
	return step
}

func (a *admission) vote(_ context.Context, r autojoin.Request, l autojoin.Leader) (step autojoin.Step) {
	a.observe(func(w *autojoin.Watch) {
		l.Watch = w
		step = l.Promote(r.ID)
	})
	return step
}

func (a *admission) leave(_ context.Context, r autojoin.Request, l autojoin.Leader) (step autojoin.Step) {
	a.observe(func(w *autojoin.Watch) {
		l.Watch = w
		step = l.Leave(r.ID)
	})
	return step
}

func (a *admission) serve(decide decision) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		body, ok := peerapi.ReadQuestion(w, r, peerapi.MaxJoinBytes)
		if !ok {
			return
		}
		var request autojoin.Request
		if err := json.Unmarshal(body, &request); err != nil {
			http.Error(w, "the request does not decode: "+err.Error(), http.StatusBadRequest)
			return
		}
		step, err := a.fulfil(r.Context(), request, decide)
		if err != nil {
			step = autojoin.Step{Do: autojoin.Wait, Why: fmt.Sprintf("member %s could not handle the request, which needs a leader with a "+
				"quorum: %v", a.opts.Name, err)}
		}
		peerapi.WriteJSON(w, step)
	}
}

// fulfil decides and makes changes until a decision is no change.
func (a *admission) fulfil(ctx context.Context, r autojoin.Request, decide decision) (autojoin.Step, error) {
	select {
	case a.turn <- struct{}{}:
		defer func() { <-a.turn }()
	case <-ctx.Done():
		return autojoin.Step{}, ctx.Err()
	}
	for {
		since := a.log.Status()
		if !since.Lead {
			return autojoin.Step{}, errNotLeader
		}
		if err := a.reader.linearize(ctx); err != nil {
			return autojoin.Step{}, err
		}
		db := a.store.Stats().DB
		members := a.store.Members()
		step := decide(ctx, r, autojoin.Leader{
			ClusterID: a.self.clusterID, Token: a.token, Members: a.members(), Removed: a.store.Removed(),
			MaxLearners: a.opts.MaxLearners, NeededBytes: db.TotalBytes + space.OthersShare,
		})
		change, changes := changeOf(step, r)
		if !changes {
			return step, nil
		}
		change.may = func() error {
			if now := a.log.Status(); !now.Lead || now.Term != since.Term {
				return errNotLeader
			}
			if !reflect.DeepEqual(members, a.store.Members()) {
				return errors.New("the cluster's membership changed while the request was being handled")
			}
			return nil
		}
		a.opts.Logger.Info("changing the members at the request of a member with --auto-join", zap.String("change", string(step.Do)),
			zap.Stringer("member-id", types.ID(step.ID)), zap.String("name", r.Name), zap.Strings("peer-urls", r.PeerURLs))
		if err := a.configure(ctx, change); err != nil {
			return autojoin.Step{}, err
		}
		if step.Do == autojoin.Promote {
			a.metrics.LearnerPromotions.Inc()
		}
	}
}

// changeOf returns the change of membership that a step asks for, if any.
func changeOf(step autojoin.Step, r autojoin.Request) (reconfiguration, bool) {
	change := reconfiguration{id: step.ID, name: "auto-join"}
	member := membership.Member{ID: types.ID(step.ID)}
	switch step.Do {
	case autojoin.Remove:
		change.kind = raftpb.ConfChangeRemoveNode
	case autojoin.Add:
		// With its name, the learner can be replaced before it has ever run.
		member.Name = r.Name
		member.PeerURLs = r.PeerURLs
		member.IsLearner = true
		change.kind = raftpb.ConfChangeAddLearnerNode
		change.payload = &member
	case autojoin.Promote:
		change.kind = raftpb.ConfChangeAddNode
		change.payload = &membership.ConfigChangeContext{Member: member, IsPromote: true}
	default:
		return change, false
	}
	return change, true
}
