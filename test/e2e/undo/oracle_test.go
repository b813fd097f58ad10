// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"keelson.io/keelson/test/harness"
	"keelson.io/keelson/undo/nature"
)

var (
	seeds      = flag.Int("seeds", defaultSeeds, "Number of incidents to draw.")
	firstSeed  = flag.Uint64("first", 1, "The first of -seeds, so that several processes can share them.")
	noisySeeds = flag.Int("noisy", defaultNoisySeeds, "Number of further incidents, after which noisy resources overflow the history.")
	ownerSeeds = flag.Int("owners", 0, "Number of further incidents, which the owner of the namespace undoes.")
	oneSeed    = flag.Uint64("seed", 0, "Draw only this incident, and print the reports.")
)

const (
	defaultSeeds = 40
	// roundSize is how many seeds run side by side, one for each of the incidents.
	roundSize = 8
	// seedStream is chosen so that the default seeds get to all events.
	seedStream = 50
	// personStream is the same for the operator's keys and the repairs.
	personStream = 51
	// toolStream says whether Terraform takes the place of a seed's tool.
	toolStream = 53
	// grace is how long a violation has to last. Caches of kube-apiserver show a write a moment late.
	grace = 5 * time.Second
)

// events must each happen in the default seeds. An oracle that never gets there proves nothing.
var events = []string{
	"bundle: partition", "world: an ended Job is removed", "incident: a port is removed",
	"back: " + namespaces, "back: " + crds, "back: " + clusterRoles, "back: " + services, "back: " + statefulSets,
	"back: " + jobs, "back: " + pods, "back: limitranges", "back: widgets.example.com",
	"back: mutatingwebhookconfigurations.admissionregistration.k8s.io",
	"back with its container: " + allocations, "back with its container: " + secrets, "back with its container: widgets.example.com",
	"reverted: " + crds, "reverted: " + services, "reverted: " + deployments, "reverted: " + clusterRoles,
	"reverted: widgets.example.com", "pruned: " + deployments, "pruned: widgets.example.com",
	"undo: a claim has its disk again", "undo: points to a wider command", "advice: keelsonctl undelete", "advice: keelsonctl revert", "advice: kubectl patch",
	"undo: revert brings a younger record back", "world: " + renewal.name, "incident: the operator goes first", "incident: the finalizer runs",
	"undo: a Secret is back from the history", "undo: a Secret is back from the backups", "bundle: an earlier namespace",
	"stop: a finalizer waits", "stop: a Secret is lost", "stop: an obstacle", "way out: a Secret is lost", "way out: a repair",
	"stop: access needs consent", "undo: a new Pod finds a restored object", "undo: a new Pod finds a reverted object",
	"back: " + customSecrets, "reverted: " + customSecrets, "back: " + customLeases, "back: " + helmReleases, "pruned: " + helmReleases,
	"bundle: " + terraform, "verdict: it has another disk", "verdict: it was replaced", "verdict: it was edited",
}

// allEvents adds each activity, incident, way out and command.
func allEvents() []string {
	all := slices.Clone(events)
	for _, m := range activities {
		all = append(all, "world: "+m.name)
	}
	for _, i := range slices.Concat(incidents, hardIncidents, applicationIncidents) {
		all = append(all, "incident: "+i.name)
		for _, v := range i.narrow {
			all = append(all, "command: "+string(v))
		}
	}
	for _, i := range hardIncidents {
		all = append(all, "way out: "+i.name)
	}
	for _, r := range repairs {
		all = append(all, "repair: "+r.name)
	}
	for _, v := range wideVerbs {
		all = append(all, "command: "+string(v))
	}
	return all
}

func TestUndo(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(800)) // for the dumps
	p := startPlane(t)
	t.Run("table", func(t *testing.T) {
		if !slices.Contains(p.builtin, gvr(crds)) {
			t.Fatalf("discovery lacks the definitions: %v", p.builtin)
		}
		for _, r := range p.builtin {
			if nature.OfResource(r.Group, r.Resource) == nature.Custom {
				t.Errorf("kube-apiserver serves %s, and the table of undo/nature lacks it", r.GroupResource())
			}
		}
	})
	t.Run("seeds", func(t *testing.T) {
		p.age(t)
		first := *firstSeed
		last := *firstSeed + uint64(*seeds) - 1
		if *oneSeed != 0 {
			first, last = *oneSeed, *oneSeed
		}
		if *ownerSeeds > 0 || last > lastNoisySeed {
			p.serveHistory(t)
		}
		tally := &tally{counts: map[string]int{}}
		var previous *round
		runSeeds := func(first, last uint64) {
			for from := first; from <= last; {
				to := min(last, (from-1)/roundSize*roundSize+roundSize)
				t.Run(fmt.Sprintf("%d-%d", from, to), func(t *testing.T) {
					r := newRound(t, p, tally, from, to)
					r.cleanUp(previous)
					previous = r
					r.run()
				})
				from = to + 1
			}
		}
		runSeeds(first, last)
		var wanted []string
		if first == 1 && last >= defaultSeeds && !*onEtcd {
			wanted = allEvents()
		}
		if *oneSeed == 0 && !*onEtcd {
			runSeeds(lastQuietSeed+1, lastQuietSeed+uint64(*noisySeeds))
			wanted = append(wanted, noiseEvents(*noisySeeds/roundSize)...)
			runSeeds(lastNoisySeed+1, lastNoisySeed+uint64(*ownerSeeds))
			if *ownerSeeds > 0 {
				wanted = append(wanted, ownerIsExact)
			}
		}
		t.Logf("the seeds did:\n%s", tally)
		for _, what := range wanted {
			if tally.counts[what] == 0 {
				t.Errorf("no seed got to %q", what)
			}
		}
	})
}

