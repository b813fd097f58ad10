// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"

	"keelson.io/keelson/etcdapi/peerapi"
	"keelson.io/keelson/metrics"
	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/raftlog/health"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/sqldb"
)

// measuredLog is a Log that knows how long its work waits.
type measuredLog interface {
	Waits() health.Waits
	Resign()
}

var _ measuredLog = (*raftlog.Log)(nil)

// verdictsPerElection is the number of verdicts within an election timeout.
const verdictsPerElection = 4

// monitor measures this member, has package health judge it, and acts on the verdict. Its own goroutine waits neither
// for a disk nor for the network.
type monitor struct {
	opts    *Options
	log     Log
	store   *sqlstore.Store
	self    identity
	disk    disk
	peers   *peerapi.Client
	metrics *metrics.Health
	ready   <-chan struct{} // closed when clients are served
	stop    context.Context // ends when the server stops
	verdict *verdicts

	// Only run uses the rest.
	facts      health.Facts
	now        time.Duration // counts ticks, so it stands still with the process
	transferee uint64        // a member that is well, or 0
	read       asyncCall[error]
	survey     asyncCall[survey]
	handover   asyncCall[error]
}

// asyncCall is work that may block. The monitor starts it, and looks for its result at a later tick.
type asyncCall[T any] struct {
	result chan T // nil while it does not run
	began  time.Duration
}

// start runs work, unless the call runs already, or began less than a pause ago.
func (e *asyncCall[T]) start(now, pause time.Duration, work func() T) {
	if e.result != nil || now < e.began+pause {
		return
	}
	result := make(chan T, 1)
	e.result = result
	e.began = now
	go func() { result <- work() }()
}

// take returns the result, once.
func (e *asyncCall[T]) take() (result T, ended bool) {
	select {
	case result = <-e.result:
		e.result = nil
		return result, true
	default:
		return result, false
	}
}

// run passes each verdict to follow, until the server stops.
func (m *monitor) run(follow func(health.Verdict)) {
	m.facts.Timeouts = health.Timeouts{Election: m.opts.ElectionTimeout, Request: m.opts.requestTimeout()}
	m.facts.Calm = m.facts.Patience()
	m.export(health.Well)
	tick := m.opts.ElectionTimeout / verdictsPerElection
	for sleep(m.stop, m.opts.Clock, tick) {
		m.now += tick
		m.measure(tick)
		v := health.Judge(m.facts)
		m.facts.Refused = v.Refuses
		m.leaveLeadership(v)
		if m.opts.ServeWhenSick {
			v.Refuses = false
			v.Withholds = false
		}
		m.report(m.verdict.get(), v)
		m.verdict.set(v)
		follow(v)
	}
}

// measure brings the facts up to date.
func (m *monitor) measure(tick time.Duration) {
	f := &m.facts
	status := m.log.Status()
	if log, ok := m.log.(measuredLog); ok {
		f.Waits = log.Waits()
	}
	f.Leaderless += tick
	if status.Leader != 0 {
		f.Leaderless = 0
	}
	f.Calm += tick
	if f.Slow() {
		f.Calm = 0
	}
	select {
	case <-m.ready:
		f.Serves = !status.Learner
	default:
	}
	f.MissesVoter = slices.ContainsFunc(m.log.Progress(), func(p raftlog.Progress) bool { return !p.RecentActive && !p.Learner })
	f.Corrupt = m.store.Corruption() != nil
	f.Unwritable = status.NoSpace || sqldb.IsDiskFull(m.store.Stats().DB.Err)
	f.DiskFull = f.Unwritable || m.disk.fault() != nil

	voters := slices.DeleteFunc(m.store.Members(), func(other sqlstore.Member) bool {
		return other.IsLearner || other.ID == m.self.memberID
	})
	if len(voters) > 0 && f.Serves {
		m.measureRead()
	}
	m.measureOthers(voters, tick)
}

