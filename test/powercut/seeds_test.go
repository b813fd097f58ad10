// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package powercut

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/test/forgetfs"
	"keelson.io/keelson/test/harness"
	"keelson.io/keelson/test/testcases"
)

var (
	states       = flag.Int("states", 6, "number of states of each server; six have each period with a whole and a damaged WAL")
	seed         = flag.Uint64("seed", 1, "seed of the writes and the lost blocks")
	compactEvery = flag.Duration("compact-every", 10*time.Second, "time between two compactions")
	keep         = flag.String("keep", "", "directory that gets the files of failed states")
)

const longestPeriod = 30 * time.Second

func TestLostFlushes(t *testing.T) {
	t.Parallel()
	for kind := range programs {
		t.Run(kind.String(), func(t *testing.T) {
			t.Parallel()
			m := startMachine(t, kind, func(dir string) harness.Members {
				return harness.Members{harness.New(t, kind, harness.Options{DataDir: dir, Args: purging})}
			})
			m.tryStates(t, m.try)
		})
	}
}

// tryStates cuts the power many times, and counts the outcomes.
func (m *machine) tryStates(t *testing.T, try func(*testing.T, *rand.Rand, cut) (outcome string)) {
	counts := map[string]int{}
	random := rand.New(rand.NewPCG(*seed, 2+uint64(m.kind)))
	for i := range testcases.Count(*states) {
		c := cut{
			period: []time.Duration{time.Second, 5 * time.Second, longestPeriod}[i%3],
			share:  []float64{0.02, 0.1, 0.5, 0.9}[random.IntN(4)],
			wal:    []string{"whole", "damaged"}[i%2],
		}
		t.Run(fmt.Sprintf("%d-%s-%v-%s", i, c.period, c.share, c.wal), func(t *testing.T) {
			outcome := try(t, random, c)
			t.Log(outcome)
			counts[c.wal+" WAL: "+outcome]++
		})
	}
	for _, outcome := range slices.Sorted(maps.Keys(counts)) {
		t.Logf("total of %s, %s: %d", t.Name(), outcome, counts[outcome])
	}
}

// machine has the members of a cluster under load.
type machine struct {
	kind harness.Kind
	disk *forgetfs.Disk
	load
	record
}

func startMachine(t *testing.T, kind harness.Kind, newMembers func(dir string) harness.Members) *machine {
	dir := t.TempDir()
	m := &machine{kind: kind, disk: forgetfs.Mount(t, dir, forgetfs.Options{Pages: true, Remembers: longestPeriod})}
	members := newMembers(filepath.Join(dir, "data"))
	for _, s := range members {
		s.Run()
	}
	for _, s := range members {
		s.WaitReady()
	}
	m.load = load{client: members[0].Client(t), random: rand.New(rand.NewPCG(*seed, 1)), revisions: map[string]int64{}}
	for i := range oldObjects {
		check(t, m.putOld(t.Context(), i))
	}
	purgeWAL(t, members[0])
	for _, s := range members {
		s.Stop()
		s.WithArgs("--max-wals=5", "--snapshot-count=1000").Restart()
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { m.watch(m.client.Watch(ctx, "", clientv3.WithPrefix(), clientv3.WithRev(1))) })
	running.Go(func() {
		if err := m.run(ctx, *compactEvery); ctx.Err() == nil {
			t.Error(err)
		}
	})
	t.Cleanup(func() {
		cancel()
		running.Wait()
	})
	<-time.After(max(longestPeriod, *compactEvery))
	return m
}

// cut says which blocks are lost.
type cut struct {
	period time.Duration
	share  float64
	wal    string
}

func (c cut) shareOf(path string) float64 {
	if c.wal == "whole" && filepath.Base(filepath.Dir(path)) == "wal" {
		return 0
	}
	return c.share
}

// due has the revisions that a cluster should have after a power cut.
type due struct {
	// acknowledged is the last write before the cut. least is the last write that the cut can't have taken.
	acknowledged, least int64
}

func (d due) describe(revision int64) string {
	if revision >= d.acknowledged {
		return "loses nothing"
	}
	return "loses the last writes"
}

// image returns a directory with what a power cut has left.
func (m *machine) image(t *testing.T, random *rand.Rand, c cut) (dir string, d due) {
	dir = filepath.Join(t.TempDir(), "data")
	t.Cleanup(func() {
		if t.Failed() && *keep != "" {
			check(t, os.Rename(dir, filepath.Join(*keep, strings.ReplaceAll(t.Name(), "/", "-"))))
		}
	})
	d.acknowledged = m.acknowledged.Load()
	d.least = d.acknowledged
	if c.wal != "whole" {
		d.least = m.revisionAt(time.Now().Add(-c.period - 2*time.Second))
	}
	check(t, m.disk.Image(filepath.Dir(dir), random, c.period, c.shareOf))
	return dir, d
}

