// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing/synctest"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/cmd/datadir"
	"keelson.io/keelson/cmd/keelson/bootstrap"
	"keelson.io/keelson/raftlog/disk"
)

// wallClock is a member's clock, which may be wrong. Its timers are right, as those of a machine are.
type wallClock struct {
	clockwork.Clock
	offset atomic.Int64
}

func (c *wallClock) Now() time.Time                  { return time.Now().Add(time.Duration(c.offset.Load())) }
func (c *wallClock) Since(t time.Time) time.Duration { return c.Now().Sub(t) }
func (c *wallClock) Until(t time.Time) time.Duration { return t.Sub(c.Now()) }

// machine has a name, a peer URL and a clock. Those of one network are in each other's --initial-cluster.
type machine struct {
	host, url string
	network   *network
	clock     *wallClock
	// link leads to the backup location, or during an outage to a plain file.
	link string
	// cut says that it reaches no other machine.
	cut atomic.Bool
}

// newMachines adds machines to a network.
func (l *life) newMachines(n *network, count int) (added []*machine) {
	for range count {
		l.hosts++
		added = append(added, l.plug(n, fmt.Sprint("m", l.hosts), fmt.Sprint("http://127.0.0.1:", l.hosts)))
	}
	n.machines = append(n.machines, added...)
	return added
}

// plug returns a machine that reaches the location, and whose clock is right.
func (l *life) plug(n *network, host, url string) *machine {
	m := &machine{host: host, url: url, network: n, link: l.path("link"), clock: &wallClock{Clock: l.now}}
	l.setLink(m, true)
	return m
}

// nextNetwork draws the network of a cluster that is to replace production.
func (l *life) nextNetwork() *network { return pick(l, l.production().network(), new(network)) }

// nextMachines draws the machines of such a cluster.
func (l *life) nextMachines() []*machine {
	return l.newMachines(l.nextNetwork(), pick(l, 1, l.size, l.size))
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

// flags returns those of a cluster of some machines. This one is always among them.
func (m *machine) flags(all []*machine) bootstrap.InitialCluster {
	members := []string{m.host + "=" + m.url}
	for _, other := range all {
		if other.host != m.host {
			members = append(members, other.host+"="+other.url)
		}
	}
	return bootstrap.InitialCluster{Name: m.host, Members: strings.Join(members, ","), AdvertisePeerURLs: []string{m.url}}
}

// founding returns a new cluster of some machines, for one of them.
func (l *life) founding(m *machine, all []*machine) datadir.Founding {
	id, err := m.flags(all).Identity(l.ctx)
	l.check(err)
	return datadir.Founding{Identity: disk.Identity{ClusterID: id.ClusterID, MemberID: id.MemberID}, Founders: id.Peers}
}