// measureRead makes a linearizable read in each election timeout. A member whose clients only watch would otherwise not
// notice that it gets no entries.
func (m *monitor) measureRead() {
	_, ended := m.read.take()
	if !m.facts.Refused {
		m.facts.AwaitsRead = true
	} else if ended {
		m.facts.AwaitsRead = m.now-m.read.began >= m.facts.Request
	}
	m.read.start(m.now, m.opts.ElectionTimeout, func() error { return m.log.ReadIndex(m.stop) })
}

// measureOthers asks the other voters, as long as this member is in doubt.
func (m *monitor) measureOthers(voters []sqlstore.Member, tick time.Duration) {
	f := &m.facts
	if s, ended := m.survey.take(); ended {
		f.Others = s.Others
		m.transferee = s.well
	}
	f.SmallPackets += tick
	if !f.Others.OnlySmallPackets() {
		f.SmallPackets = 0
	}
	if !f.InDoubt() || len(voters) == 0 {
		f.Others = health.Others{Asked: len(voters) == 0}
		return
	}
	m.survey.start(m.now, m.opts.ElectionTimeout/2, func() survey { return m.ask(voters) })
}

// survey is what the other voters have answered.
type survey struct {
	health.Others
	well uint64 // one of them that is, or 0
}

// askTimeout is how long a survey waits for answers. They may need new connections.
func (o *Options) askTimeout() time.Duration { return max(o.ElectionTimeout, time.Second) }

// ask asks members at all their peer URLs at once.
func (m *monitor) ask(voters []sqlstore.Member) survey {
	ctx, cancel := context.WithTimeout(m.stop, m.opts.askTimeout())
	defer cancel()
	s := survey{Others: health.Others{Voters: len(voters), Asked: true}}
	answered := map[uint64]bool{}
	roomy := map[uint64]bool{}
	reached := map[uint64]bool{}
	var mu sync.Mutex
	var all sync.WaitGroup
	for _, other := range voters {
		for _, url := range other.PeerURLs {
			all.Go(func() {
				report, answers := m.peers.Health(ctx, url, types.ID(m.self.clusterID).String())
				mu.Lock()
				defer mu.Unlock()
				if answers {
					answered[other.ID] = true
				}
				if report.Room {
					roomy[other.ID] = true
				}
				if report.Well && !s.Quick {
					s.Report = report
					s.well = other.ID
				}
			})
			all.Go(func() {
				if m.peers.Reaches(ctx, url) {
					mu.Lock()
					defer mu.Unlock()
					reached[other.ID] = true
				}
			})
		}
	}
	all.Wait()
	s.Answered = len(answered)
	s.Roomy = len(roomy)
	s.Reached = len(reached)
	return s
}

// leaveLeadership acts if this member leads and should not. The log itself hands over if a disk stalls.
func (m *monitor) leaveLeadership(v health.Verdict) {
	if log, ok := m.log.(measuredLog); ok && v.Resigns {
		log.Resign()
	}
	if err, _ := m.handover.take(); err != nil {
		m.opts.Logger.Warn("cannot transfer leadership to another member", zap.Error(err))
	}
	if !v.HandsOver || m.log.Leader() != m.self.memberID {
		return
	}
	to := m.transferee
	// Writes wait during an attempt, so one that fails is not repeated at once.
	m.handover.start(m.now, m.opts.requestTimeout(), func() error {
		ctx, cancel := context.WithTimeout(m.stop, m.opts.ElectionTimeout)
		defer cancel()
		return m.log.TransferLeadership(ctx, to)
	})
}

// report logs and exports a verdict that differs from the one before.
func (m *monitor) report(before, v health.Verdict) {
	if v.Cause == before.Cause && v.SendsAway() == before.SendsAway() {
		return
	}
	m.export(v.Cause)
	if v.Cause == health.Well {
		m.opts.Logger.Info("this member is healthy again")
		return
	}
	m.opts.Logger.Warn("this member is sick", zap.String("do", v.Cause.Advice()), zap.String("reason", v.Cause.Reason()),
		zap.Bool("sends-clients-away", v.SendsAway()))
}

func (m *monitor) export(cause health.Cause) {
	for _, c := range health.Causes {
		value := 0.0
		if c == cause {
			value = 1
		}
		m.metrics.Sick.WithLabelValues(string(c)).Set(value)
	}
}
