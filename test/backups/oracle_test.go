// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"

	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/archive/schedule"
)

var (
	seeds     = flag.Int("seeds", defaultSeeds, "Number of lives to draw.")
	firstSeed = flag.Uint64("first", 1, "The first of -seeds, so that several processes can share them.")
	oneSeed   = flag.Uint64("seed", 0, "Draw only this life, with the log of its members.")
)

const (
	defaultSeeds = 36
	stepsPerLife = 13
)

// events must each happen in the default seeds, beside all steps. An oracle that never gets there proves nothing.
var events = []string{
	"put", "delete", "grant", "attach", "revoke", "compact", "merged file", "expired moment", "pruned snapshot", "kept moment",
	"planned entry", "planned revision", "planned time", "planned latest", "refused for a clock", "refused for a fork",
	"built entry", "built revision", "built time", "built latest", "built snapshot", "replay from a saved snapshot",
	"left out writes", "left out a later cluster", "restore of a restore", "promoted",
	"wrong clock after a restore", "stale --above", "refused for a log without a snapshot",
	"restart after a kill", "restart without the location", "restart of three", "restart beside a clone",
	"idle restart after a copy has stored", "restart beside a directory that never served",
	"restart beside a node after a restore", "restart beside a node after a recovery",
	"restart beside a founder without a quorum", "one node served beside two", "founder that starts late",
	"lagging member waits for its peers",
	"one --above for three", "restored on every node", "handover", "killed leader", "leader cut off", "member catches up",
	"stopped old directory", "stopped older disk", "stopped second restore", "stopped late copy", "stopped dropped side",
	"stopped alone", "stopped as a quorum", "stopped by a peer", "stopped by a peer that is gone",
	"stopped after a restore", "stopped after a promotion", "stopped after a recovery", "stopped generations later",
	"stopped in spite of a clock", "stopped with writes that are in no backup", "advice with both sides",
	"return that nothing can stop", "returned and served", "served while production was down",
	"overruled and stopped", "overruled and served", "cure of old directory", "cure of late copy",
	"served beside an idle production", "both restart", "both outlast the retention", "chose the copy", "recovered", "recovered from three",
	"lost disk with same names", "lost disk with new names", "two restores at one moment",
	"refused beside a cluster that writes",
}

func TestOracle(t *testing.T) {
	wal.SegmentSizeBytes = 64 << 10 // each member reserves two segments
	defer debug.SetGCPercent(debug.SetGCPercent(400))
	first := *firstSeed
	last := *firstSeed + uint64(*seeds) - 1
	if *oneSeed != 0 {
		first, last = *oneSeed, *oneSeed
	}
	counts := map[string]int{}
	for seed := first; seed <= last; seed++ {
		// The log keeps channels in a sync.Pool, and no bubble may use those of another. So one life runs at a time,
		// and two collections empty the pools before it.
		runtime.GC()
		runtime.GC()
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			root := folder(t)
			synctest.Test(t, func(t *testing.T) { newLife(t, seed, root, func(what string) { counts[what]++ }).live() })
		})
	}
	var lines []string
	for _, what := range slices.Sorted(maps.Keys(counts)) {
		lines = append(lines, fmt.Sprintf("%7d %s", counts[what], what))
	}
	t.Logf("the seeds did:\n%s", strings.Join(lines, "\n"))
	wanted := slices.Clone(events)
	for _, s := range slices.Concat(steps, stepsOfThree) {
		wanted = append(wanted, "step: "+s.name)
	}
	for _, what := range wanted {
		if counts[what] == 0 && counts["life"] >= defaultSeeds {
			t.Errorf("no seed got to %q", what)
		}
	}
}

