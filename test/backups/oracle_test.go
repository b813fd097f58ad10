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

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/schedule"
)

var (
	seeds     = flag.Int("seeds", defaultSeeds, "Number of scenarios to draw.")
	firstSeed = flag.Uint64("first", 1, "The first of -seeds, so that several processes can share them.")
	oneSeed   = flag.Uint64("seed", 0, "Draw only this scenario, with the server logs of its members.")
)

const (
	defaultSeeds     = 36
	stepsPerScenario = 13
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
	"overruled and stopped", "overruled and served", "followed advice to old directory", "followed advice to late copy",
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
		// The log keeps channels in a sync.Pool, and no bubble may use those of another. So one scenario runs at a
		// time, and two collections empty the pools before it.
		runtime.GC()
		runtime.GC()
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			root := tempDir(t)
			synctest.Test(t, func(t *testing.T) { newScenario(t, seed, root, func(what string) { counts[what]++ }).runSteps() })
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
		if counts[what] == 0 && counts["scenario"] >= defaultSeeds {
			t.Errorf("no seed got to %q", what)
		}
	}
}

// tempDir returns a temporary directory, in memory if possible: syncs would take most of the time.
func tempDir(t *testing.T) string {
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

// scenario is one backup location, and all clusters that have used it.
type scenario struct {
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

	processes  []*process
	leftBehind []*oldDirs
	clusters   []*cluster // those that have run
	// productions has the clusters that were production, in their order. seen is the last revision that clients have
	// seen.
	productions []*cluster
	seen        int64
	standby     *follower
	// skews has true if a clock has been ahead, and false if one has been behind.
	skews map[bool]bool
	// forked says that the log of a copy is beside production's, and overlapped that it ever was.
	forked, overlapped bool
	snapshots          []*archive.Manifest // of the last look
}

func newScenario(t *testing.T, seed uint64, root string, count func(string)) *scenario {
	sc := &scenario{
		t: t, ctx: context.WithoutCancel(t.Context()), random: rand.New(rand.NewPCG(seed, 0)), logger: zap.NewNop(),
		now: clockwork.NewRealClock(), count: count, root: root, skews: map[bool]bool{},
	}
	if *oneSeed != 0 {
		sc.logger = zaptest.NewLogger(t)
	}
	sc.location = sc.path("location")
	sc.plainFile = sc.path("file")
	sc.check(os.Mkdir(sc.location, 0o700))
	sc.check(os.WriteFile(sc.plainFile, nil, 0o600))
	sc.interval = pick(sc, time.Second, 2*time.Second)
	sc.retention = pick(sc, 2*time.Minute, 3*time.Minute)
	sc.size = pick(sc, 1, 3)
	sc.format = pick(sc, archive.FormatNative, archive.FormatNative, archive.FormatEtcd)
	var err error
	sc.place, err = archive.Location{Dir: sc.location}.Open(sc.ctx, sc.now)
	sc.check(err)
	sc.times, err = schedule.ParseTimes(pick(sc, "@every 60s", "@every 90s"))
	sc.check(err)
	sc.policy, err = archive.ParsePolicy(pick(sc, "1", "2"))
	sc.check(err)
	return sc
}

// runSteps bootstraps a cluster, and verifies the location after each step.
func (sc *scenario) runSteps() {
	defer sc.end()
	// A bubble begins in the year 2000. Files have the true times, and must not be in the future.
	sc.pass(time.Until(time.Date(2100, 1, 1, 12, 0, 0, 0, time.UTC)) + sc.upTo(time.Hour))
	empty := state{map[string]version{}, map[int64]int64{}}
	sc.productions = []*cluster{sc.newCluster("a bootstrap", empty, 1, sc.emptyMembers(sc.newMachines(new(network), sc.size))...)}
	sc.production().start()
	sc.production().storeBackups(0)
	sc.production().work(5 * time.Second)
	for range stepsPerScenario {
		s := sc.draw()
		sc.say("%s", s.name)
		sc.count("step: " + s.name)
		s.run(sc)
		sc.verify()
	}
	for _, r := range sc.leftBehind {
		sc.comeBack(r)
	}
	sc.count("scenario")
}

// end stops all goroutines, as a bubble demands.
func (sc *scenario) end() {
	sc.stopStandby()
	for _, p := range sc.processes {
		p.end()
	}
	sc.pass(time.Minute)
}

func (sc *scenario) production() *cluster { return sc.productions[len(sc.productions)-1] }

// pass lets time pass, and returns when all members have done what was due.
func (sc *scenario) pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// upTo draws a time in whole milliseconds, as entries have them.
func (sc *scenario) upTo(d time.Duration) time.Duration {
	return time.Duration(sc.random.Int64N(d.Milliseconds()+1)) * time.Millisecond
}

func (sc *scenario) oneIn(n int) bool { return sc.random.IntN(n) == 0 }

func pick[T any](sc *scenario, all ...T) T { return all[sc.random.IntN(len(all))] }

// path returns a new name in the directory of the scenario.
func (sc *scenario) path(kind string) string {
	sc.paths++
	return filepath.Join(sc.root, fmt.Sprint(kind, sc.paths))
}

func (sc *scenario) say(format string, args ...any) {
	sc.t.Helper()
	sc.t.Logf("%s %s", time.Now().UTC().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}

func (sc *scenario) check(err error) {
	sc.t.Helper()
	if err != nil {
		sc.t.Fatal(err)
	}
}