// tally counts events.
type tally struct {
	mu     sync.Mutex
	counts map[string]int
}

func (t *tally) count(what string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.counts[what]++
}

func (t *tally) String() string {
	var lines []string
	for _, what := range slices.Sorted(maps.Keys(t.counts)) {
		lines = append(lines, fmt.Sprintf("%7d %s", t.counts[what], what))
	}
	return strings.Join(lines, "\n")
}

// round is some seeds that have their incidents at the same time. They share the wide command, which sees them all.
type round struct {
	*tally
	t     *testing.T
	plane *plane
	seeds []*seed

	wide verb
	retention
	noise        *noise // nil: the history has room
	hasCompacted bool
	// hitsApplications says that the round has the applicationIncidents.
	hitsApplications bool

	pointInTime int64
	// before is the dump at the point in time, and beforeIncident the last one before the incidents.
	before, beforeIncident dump
}

// retention says where the old Secrets are when a round is undone.
type retention struct {
	secretsIn string
	// dropsSecrets sets secrets=0. Only then do the commands get the backups, unless lacksBackups is set.
	compacts, dropsSecrets, lacksBackups bool
}

var retentions = []retention{
	{secretsIn: "history", compacts: true},
	{secretsIn: "store"},
	{secretsIn: "nowhere", compacts: true, dropsSecrets: true, lacksBackups: true},
	{secretsIn: "backups", compacts: true, dropsSecrets: true},
	{secretsIn: "backups", compacts: true, dropsSecrets: true},
	{secretsIn: "history", compacts: true},
	{secretsIn: "store", dropsSecrets: true},
}

// newRound takes all from the numbers of the seeds, so that a seed does the same when it runs alone.
func newRound(t *testing.T, p *plane, tally *tally, from, to uint64) *round {
	t.Helper()
	n := (from - 1) / roundSize
	r := &round{tally: tally, t: t, plane: p, wide: wideVerbs[n%3], retention: retentions[n%uint64(len(retentions))]}
	if *onEtcd {
		r.retention = retentions[n/3%2]
	}
	switch {
	case from > lastNoisySeed:
		r.retention = retentions[n%2] // backups stay with the administrator
	case from > lastQuietSeed:
		r.noise = &noises[(n-lastQuietSeed/roundSize)%uint64(len(noises))]
		r.retention = retentions[0]
	}
	if r.losesWholeHistory() {
		r.wide = undeleteSince
	}
	// The incidents are shuffled, and each seed gets another one, so that few seeds cover them all. Only each fourth
	// round has obstacles: in the others, nothing excuses an exit code.
	shuffled := slices.Clone(incidents)
	random := newRandom(n, 0)
	random.Shuffle(len(shuffled), func(i, j int) { shuffled[i], shuffled[j] = shuffled[j], shuffled[i] })
	if n%4 == 1 {
		copy(shuffled, hardIncidents)
	}
	if from > lastNoisySeed {
		shuffled = ownerIncidents(n)
	}
	r.hitsApplications = (from <= lastQuietSeed && n >= 4 && n%2 == 0) || (from > lastNoisySeed && n%3 == 2)
	if r.hitsApplications {
		shuffled = applicationIncidents
	}
	for number := from; number <= to; number++ {
		r.seeds = append(r.seeds, newSeed(r, number, shuffled[(number-1)%roundSize]))
	}
	return r
}