// folder returns a temporary folder, in memory if possible: syncs would take most of the time.
func folder(t *testing.T) string {
	dir, err := os.MkdirTemp("/dev/shm", "keelson-oracle-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// life is one backup location, and all clusters that have used it.
type life struct {
	t      *testing.T
	ctx    context.Context
	random *rand.Rand
	logger *zap.Logger
	now    clockwork.Clock // the true time
	count  func(what string)

	root, location, plainFile string
	paths, hosts, made        int
	place                     archive.Place

	size                int // of the first cluster, and of most that are restored
	interval, retention time.Duration
	times               schedule.Times
	policy              archive.Policy
	format              archive.Format

	processes []*process
	remnants  []*remnant
	clusters  []*cluster // those that have run
	// line has the clusters that were production, in their order. seen is the last revision that clients have seen.
	line    []*cluster
	seen    int64
	standby *follower
	// skews has true if a clock has been ahead, and false if one has been behind.
	skews map[bool]bool
	// forked says that the log of a copy is beside production's, and overlapped that it ever was.
	forked, overlapped bool
	snapshots          []*archive.Manifest // of the last look
}

func newLife(t *testing.T, seed uint64, root string, count func(string)) *life {
	l := &life{
		t: t, ctx: context.WithoutCancel(t.Context()), random: rand.New(rand.NewPCG(seed, 0)), logger: zap.NewNop(),
		now: clockwork.NewRealClock(), count: count, root: root, skews: map[bool]bool{},
	}
	if *oneSeed != 0 {
		l.logger = zaptest.NewLogger(t)
	}
	l.location = l.path("location")
	l.plainFile = l.path("file")
	l.check(os.Mkdir(l.location, 0o700))
	l.check(os.WriteFile(l.plainFile, nil, 0o600))
	l.interval = pick(l, time.Second, 2*time.Second)
	l.retention = pick(l, 2*time.Minute, 3*time.Minute)
	l.size = pick(l, 1, 3)
	l.format = pick(l, archive.FormatNative, archive.FormatNative, archive.FormatEtcd)
	var err error
	l.place, err = archive.Location{Dir: l.location}.Open(l.now)
	l.check(err)
	l.times, err = schedule.ParseTimes(pick(l, "@every 60s", "@every 90s"))
	l.check(err)
	l.policy, err = archive.ParsePolicy(pick(l, "1", "2"))
	l.check(err)
	return l
}

// live founds a cluster, and judges the location after each step.
func (l *life) live() {
	defer l.end()
	// A bubble begins in the year 2000. Files have the true times, and must not be in the future.
	l.pass(time.Until(time.Date(2100, 1, 1, 12, 0, 0, 0, time.UTC)) + l.upTo(time.Hour))
	empty := state{map[string]version{}, map[int64]int64{}}
	l.line = []*cluster{l.newCluster("a founding", empty, 1, l.emptyMembers(l.newMachines(new(network), l.size))...)}
	l.production().start()
	l.production().storeBackups(0)
	l.production().work(5 * time.Second)
	for range stepsPerLife {
		s := l.draw()
		l.say("%s", s.name)
		l.count("step: " + s.name)
		s.run(l)
		l.judge()
	}
	for _, r := range l.remnants {
		l.comeBack(r)
	}
	l.count("life")
}

// end stops all goroutines, as a bubble demands.
func (l *life) end() {
	l.stopStandby()
	for _, p := range l.processes {
		p.end()
	}
	l.pass(time.Minute)
}

func (l *life) production() *cluster { return l.line[len(l.line)-1] }

// pass lets time pass, and returns when all members have done what was due.
func (l *life) pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// upTo draws a time in whole milliseconds, as entries have them.
func (l *life) upTo(d time.Duration) time.Duration {
	return time.Duration(l.random.Int64N(d.Milliseconds()+1)) * time.Millisecond
}

func (l *life) oneIn(n int) bool { return l.random.IntN(n) == 0 }

func pick[T any](l *life, all ...T) T { return all[l.random.IntN(len(all))] }

// path returns a new name in the folder of the life.
func (l *life) path(kind string) string {
	l.paths++
	return filepath.Join(l.root, fmt.Sprint(kind, l.paths))
}

func (l *life) say(format string, args ...any) {
	l.t.Helper()
	l.t.Logf("%s %s", time.Now().UTC().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}

func (l *life) check(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}
