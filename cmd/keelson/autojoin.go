// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"
	"go.uber.org/zap"

	"keelson.io/keelson/cmd/keelson/bootstrap"
	"keelson.io/keelson/etcdapi"
	"keelson.io/keelson/etcdapi/autojoin"
	"keelson.io/keelson/etcdapi/peerapi"
	"keelson.io/keelson/metrics"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore/space"
)

// askLeaderEvery is the time between two requests of a running member to the leader.
const askLeaderEvery = 250 * time.Millisecond

// joiner wires --auto-join into the start of a member. It is nil without the flag.
type joiner struct {
	c       *config
	logger  *zap.Logger
	metrics *metrics.AutoJoin
	id      uint64
	damage  string      // why the directory can't be used, if that is known
	healing atomic.Bool // the process began with damage, and has not served since

	answer atomic.Pointer[autojoin.Answer] // until the node is open
	search atomic.Pointer[bootstrap.Search]

	why      string // of the last line about waiting
	reported time.Time
}

func newJoiner(c *config, logger *zap.Logger) *joiner {
	if !c.AutoJoin {
		return nil
	}
	j := &joiner{c: c, logger: logger, id: autojoin.NewID(rand.Uint32()), damage: inheritedDamage()}
	j.healing.Store(j.damage != "")
	j.metrics = metrics.NewAutoJoin(prometheus.DefaultRegisterer, func() int { return len(c.Dir().MovedAside()) })
	j.answerAs(autojoin.Answer{State: autojoin.Starting})
	return j
}

func (j *joiner) answerAs(a autojoin.Answer) {
	a.Name, a.Process = j.c.Name, j.id
	j.answer.Store(&a)
}

// serveStarting sees each request of a member until the node is open, and says whether it has answered.
func (j *joiner) serveStarting(w http.ResponseWriter, r *http.Request) bool {
	if search := j.search.Load(); search != nil {
		search.Called(r.Header)
	}
	if r.URL.Path != peerapi.ProcessPath {
		return false
	}
	peerapi.WriteJSON(w, j.answer.Load())
	return true
}

// needsPlace says whether the member lacks a usable log. Otherwise it starts as without --auto-join. The error may be
// damage.
func (j *joiner) needsPlace(ctx context.Context) (bool, error) {
	dir := j.c.Dir()
	if err := dir.FinishMove(); err != nil {
		return false, err
	}
	j.warnOfCopies()
	if err := dir.CheckCreated(); err != nil || j.damage != "" {
		return true, err
	}
	if _, found, err := disk.ReadIdentity(dir.WAL); found || err != nil || j.c.ForceNewCluster {
		return false, err
	}
	return true, dir.CheckEmpty(ctx, clockwork.NewRealClock(), j.logger)
}

func (j *joiner) warnOfCopies() {
	if folders := j.c.Dir().MovedAside(); len(folders) > 0 {
		j.logger.Warn("damaged files were moved aside; check the disk, and delete them when the cluster is healthy", zap.Strings("folders", folders))
	}
}

// findPlace returns when a member without a usable log may found its cluster, or has been added to it.
func (j *joiner) findPlace(ctx context.Context, members *memberServer) (identity, error) {
	c, dir := j.c, j.c.Dir()
	j.metrics.Waiting.Set(1)
	rt, err := rafthttp.NewRoundTripper(c.questionTLS(), c.peerDialTimeout())
	if err != nil {
		return identity{}, fmt.Errorf("peer TLS: %w", err)
	}
	search, err := c.cluster().NewSearch(ctx, rt, j.id, c.peerDialTimeout())
	if err != nil {
		return identity{}, err
	}
	search.Seeker.Request.Token = j.token()
	search.Prepare = func(r *autojoin.Request) { r.FreeBytes = freeBytes(dir.Snap()) }
	search.Waiting = func(why string) { j.report("waiting to found or join the cluster", why) }
	search.Obstacle = obstacleOf(c.newGuard(search.Seeker.ClusterID, j.logger))
	j.search.Store(search)
	if j.damage != "" {
		members.startAs(peerapi.Reopening)
		if err := j.moveAside(ctx, search); err != nil {
			return identity{}, err
		}
		members.start.Store(nil)
	}
	search.Seeker.Served = len(dir.MovedAside()) > 0
	if search.Seeker.Served {
		j.answerAs(autojoin.Answer{State: autojoin.Damaged})
	} else {
		j.answerAs(autojoin.Answer{State: autojoin.Empty, ClusterID: search.Seeker.ClusterID})
	}
	place, err := search.Run(ctx)
	if err != nil {
		return identity{}, err
	}
	j.answerAs(autojoin.Answer{State: autojoin.Starting, ClusterID: place.ClusterID, Witnessed: place.Witnessed})
	members.startAs(peerapi.Reopening)
	how := "founding the cluster: no member of --initial-cluster has data"
	switch {
	case place.MemberID == j.id:
		how = "joined the cluster as a learner"
	case place.Peers == nil:
		how = "joining the cluster as the member that a person has added"
	}
	j.logger.Info(how, zap.Stringer("local-member-id", types.ID(place.MemberID)), zap.Stringer("cluster-id", types.ID(place.ClusterID)))
	return identity{Identity: place.Identity, joins: place.Peers == nil, remotes: place.Remotes}, nil
}