// seed is one bundle with its incident.
type seed struct {
	*round
	number uint64
	random *rand.Rand
	// name is that of the namespace, and is part of the names of all objects outside of it.
	name    string
	widgets string // its own resource

	tool                               string
	policy, secondPolicy, pvcRetention string
	limited, canary, olderWidget       bool
	incident                           incident
	early, late                        []activity
	narrow                             verb
	operatorGoesFirst, hasPredecessor  bool
	repair                             *repair // nil: none
	owner                              *owner  // nil: the administrator undoes the incident
	guestRole                          string  // the ClusterRole of a guest in the owner's namespace

	bundle    []key // in the order of the installation
	manifests map[key]object
	roles     map[key]role
	files     map[key]string // by volume
	scaled    bool
	// obstacle is the one object that an undo may fail to put back. held says that it is being deleted for ever.
	obstacle key
	held     bool
	// waits says that its Release is being deleted, and has no operator.
	waits bool
	// keys counts the operator's renewals.
	keys int
	// replaced are the objects that a repair has made anew.
	replaced []key
	// spoiled are those whose old content no undo brings back unasked.
	spoiled []key
}

func newSeed(r *round, number uint64, what incident) *seed {
	s := &seed{
		round: r, number: number, random: newRandom(number, seedStream), name: fmt.Sprint("s", number), incident: what,
		manifests: map[key]object{}, roles: map[key]role{}, files: map[key]string{},
	}
	s.widgets = "widgets." + s.name + ".example.com"
	s.tool = pick(s, applier, creator, helm)
	if newRandom(number, toolStream).IntN(4) == 0 {
		s.tool = terraform
	}
	s.policy = pick(s, "Retain", "Retain", "Delete")
	s.pvcRetention = pick(s, "Retain", "Delete")
	s.limited = s.oneIn(2)
	s.canary = s.oneIn(3)
	if s.incident.prepare != nil {
		s.incident.prepare(s)
	}
	if len(s.incident.narrow) > 0 && (r.hitsApplications || !s.oneIn(3)) {
		s.narrow = pick(s, s.incident.narrow...)
	}
	if r.lacksBackups && slices.Contains(s.incident.narrow, pruneNamespace) { // which can do most harm then
		s.narrow = pruneNamespace
	}
	if r.losesWholeHistory() && strings.Contains(string(s.narrow), "--to") {
		s.narrow = none
	}
	for _, m := range activities {
		canFollowIncident := m.outside || s.incident.keepsBundle
		switch {
		case s.oneIn(3):
		case canFollowIncident && s.oneIn(2):
			s.late = append(s.late, m)
		default:
			s.early = append(s.early, m)
		}
	}
	s.drawRenewalAndRepair(newRandom(number, personStream))
	if number > lastNoisySeed {
		s.drawOwner(newRandom(number, ownerStream))
	}
	return s
}

// drawRenewalAndRepair draws what the operator and a hasty person do, and whether the names were used before.
func (s *seed) drawRenewalAndRepair(random *rand.Rand) {
	s.operatorGoesFirst = random.IntN(2) == 0
	switch when := random.IntN(3); {
	case when == 1 && s.incident.keepsBundle:
		s.late = append(s.late, renewal)
	case when > 0:
		s.early = append(s.early, renewal)
	}
	// A revert of one manager keeps the repair, and is checked without one.
	if k := random.IntN(len(repairs) + 1); k < len(repairs) && s.narrow != revertBy {
		s.repair = &repairs[k]
	}
	// Without a point in time, a needed object comes back with the edit that preceded its deletion.
	if s.hitsApplications && s.repair == &repairs[2] {
		s.repair = &repairs[1]
	}
	s.hasPredecessor = random.IntN(3) > 0
}

func newRandom(number, stream uint64) *rand.Rand { return rand.New(rand.NewPCG(number, stream)) }

func (s *seed) oneIn(n int) bool { return s.random.IntN(n) == 0 }

func pick[T any](s *seed, items ...T) T { return items[s.random.IntN(len(items))] }

func (s *seed) String() string {
	names := func(activities []activity) (all []string) {
		for _, m := range activities {
			all = append(all, m.name)
		}
		return all
	}
	late := names(s.late)
	if s.repair != nil {
		late = append(late, s.repair.name)
	}
	wide := s.wide
	who := "the administrator"
	if s.owner != nil {
		wide = s.owner.wide
		who = fmt.Sprintf("the owner (custom resources: %t, Secrets: %t)", s.owner.hasCustomResources, s.owner.hasOldSecrets)
	}
	return fmt.Sprintf("-seed %d: deployed by %s; %q, then %q, then %q; undone by %s with %q", s.number, s.tool,
		names(s.early), s.incident.name, late, who, slices.DeleteFunc([]verb{s.narrow, wide}, func(v verb) bool { return v == none }))
}

func (s *seed) perform(activities []activity) {
	for _, m := range activities {
		m.do(s)
		s.count("world: " + m.name)
	}
}

// together runs a function for all items at the same time. It ends the round if one of them does not return.
func together[T any](t *testing.T, items []T, do func(T)) {
	t.Helper()
	var group sync.WaitGroup
	var returned atomic.Int64
	for _, item := range items {
		group.Go(func() {
			do(item)
			returned.Add(1)
		})
	}
	group.Wait()
	if int(returned.Load()) < len(items) {
		t.FailNow()
	}
}

