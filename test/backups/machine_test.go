// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing/synctest"
	"time"

	"github.com/jonboulle/clockwork"
	"go.uber.org/zap"

	"keelson.io/keelson/cmd/datadir"
	"keelson.io/keelson/cmd/keelson/bootstrap"
	"keelson.io/keelson/internal/start"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/archive"
)

// machine has a name, a peer URL and a clock. Those of one network are in each other's --initial-cluster.
type machine struct {
	host, url string
	network   int
	clock     *wallClock
	// link leads to the backup location, or during an outage to a plain file.
	link    string
	running atomic.Pointer[process]
}

// newMachine returns a machine in the network of another one, or for nil in one of its own.
func (l *life) newMachine(near *machine) *machine {
	n := len(l.machines)
	m := &machine{
		host: fmt.Sprint("m", n), url: fmt.Sprint("http://127.0.0.1:", 1+n), network: n, link: l.path("link"),
		clock: &wallClock{Clock: clockwork.NewRealClock()},
	}
	if near != nil {
		m.network = near.network
	}
	l.machines = append(l.machines, m)
	l.setLink(m, true)
	return m
}

// nextMachine returns a machine for a cluster that is to replace production.
func (l *life) nextMachine() *machine { return l.newMachine(pick(l, l.production().machine, nil)) }

func (m *machine) sees(other *machine) bool {
	return m.host != other.host && m.network == other.network
}

// setLink begins or ends an outage of the location.
func (l *life) setLink(m *machine, up bool) {
	synctest.Wait()
	target := l.location
	if !up {
		target = l.plainFile
	}
	l.check(os.Symlink(target, m.link+".new"))
	l.check(os.Rename(m.link+".new", m.link))
}

// flags returns those of a cluster of this machine and some others.
func (m *machine) flags(others []*machine) bootstrap.InitialCluster {
	members := []string{m.host + "=" + m.url}
	for _, other := range others {
		members = append(members, other.host+"="+other.url)
	}
	return bootstrap.InitialCluster{Name: m.host, Members: strings.Join(members, ","), AdvertisePeerURLs: []string{m.url}}
}

// neighbours hand a question to the process at its URL. No socket is opened.
type neighbours []*machine

func (n neighbours) RoundTrip(r *http.Request) (*http.Response, error) {
	for _, m := range n {
		if p := m.running.Load(); p != nil && m.url+start.Path == r.URL.String() {
			w := httptest.NewRecorder()
			p.ServeHTTP(w, r)
			return w.Result(), nil
		}
	}
	return nil, errors.New("connection refused")
}

// process is one start of a member, up to the point where its log would be opened.
type process struct {
	*start.Member
	life    *life
	machine *machine
	cancel  context.CancelFunc
	// waited says that it has told a reason to wait.
	waited atomic.Bool

	ended chan struct{} // the fields below are set then
	id    start.Identity
	store *sqlstore.Store
	err   error
}

// boot begins a start as cmd/keelson does. A member without data is the only founder.
func (l *life) boot(m *machine, dir datadir.Dir, overruled ...string) *process {
	var others neighbours
	_, noLog := os.Stat(dir.WAL)
	for _, other := range l.machines {
		if noLog == nil && m.sees(other) {
			others = append(others, other)
		}
	}
	ctx, cancel := context.WithCancel(l.ctx)
	p := &process{life: l, machine: m, cancel: cancel, ended: make(chan struct{})}
	p.Member = start.New(start.Options{
		Settings: start.Settings{
			Dir: dir, Cluster: m.flags(others), Backups: &archive.Location{Dir: m.link}, LogInterval: l.interval,
			OnEmpty: start.OnEmptyAuto, Overruled: overruled,
		},
		Clock: m.clock, Logger: l.logger.Named(m.host), AskTimeout: time.Second,
		Discover:  func(context.Context) (bootstrap.InitialCluster, error) { return m.flags(others), nil },
		Secure:    func() error { return nil },
		Transport: func() (http.RoundTripper, error) { return others, nil },
		Waits:     func() { p.waited.Store(true) },
	})
	l.processes = append(l.processes, p)
	m.running.Store(p)
	go func() {
		defer close(p.ended)
		p.err = p.run(ctx)
	}()
	return p
}

func (p *process) run(ctx context.Context) (err error) {
	if p.id, err = p.Identify(ctx); err != nil {
		return err
	}
	now := p.life.now
	if err := errors.Join(os.MkdirAll(p.Dir.Data, 0o700), p.Dir.Prepare(ctx, now, zap.NewNop())); err != nil {
		return err
	}
	options := sqlstore.Options{DB: p.Dir.StoreOptions(now, zap.NewNop()), MinLeaseTTL: minTTL, CacheBytes: 1 << 20}
	if p.store, err = sqlstore.Open(p.life.ctx, options); err != nil {
		return err
	}
	return p.Admit(ctx, p.id, p.store)
}

// starts says whether the process may open its log. One that waits has had the time for two looks at the location.
func (p *process) starts() bool {
	for range 20 {
		p.life.pass(40 * time.Millisecond)
		select {
		case <-p.ended:
			return p.err == nil
		default:
		}
	}
	return false
}

// reason returns why the process has not started.
func (p *process) reason() start.Reason {
	if r := p.Process().Reason; r != nil {
		return *r
	}
	select {
	case <-p.ended:
		return start.Reason{Why: fmt.Sprint(p.err)}
	default:
		return start.Reason{}
	}
}

// end stops the process, and closes its store.
func (p *process) end() {
	p.machine.running.Store(nil)
	p.cancel()
	<-p.ended
	if store := p.store; store != nil {
		p.store = nil
		p.life.check(store.Close(p.life.ctx))
	}
}