// moveAside moves the damaged files aside, once the leader of their cluster would replace this member.
func (j *joiner) moveAside(ctx context.Context, search *bootstrap.Search) error {
	owner := j.c.Dir().Owner(ctx)
	j.answerAs(autojoin.Answer{State: autojoin.Damaged})
	search.Seeker.Request.Damage = &autojoin.Damage{ClusterID: owner.ClusterID, MemberID: owner.MemberID, Listed: owner.Listed}
	if _, err := search.Run(ctx); err != nil {
		return fmt.Errorf("%s is damaged, and was left as it is: %w\nthe damage: %s", j.c.DataDir, err, j.damage)
	}
	if _, err := j.c.Dir().MoveAside(time.Now()); err != nil {
		return err
	}
	j.warnOfCopies()
	j.damage, search.Seeker.Request.Damage = "", nil
	return nil
}

// token returns --initial-cluster-token if it is set. A member that a person has added usually lacks it.
func (j *joiner) token() string {
	if !j.c.Given["initial-cluster-token"] {
		return ""
	}
	return j.c.InitialClusterToken
}

// freeBytes returns the room on the disk on which a directory is, or will be. What can't be measured stops no join.
func freeBytes(dir string) int64 {
	for _, err := os.Stat(dir); err != nil && dir != filepath.Dir(dir); _, err = os.Stat(dir) {
		dir = filepath.Dir(dir)
	}
	free, err := space.Free(dir)
	if err != nil {
		return math.MaxInt64
	}
	return free
}

// report logs what the member waits for: every reportEvery, and each second while the reason changes.
func (j *joiner) report(what, why string) {
	if since := time.Since(j.reported); since < time.Second || why == j.why && since < reportEvery {
		return
	}
	j.why, j.reported = why, time.Now()
	fields := []zap.Field{zap.String("why", why)}
	if j.damage != "" {
		fields = append(fields, zap.String("damage", j.damage))
	}
	j.logger.Info(what, fields...)
}

// peerHandler adds the paths of --auto-join to those of an open node.
func (j *joiner) peerHandler(server *etcdapi.Server, peers http.Handler) http.Handler {
	if j == nil {
		return peers
	}
	return server.WithAutoJoin(peers, *j.answer.Load(), j.token())
}

// awaitVote returns when the member serves and is no automatic learner, or when ctx ends.
func (j *joiner) awaitVote(ctx context.Context, server *etcdapi.Server, id identity) {
	if j == nil {
		return
	}
	ticker := time.NewTicker(askLeaderEvery)
	defer ticker.Stop()
	for asked := false; ; {
		select {
		case <-server.Ready():
			j.healing.Store(false)
			step := server.AskForVote(ctx)
			if step.Do == autojoin.Done {
				if j.metrics.Waiting.Set(0); asked {
					j.logger.Info("this member has its vote")
				}
				return
			}
			asked = true
			j.metrics.Waiting.Set(1)
			j.report("waiting for a vote", step.Why)
		default:
			if id.joins {
				j.report("waiting for a vote", "the member has not caught up with the leader yet")
			}
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}