func (r *round) run() {
	for _, s := range r.seeds {
		r.t.Log(s)
	}
	switch {
	case r.noise != nil:
		r.plane.setRetention(r.t, smallHistory)
	case r.dropsSecrets:
		r.plane.setRetention(r.t, harness.KeepNoSecrets)
	default:
		r.plane.setRetention(r.t, "")
	}
	together(r.t, r.seeds, (*seed).install)
	r.before = r.dump()
	r.pointInTime = r.plane.revision(r.t)
	together(r.t, r.seeds, func(s *seed) { s.perform(s.early) })
	r.beforeIncident = r.dump()
	together(r.t, r.seeds, func(s *seed) {
		s.incident.do(s)
		s.count("incident: " + s.incident.name)
		s.perform(s.late)
	})
	broken := r.removeFinalizers(r.dump())
	together(r.t, r.seeds, func(s *seed) {
		if s.repair != nil {
			s.repair.do(s, broken)
			s.count("repair: " + s.repair.name)
		}
	})
	if r.noise != nil {
		r.makeNoise()
	}
	now := r.dump()
	r.hasCompacted = r.compacts
	if r.compacts {
		r.plane.compact(r.t)
	}
	if r.seeds[0].owner != nil {
		r.undoAsOwners(now)
		return
	}
	var narrow []*command
	for _, s := range r.seeds {
		if s.narrow != none {
			narrow = append(narrow, &command{verb: s.narrow, seeds: []*seed{s}, named: s.toName(now)})
		}
	}
	if len(narrow) > 0 {
		now = r.undo(now, narrow...)
	}
	r.undo(now, &command{verb: r.wide, seeds: r.seeds})
}

// undo runs commands twice, and checks both runs. One that stops is checked, too, and then made to go on. It returns
// the last dump.
func (r *round) undo(pre dump, commands ...*command) dump {
	together(r.t, commands, func(c *command) {
		if r.hitsApplications {
			c.foresee(r)
		}
		c.run(r, "15s")
		r.count("command: " + string(c.verb))
	})
	r.checkAgreement(commands)
	if r.noise != nil {
		r.cureGaps(pre, commands)
	}
	r.cureLacks(pre, commands)
	r.giveConsent(pre, commands)
	stopped := slices.DeleteFunc(slices.Clone(commands), func(c *command) bool { return !c.hasStopped() && !c.wroteNothing() })
	if len(stopped) > 0 {
		r.try(pre, stopped, (*comparison).checkStop)
		together(r.t, stopped, func(c *command) {
			c.addPartial(r)
			c.run(r, "15s")
		})
	}
	pre = r.try(pre, commands, (*comparison).checkFirstRun)
	together(r.t, commands, func(c *command) { c.run(r, "1s") })
	return r.try(pre, commands, (*comparison).checkSecondRun)
}

// try checks new dumps until there is no violation, or until the violations have lasted.
func (r *round) try(pre dump, commands []*command, check func(*comparison)) dump {
	var t *comparison
	for since := (time.Time{}); ; time.Sleep(pollEvery) {
		last := !since.IsZero() && time.Since(since) > grace
		t = &comparison{round: r, commands: commands, pre: pre, post: r.dump()}
		check(t)
		if len(t.violations) == 0 || last {
			break
		}
		if since.IsZero() {
			since = time.Now()
		}
	}
	for _, what := range t.events {
		r.count(what)
	}
	for _, violation := range t.violations {
		r.t.Error(violation)
	}
	if len(t.violations) > 0 || *oneSeed != 0 {
		for _, c := range commands {
			r.t.Log(c)
		}
	}
	return t.post
}

// cleanUp deletes the objects of an earlier round. The first dump waits until they are gone. Only the CRDs are awaited
// here, because the round may begin by killing the member, which can stall the deletion of a CRD until crdResync.
func (r *round) cleanUp(earlier *round) {
	if earlier == nil {
		return
	}
	r.plane.operator.first.Store(r.seeds[0].number)
	admin := &writer{t: r.t, plane: r.plane}
	left := r.list(r.plane.checkedResources()...)
	together(r.t, earlier.seeds, func(s *seed) {
		admin.delete(key{namespaces, "", s.name})
		for k, o := range left {
			// The namespace controller would need a second turn for Pods and PVCs.
			needsOwnDelete := k.namespace != s.name || slices.Contains(slow, k.resource)
			if k.seed() == s.name && !isDerived(k, o) && needsOwnDelete {
				admin.delete(k)
			}
		}
		admin.awaitGone(key{crds, "", s.widgets})
	})
}

var slow = []string{deployments, statefulSets, jobs, pods, pvcs, releases, helmReleases}