// try cuts the power, and does what an operator would.
func (m *machine) try(t *testing.T, random *rand.Rand, c cut) (outcome string) {
	dir, due := m.image(t, random, c)
	said, served := tryToStart(t, m.kind, dir)
	outcome = "does not serve"
	var wrong map[string]string
	if served != nil {
		wrong = m.differences(t, served.Header.Revision, served.Kvs)
		if served.Header.Revision < due.least {
			wrong["the revision"] = fmt.Sprintf("%d, want %d or later", served.Header.Revision, due.least)
		}
		if len(wrong) == 0 {
			return "starts right"
		}
		outcome = "starts wrong"
		if m.kind == harness.Keelson {
			t.Errorf("keelson serves wrong data: %v", wrong)
		}
	}
	before := listFiles(t, dir)
	defer func() {
		if listFiles(t, dir) != before {
			t.Error("the damaged files were changed")
		}
	}()
	if advised(said) == "" {
		var fault error
		if said, fault = keelsonctl(t, "doctor --data-dir "+dir); fault == nil && m.kind != harness.Keelson {
			return outcome + ", " + wantNamed(t, said, wrong)
		}
	}
	var r restored
	if command := advised(said); command != "" {
		r = m.restore(t, command, dir+".new")
	}
	if r.revision == 0 {
		t.Log(said[max(strings.Index(said, "store and WAL"), 0):])
		if m.kind == harness.Keelson {
			t.Error("keelson does not come back")
		}
		return outcome + ", refused"
	}
	if r.revision < due.least {
		t.Errorf("WRONG: the restore has revision %d, want %d or later\n%s", r.revision, due.least, said)
	}
	return outcome + ", " + r.how + ", " + due.describe(r.revision)
}

// wantNamed judges an etcd in whose files doctor has found no fault. The one thing that doctor may miss is a lost block
// inside a large value that it has declared unchecked.
func wantNamed(t *testing.T, said string, wrong map[string]string) (outcome string) {
	if len(wrong) == 0 {
		return "doctor finds no fault"
	}
	var unchecked []string
	if listing := advised(said); listing != "" {
		unchecked = parseReport(t, succeeds(t, listing+" -o json")).Unchecked
	}
	for key, difference := range wrong {
		isNamed := slices.Contains(unchecked, key) || strings.Contains(said, strconv.Quote(key))
		if difference != tornValue || !isNamed {
			t.Errorf("WRONG: etcd serves %s: %s, and doctor finds no fault:\n%s", key, difference, said)
		}
	}
	return "doctor finds no fault, but has not checked the wrong values"
}

// report is the part of a restore's JSON that says what it promises.
type report struct {
	Revision  int64    `json:"snapshot_revision"`
	Unchecked []string `json:"unchecked_values"`
}

func parseReport(t *testing.T, output string) (r report) {
	_, object, _ := strings.Cut("\n"+output, "\n{") // after the warnings
	check(t, json.NewDecoder(strings.NewReader("{"+object)).Decode(&r))
	return r
}

// restored has the revision 0 if the restore has refused.
type restored struct {
	revision int64
	how      string
}

// restore runs a command, and wants no value to be wrong unless the report names it.
func (m *machine) restore(t *testing.T, command, dir string) restored {
	how := "restored"
	out, err := keelsonctl(t, command+" -o json")
	if err != nil && strings.Contains(out, "add --allow-unchecked") {
		how = "restored only with --allow-unchecked"
		out, err = keelsonctl(t, command+" -o json --allow-unchecked")
	}
	if err != nil {
		t.Logf("%s\n%s", command, out)
		return restored{}
	}
	r := parseReport(t, out)
	s := startRestored(t, m.kind, dir)
	defer s.Kill()
	client := s.Client(t)
	all, err := client.Get(t.Context(), "", clientv3.WithPrefix())
	check(t, err)
	differences := m.differences(t, r.Revision, all.Kvs)
	if len(differences) > 0 {
		how += ", with wrong values that it names"
	}
	maps.DeleteFunc(differences, func(key, difference string) bool { return difference == tornValue && slices.Contains(r.Unchecked, key) })
	if len(differences) > 0 {
		t.Errorf("WRONG: %d differences at revision %d: %.2000s\n%s", len(differences), r.Revision, fmt.Sprint(differences), command)
	}
	if all.Header.Revision <= m.acknowledged.Load() {
		t.Errorf("the store continues at revision %d, which clients have seen", all.Header.Revision)
	}
	leases, err := client.Leases(t.Context())
	check(t, err)
	for _, kv := range all.Kvs {
		if kv.Lease != 0 && !slices.Contains(leases.Leases, clientv3.LeaseStatus{ID: clientv3.LeaseID(kv.Lease)}) {
			t.Errorf("WRONG: %s will never expire\n%s", kv.Key, command)
		}
	}
	return restored{r.Revision, how}
}

func listFiles(t *testing.T, dir string) string {
	out, err := exec.CommandContext(t.Context(), "find", dir, "-type", "f", "-printf", `%p %s %T@\n`).Output()
	check(t, err)
	return string(out)
}
