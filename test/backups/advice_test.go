// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"keelson.io/keelson/server/start"
)

// side is a cluster as a message shows it. written is zero if the message has no time.
type side struct {
	id, hosts string
	revision  int64
	written   time.Time
}

var sidePattern = regexp.MustCompile(`the cluster (\w+) \(members: (m\d+(?:, m\d+)*)\) with writes up to rev:(\d+)(?: \((\d[^)]+)\))?`)

func (sc *scenario) parseSides(text string) (sides []side) {
	for _, found := range sidePattern.FindAllStringSubmatch(text, -1) {
		s := side{id: found[1], hosts: found[2]}
		var err error
		s.revision, err = strconv.ParseInt(found[3], 10, 64)
		sc.check(err)
		if found[4] != "" {
			s.written, err = time.Parse(time.RFC3339, found[4])
			sc.check(err)
		}
		sides = append(sides, s)
	}
	return sides
}

// hosts returns the names of the members, as a message lists them.
func (c *cluster) hosts() string {
	var names []string
	for _, m := range c.members {
		names = append(names, m.host)
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

// recordOf returns the last request that a member has. The member is down, or waits.
func (c *cluster) recordOf(m *member) *record {
	if c.ledger == nil {
		return &record{state: c.first, revision: c.begins}
	}
	return c.at(m.index)
}

// verifyAdvice is rule 5, for a member of a cluster that waits for a person. The view is older than its start.
func (v *view) verifyAdvice(c *cluster, m *member) {
	why := m.process.reason()
	fault := v.faultOfSides(c, m, why)
	if fault == "" {
		fault = faultOfCommands(m, why)
	}
	if fault != "" {
		c.t.Fatalf("rule 5: the advice to %s of %s %s: %+v\n%s", m.host, c.name, fault, why, v)
	}
	c.count("advice with both sides")
}

// faultOfCommands says what is wrong with the commands in a reason, or returns "".
func faultOfCommands(m *member, why start.Reason) string {
	recovery := fmt.Sprintf("keelsonctl recover %s --data-dir %s --lose-stored-writes", m.link, m.dir.Data)
	switch {
	case !strings.Contains(why.Advice, recovery):
		return "lacks the command that keeps its data"
	case strings.Contains(why.Advice, "--overrule-successor"):
		return "names a flag that can't raise the revision"
	}
	return ""
}

// faultOfSides says what is wrong with the two sides in a reason, or returns "".
func (v *view) faultOfSides(c *cluster, m *member, why start.Reason) string {
	sides := v.parseSides(why.Why)
	if len(sides) == 3 { // a peer has more than the backups of its cluster
		stored, peer := sides[1], sides[2]
		isReal := slices.ContainsFunc(v.clusters, func(c *cluster) bool { return c.hasBeen(peer) })
		if !isReal || peer.id != stored.id || peer.revision <= stored.revision {
			return "shows a third side"
		}
		sides = sides[:2]
	}
	if len(sides) != 2 {
		return "does not show two sides"
	}
	own, other := sides[0], sides[1]
	has := c.recordOf(m)
	// A request that changes no key may count as a write, or not.
	wrongTime := own.written.Before(has.written) || own.written.After(has.requested)
	switch {
	case own.hosts != c.hosts():
		return "shows other members than " + c.hosts()
	case own.revision < has.revision, own.revision > has.revision+v.admittedExcess(why):
		return fmt.Sprint("shows another revision than its own, ", has.revision)
	case !has.written.IsZero() && wrongTime:
		return fmt.Sprint("shows another time than that of its last write, ", has.written)
	}
	i := slices.IndexFunc(v.clusters, func(c *cluster) bool { return c.hasBeen(other) })
	if i < 0 {
		return "shows a side that no cluster has been"
	}
	otherCluster := v.clusters[i]
	fromBackups := strings.Contains(why.Why, "has the backups of")
	if stored := otherCluster.at(v.stored(otherCluster)).revision; fromBackups && other.revision < stored {
		return fmt.Sprintf("hides stored writes of %s, up to revision %d", otherCluster.name, stored)
	}
	if strings.Contains(why.Advice, "--at latest") && !strings.Contains(why.Advice, "--timeline "+otherCluster.timeline.String()) {
		return "has a restore that does not name the timeline of " + otherCluster.name
	}
	if hasWritten := other.revision > otherCluster.begins; hasWritten && other.written.IsZero() {
		return "shows no time for " + otherCluster.name
	}
	return ""
}

var excessPattern = regexp.MustCompile(`revision of this member may be up to (\d+) lower`)

// admittedExcess returns by how much a reason says that it may overstate the member's revision.
func (sc *scenario) admittedExcess(why start.Reason) int64 {
	found := excessPattern.FindStringSubmatch(why.Why)
	if found == nil {
		return 0
	}
	excess, err := strconv.ParseInt(found[1], 10, 64)
	sc.check(err)
	return excess
}

// hasBeen says whether a side shows the cluster as it was at some time.
func (c *cluster) hasBeen(s side) bool {
	return s.id == c.id.String() && s.hosts == c.hosts() && c.hasHad(s.revision)
}
