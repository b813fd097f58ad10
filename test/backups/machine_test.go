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

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/server/bootstrap"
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
func (sc *scenario) newMachines(n *network, count int) (added []*machine) {
	for range count {
		sc.hosts++
		added = append(added, sc.newMachine(n, fmt.Sprint("m", sc.hosts), fmt.Sprint("http://127.0.0.1:", sc.hosts)))
	}
	n.machines = append(n.machines, added...)
	return added
}

// newMachine returns a machine that reaches the location, and whose clock is right.
func (sc *scenario) newMachine(n *network, host, url string) *machine {
	m := &machine{host: host, url: url, network: n, link: sc.path("link"), clock: &wallClock{Clock: sc.now}}
	sc.setLink(m, true)
	return m
}

// nextNetwork draws the network of a cluster that is to replace production.
func (sc *scenario) nextNetwork() *network { return pick(sc, sc.production().network(), new(network)) }

// nextMachines draws the machines of such a cluster.
func (sc *scenario) nextMachines() []*machine {
	return sc.newMachines(sc.nextNetwork(), pick(sc, 1, sc.size, sc.size))
}

// setLink begins or ends an outage of the location.
func (sc *scenario) setLink(m *machine, up bool) {
	synctest.Wait()
	target := sc.location
	if !up {
		target = sc.plainFile
	}
	sc.check(os.Symlink(target, m.link+".new"))
	sc.check(os.Rename(m.link+".new", m.link))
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

// initialCluster returns a new cluster of some machines, for one of them.
func (sc *scenario) initialCluster(m *machine, all []*machine) datadir.Founding {
	id, err := m.flags(all).Identity(sc.ctx)
	sc.check(err)
	return datadir.Founding{Identity: disk.Identity{ClusterID: id.ClusterID, MemberID: id.MemberID}, Founders: id.Peers}
}
