// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sync/errgroup"

	"keelson.io/keelson/ctl/connect"
	"keelson.io/keelson/etcdapi/peerapi"
)

// learnerWatch is the time over which the progress of learners is measured.
const learnerWatch = 2 * time.Second

// checkLearners says how far learners are, and when they will have caught up.
func (c *clusterChecker) checkLearners(ctx context.Context) {
	for _, p := range c.Members {
		if p.Role != roleLearner || c.stopped { // without a leader there is no progress, and no promotion
			continue
		}
		c.ask(ctx, p) // the hashes may have taken minutes
		begin := p.Index
		select {
		case <-time.After(learnerWatch):
		case <-ctx.Done():
			return
		}
		c.ask(ctx, p)
		c.checkLearner(ctx, p, begin)
	}
}

func (c *clusterChecker) checkLearner(ctx context.Context, p *probedMember, begin uint64) {
	i := slices.IndexFunc(c.Members, func(other *probedMember) bool { return other.Role == roleLeader })
	if i < 0 {
		c.add(finding{levelWarning, roleLearner, p.Name, "not checked, because the leader does not answer", "Run doctor again."})
		return
	}
	leader := c.Members[i]
	c.ask(ctx, leader)
	goal := max(p.Index, leader.status.GetRaftIndex())
	progress := progressOf(p, begin, goal)
	if hasCaughtUp(p, goal) {
		data := c.compareLearner(ctx, p, leader)
		if data.Level == levelOK {
			progress.Do = "The learner is ready to become a voting member: etcdctl member promote " + p.ID
		}
		c.add(data)
	}
	c.add(progress)
}

func hasCaughtUp(p *probedMember, goal uint64) bool { return goal-p.Index <= min(goal/10, maxLag) }

// progressOf describes a learner that has got to its index from another one within learnerWatch. The goal is the end of
// the leader's log.
func progressOf(p *probedMember, from, goal uint64) finding {
	f := finding{Level: levelOK, Check: roleLearner, Of: p.Name}
	f.Text = fmt.Sprintf("has %.0f%% of the raft log", 100*float64(p.Index)/float64(max(goal, 1)))
	switch missing := goal - p.Index; {
	case hasCaughtUp(p, goal):
	case p.Index == from:
		f.Level = levelWarning
		f.Text += " and is making no progress"
		f.Do = "The learner may be receiving a snapshot. Run doctor again in a minute, and check the learner's server log if nothing has changed."
	default:
		left := time.Duration(float64(missing) / float64(p.Index-from) * float64(learnerWatch))
		f.Text += fmt.Sprintf(" and needs about %v for the rest", left.Round(time.Second))
	}
	return f
}

// compareLearner returns an ok finding only if a learner has the leader's data. It asks both at the learner's revision.
func (c *clusterChecker) compareLearner(ctx context.Context, learner, leader *probedMember) finding {
	revision := min(learner.Revision, leader.Revision)
	// Both at once: the revision may be compacted by the time that one hash is done.
	var got, want *pb.HashKVResponse
	both, ctx := errgroup.WithContext(ctx)
	both.Go(func() (err error) {
		want, err = c.askHash(ctx, leader, revision)
		return err
	})
	both.Go(func() (err error) {
		got, err = c.askHash(ctx, learner, revision)
		return err
	})
	err := both.Wait()
	if err == nil && got.CompactRevision != want.CompactRevision {
		err = errors.New("the learner and the leader have compacted up to different revisions")
	}
	switch {
	case err != nil:
		return finding{levelWarning, "data", learner.Name, "the learner was not compared with the leader: " + plain(connect.Reason(err)),
			"Before you promote the learner, run doctor again on a member's node, with a certificate that the peer ports also accept."}
	case got.Hash != want.Hash:
		return finding{levelError, "data", learner.Name, fmt.Sprintf("the learner and %s have different data at revision %d", leader.Name, revision),
			"Don't make the learner a voting member. See docs/troubleshooting.md#a-member-differs"}
	}
	return finding{levelOK, "data", learner.Name, fmt.Sprint("the learner has the leader's data at revision ", revision), ""}
}

// askPeerHash asks at a member's peer port, because a learner tells its hash to no client.
func (c *clusterChecker) askPeerHash(ctx context.Context, p *probedMember, revision int64) (*pb.HashKVResponse, error) {
	config, err := c.Connection.ClientTLS()
	if err != nil || len(p.peerURLs) == 0 {
		return nil, cmp.Or(err, errors.New("the learner has no peer URL"))
	}
	// A firewall may drop what comes from other machines than the members.
	transport, base := reachHTTP(p.peerURLs[0], config, c.Connection.DialTimeout)
	transport.DisableKeepAlives = true
	got, err := peerapi.NewClient(transport).AskHash(ctx, base, p.clusterID, revision)
	if err != nil {
		return nil, err
	}
	if got.Status != http.StatusOK {
		return nil, fmt.Errorf("the learner's peer port returned HTTP status %d: %s", got.Status, got.Body)
	}
	hash := new(pb.HashKVResponse)
	return hash, json.Unmarshal(got.Body, hash)
}
