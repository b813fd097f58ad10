// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package bootstrap

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/etcd/client/pkg/v3/types"

	"keelson.io/keelson/etcdapi/autojoin"
	"keelson.io/keelson/etcdapi/peerapi"
	"keelson.io/keelson/internal/timer"
)

// seekAgain is the time between two rounds of a Search. Each round costs the leader a linearizable read.
const seekAgain = 200 * time.Millisecond

// A member that has tried to connect is asked for rememberCall. At most maxCallers URLs are remembered.
const (
	rememberCall = 5 * time.Second
	maxCallers   = 32
)

// Search takes a process with --auto-join and without data into its cluster. It asks the questions, and package
// autojoin decides.
type Search struct {
	Seeker autojoin.Seeker
	// Prepare is called before each request to the leader, and may complete it.
	Prepare func(*autojoin.Request)
	// Waiting is called after each round that ends nothing.
	Waiting func(why string)
	// Obstacle, if set, is called before this member is the first to bootstrap the cluster. It returns why the member
	// must go on searching, or "". An error ends the search.
	Obstacle func(context.Context) (why string, err error)

	initial Identity // as an initial member
	peers   *peerapi.Client
	clock   clockwork.Clock
	timeout time.Duration // of a round
	began   time.Time

	mu      sync.Mutex
	callers map[string]time.Time // by peer URL
}

// Place is the result of a Search: the ids under which the member starts, and its peers.
type Place struct {
	Identity
	// Remotes are the other members, unless this one bootstraps the cluster.
	Remotes []Remote
	// Witnessed is as in autojoin.Answer.
	Witnessed []uint64
}

// NewSearch prepares the search of the process with this id. Each round of questions ends within the timeout. The
// errors are those of Identity.
func (c InitialCluster) NewSearch(ctx context.Context, rt http.RoundTripper, id uint64, timeout time.Duration) (*Search, error) {
	initial, err := c.Identity(ctx)
	if err != nil {
		return nil, err
	}
	urls, err := c.urls()
	if err != nil {
		return nil, err
	}
	initialMembers := make(map[string][]string)
	for name, list := range urls {
		initialMembers[name] = list.StringSlice()
	}
	clock := clockwork.NewRealClock()
	return &Search{
		Seeker: autojoin.Seeker{
			Request: autojoin.Request{ID: id, Name: c.Name, PeerURLs: initialMembers[c.Name]}, Founders: initialMembers, ClusterID: initial.ClusterID,
		},
		initial: initial, peers: peerapi.NewClient(rt), clock: clock, timeout: timeout, began: clock.Now(),
		callers: make(map[string]time.Time),
	}, nil
}

// Called notes a request that has come to the peer port. A member that tries to connect names its own peer URLs. It
// may be called beside Run.
func (s *Search) Called(header http.Header) {
	urls, err := types.NewURLs(strings.Split(header.Get("X-PeerURLs"), ","))
	if err != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, url := range urls.StringSlice() {
		if _, known := s.callers[url]; known || len(s.callers) < maxCallers {
			s.callers[url] = s.clock.Now()
		}
	}
}

// urls returns whom to ask in the next round.
func (s *Search) urls() []string {
	urls := s.Seeker.URLs()
	s.mu.Lock()
	defer s.mu.Unlock()
	for url, called := range s.callers {
		if s.clock.Since(called) > rememberCall {
			delete(s.callers, url)
		} else if !slices.Contains(urls, url) {
			urls = append(urls, url)
		}
	}
	return urls
}

// Run asks until this member may bootstrap or join a cluster, or is refused, or ctx ends. If the request has Damage,
// the Place is empty, and says that the directory may be moved aside. Run is then called again, without Damage.
func (s *Search) Run(ctx context.Context) (Place, error) {
	for {
		listened := s.clock.Since(s.began) >= callTime
		answers := s.peers.Processes(ctx, s.urls(), s.timeout)
		step := s.Seeker.Next(answers)
		if step.Do == autojoin.Ask || step.Do == autojoin.Adopt {
			step = s.enter(ctx, step, answers)
		}
		bootstraps := step.Do == autojoin.Found && listened
		if bootstraps && s.Obstacle != nil && !s.follows(answers) {
			why, err := s.Obstacle(ctx)
			if err != nil {
				return Place{}, err
			}
			if why != "" {
				step = autojoin.Step{Do: autojoin.Wait, Why: why}
			}
		}
		switch {
		case ctx.Err() != nil:
			return Place{}, ctx.Err()
		case step.Do == autojoin.Refuse:
			return Place{}, errors.New(step.Why)
		case step.Do == autojoin.Found && listened:
			return Place{Identity: s.initial, Witnessed: step.Witnessed}, nil
		case step.Do == autojoin.Done && s.Seeker.Request.Damage != nil:
			return Place{}, nil
		case step.Do == autojoin.Done:
			return placeOf(s.Seeker.Request.ID, step), nil
		case step.Do == autojoin.Adopt:
			return placeOf(step.ID, step), nil
		case step.Do == autojoin.Wait:
			s.Waiting(step.Why)
		}
		_ = timer.Sleep(ctx, s.clock, seekAgain) // the next round reports the end of ctx
	}
}

// follows says whether another initial member has bootstrapped the cluster, and counts on this process.
func (s *Search) follows(answers []autojoin.Answer) bool {
	return slices.ContainsFunc(answers, func(a autojoin.Answer) bool { return slices.Contains(a.Witnessed, s.Seeker.Request.ID) })
}

// enter checks that this server fits the running cluster, and asks the leader if the step says so.
func (s *Search) enter(ctx context.Context, step autojoin.Step, answers []autojoin.Answer) autojoin.Step {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var running []string
	for _, a := range answers {
		if len(a.Members) > 0 {
			running = append(running, a.URL)
		}
	}
	if err := checkCompatible(ctx, s.peers, running, false); err != nil {
		return autojoin.Step{Do: autojoin.Wait, Why: err.Error()}
	}
	if step.Do == autojoin.Adopt {
		return step
	}
	request := s.Seeker.Request
	s.Prepare(&request)
	return s.peers.AskLeader(ctx, step.URLs, peerapi.JoinPath, request)
}

func placeOf(id uint64, step autojoin.Step) Place {
	place := Place{Identity: Identity{ClusterID: step.ClusterID, MemberID: id}}
	for _, m := range step.Members {
		if m.ID != id {
			place.Remotes = append(place.Remotes, Remote{m.ID, m.PeerURLs})
		}
	}
	return place
}
