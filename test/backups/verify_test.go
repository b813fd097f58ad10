// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/backup/restore"
	"keelson.io/keelson/backup/standby"
	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/past"
	"keelson.io/keelson/sqlstore/sqldb"
)

// view is the location at one time. What it has is taken from the names and manifests, not from the catalog's tree.
type view struct {
	*scenario
	*catalog.Catalog
	// spans are those that are listed as restorable.
	spans []walarchive.Span
}

func (sc *scenario) look() *view {
	sc.pass(0)
	for _, c := range sc.clusters {
		c.noteTimeline()
	}
	c, err := catalog.Read(sc.ctx, sc.place, time.Now())
	sc.check(err)
	return &view{sc, c, slices.DeleteFunc(c.Spans(), func(s walarchive.Span) bool { return s.State != walarchive.Restorable })}
}

// noteTimeline remembers the timeline of a cluster that serves. Nothing in a scenario is a reason to begin a second
// one.
func (c *cluster) noteTimeline() {
	leader := c.leader()
	if leader == nil {
		return
	}
	var id archive.ID
	if text, _ := leader.process.store.Timeline(); text != "" {
		c.check(id.UnmarshalText([]byte(text)))
	}
	was := c.timeline
	if c.timeline = id; was != 0 && was != id {
		c.t.Errorf("%s has left its timeline %s for %s", c.name, was, id)
	}
}

func (v *view) String() string {
	var lines []string
	for _, s := range v.Spans() {
		lines = append(lines, fmt.Sprintf("%s %+v", v.owner(s.Timeline).name, s))
	}
	for _, m := range v.Snapshots {
		lines = append(lines, fmt.Sprintf("%s %s timeline %s entry %d rev %d %+v", v.maker(m).name, m.Name, m.Timeline, m.RaftIndex, m.Revision, m.Descent))
	}
	return strings.Join(lines, "\n")
}

func (sc *scenario) find(is func(*cluster) bool) *cluster {
	i := slices.IndexFunc(sc.clusters, is)
	if i < 0 {
		sc.t.Fatal("the location has backups of no known cluster")
	}
	return sc.clusters[i]
}

func (sc *scenario) owner(id archive.ID) *cluster {
	return sc.find(func(c *cluster) bool { return c.timeline == id })
}

// maker returns the cluster of a snapshot. A recovery keeps the id, and raises the revision.
func (sc *scenario) maker(m *archive.Manifest) *cluster {
	return sc.find(func(c *cluster) bool { return c.id == m.ClusterID && c.hasHad(m.Revision) })
}

func (c *cluster) hasHad(revision int64) bool {
	return c.begins <= revision && revision <= c.last().revision
}

// stored returns the last entry of a cluster of which the location has a trace, or 0.
func (v *view) stored(c *cluster) (index uint64) {
	for _, m := range v.Snapshots {
		if v.maker(m) == c {
			index = max(index, m.RaftIndex)
		}
	}
	for _, f := range v.Files.Of(c.timeline) {
		index = max(index, f.Last())
	}
	return index
}

// restorable returns the last entry of a cluster that is listed as restorable, or 0.
func (v *view) restorable(c *cluster) (index uint64) {
	for _, s := range v.spans {
		if s.Timeline == c.timeline {
			index = max(index, s.To.Index)
		}
	}
	return index
}

// shows says whether the location has a snapshot of a cluster's timeline.
func (v *view) shows(c *cluster) bool {
	return c.timeline != 0 && slices.ContainsFunc(v.Snapshots, func(m *archive.Manifest) bool { return m.Timeline == c.timeline })
}

// highest returns the highest revision of which the location has a trace.
func (v *view) highest() (revision int64) {
	for _, c := range v.clusters {
		if index := v.stored(c); index != 0 {
			revision = max(revision, c.at(index).revision)
		}
	}
	return revision
}

// latest returns the last production that has stored anything.
func (v *view) latest() *cluster {
	for _, c := range slices.Backward(v.productions) {
		if v.stored(c) != 0 {
			return c
		}
	}
	v.t.Fatal("rule 4: the location has nothing of production")
	return nil
}

// verify checks what needs no store to be built.
func (sc *scenario) verify() {
	v := sc.look()
	for _, s := range v.Spans() {
		// The log of a cluster may arrive before its first snapshot, and a snapshot before its log.
		if s.State != walarchive.Restorable && s.State != walarchive.Late && v.Timeline(s.Timeline) != nil {
			sc.t.Fatalf("rule 4: nobody has touched the log of %s, and it has a %s:\n%s", sc.owner(s.Timeline).name, s.State, v)
		}
	}
	v.verifyKept()
	v.planTarget(v.latestTarget())
	for range 3 {
		v.planTarget(v.drawTarget())
	}
	if slices.ContainsFunc(v.Files, func(f walarchive.File) bool { return f.Merged }) {
		sc.count("merged file")
	}
	for _, old := range sc.snapshots {
		if !slices.ContainsFunc(v.Snapshots, func(m *archive.Manifest) bool { return m.Name == old.Name }) {
			sc.count("pruned snapshot")
		}
	}
	sc.snapshots = v.Snapshots
}

// verifyRefusal is rule 8: "latest" is refused, and the error shows each side.
func (v *view) verifyRefusal(sides ...*cluster) {
	_, err := v.Plan(v.ctx, catalog.Moment{}, 0)
	for _, c := range sides {
		if !errors.Is(err, catalog.ErrAmbiguous) || !strings.Contains(err.Error(), "--timeline "+c.timeline.String()) {
			v.t.Fatalf("rule 8: %s has run beside another cluster, and the answer to latest is: %v\n%s", c.name, err, v)
		}
	}
}

// verifyKept is rule 4.
func (v *view) verifyKept() {
	kept := v.retention - time.Second // a manifest has whole seconds
	// walarchive.Retention counts a jump of a clock as a pause, here of a minute, and a jump back takes that off again.
	// So a clock that is ahead costs a minute while it lasts, and a snapshot of a slow one looks a minute older.
	kept -= time.Duration(len(v.skews)) * time.Minute
	for _, c := range v.clusters {
		for _, r := range c.ledger {
			listed := slices.ContainsFunc(v.spans, func(s walarchive.Span) bool {
				return s.Timeline == c.timeline && s.From.Index <= r.index && r.index <= s.To.Index
			})
			// A timeline without a file is listed by its snapshots alone, once another one has followed.
			if !listed && r.listed {
				listed = slices.ContainsFunc(v.Snapshots, func(m *archive.Manifest) bool {
					return v.maker(m) == c && c.at(m.RaftIndex) == r
				})
			}
			switch age := time.Since(r.time); {
			case !r.listed || c.dropped:
			case listed:
				v.count("kept moment")
			case age < kept:
				v.t.Fatalf("rule 4: entry %d of %s is gone after %s, and the retention is %s:\n%s", r.index, c.name, age, v.retention, v)
			default:
				v.count("expired moment")
			}
			r.listed = listed
		}
	}
}

// target is a point in time that a person asks for, and the ledger's answer.
type target struct {
	kind     string
	moment   catalog.Moment
	id       archive.ID
	snapshot *archive.Manifest
	cluster  *cluster
	want     *record
	plan     *catalog.Plan // nil if it was refused for a good reason
}

func (q *target) String() string {
	text := q.moment.String()
	if q.snapshot != nil {
		text = q.snapshot.Name
	}
	return fmt.Sprintf("%s of %s (timeline %s, entry %d, rev %d)", text, q.cluster.name, q.id, q.want.index, q.want.revision)
}

// accepts says whether the store after an entry is the one that was asked for. Entries of leases share a revision.
func (q *target) accepts(index uint64) bool {
	got := q.cluster.at(index)
	if q.moment.Revision != 0 {
		return got.revision == q.want.revision
	}
	return got == q.want
}

func (v *view) latestTarget() *target {
	c := v.latest()
	return &target{kind: "latest", cluster: c, want: c.at(v.stored(c))}
}

// planEnd plans the last stored write of a cluster, by the id of its timeline.
func (v *view) planEnd(c *cluster) *target {
	q := &target{kind: "latest", id: c.timeline, cluster: c, want: c.at(v.stored(c))}
	if !v.planTarget(q) {
		v.t.Fatalf("rule 8: %s is refused:\n%s", q, v)
	}
	return q
}

// drawTarget draws a moment that is listed.
func (v *view) drawTarget() *target {
	kind := pick(v.scenario, "latest", "snapshot", "entry", "revision", "revision", "time", "time", "time")
	if kind == "latest" {
		return v.latestTarget()
	}
	if kind == "snapshot" || len(v.spans) == 0 {
		m := pick(v.scenario, v.Snapshots...)
		return &target{kind: "snapshot", snapshot: m, cluster: v.maker(m), want: v.maker(m).at(m.RaftIndex)}
	}
	s := pick(v.scenario, v.spans...)
	c := v.owner(s.Timeline)
	index := pick(v.scenario, s.From.Index, s.To.Index)
	if !v.oneIn(4) {
		index = s.From.Index + v.random.Uint64N(s.To.Index-s.From.Index+1)
	}
	q := &target{kind: kind, cluster: c, want: c.at(index)}
	if v.overlapped || v.oneIn(4) { // a copy has the same times, and may have the same revisions
		q.id = s.Timeline
	}
	records := c.between(s.From.Index+1, s.To.Index)
	if time.Since(s.From.Time).Abs() > time.Hour { // what contradicted the clock of its first writes has expired
		for len(records) > 0 && records[0].wrong {
			records = records[1:]
		}
	}
	switch {
	case kind == "revision":
		q.moment.Revision = q.want.revision
	case kind == "time" && len(records) > 0:
		q.moment.Time = records[0].time.Add(v.upTo(records.last().time.Sub(records[0].time)))
		if v.oneIn(3) {
			q.moment.Time = pick(v.scenario, records...).time
		}
		q.want = c.when(q.moment.Time)
	default:
		q.kind = "entry"
		q.moment.Index = index
		q.id = s.Timeline
	}
	return q
}

// drawPlanned draws targets until one is not refused.
func (v *view) drawPlanned() *target {
	for {
		if q := v.drawTarget(); v.planTarget(q) {
			return q
		}
	}
}

// planTarget plans a moment, and says whether there is a plan. It is rule 1 as far as a plan shows it.
func (v *view) planTarget(q *target) bool {
	var err error
	if q.snapshot != nil {
		q.plan = v.PlanSnapshot(q.snapshot)
	} else {
		q.plan, err = v.Plan(v.ctx, q.moment, q.id)
	}
	ambiguous := errors.Is(err, catalog.ErrAmbiguous)
	switch {
	case err == nil:
	case ambiguous && q.kind == "time" && len(v.skews) > 0 && strings.Contains(err.Error(), "clock"):
		v.count("refused for a clock")
		return false
	case ambiguous && q.id == 0 && v.forked:
		v.count("refused for a fork")
		return false
	case q.kind == "latest" && errors.Is(err, catalog.ErrNotCovered) && !v.hasSnapshot(q.cluster):
		v.count("refused for a log without a snapshot")
		return false
	default:
		v.t.Fatalf("rule 1: %s is refused: %v\n%s", q, err, v)
	}
	p := q.plan
	wrongEntry := p.Until.Index != 0 && !q.accepts(p.Until.Index)
	if v.maker(p.Bases[0]) != q.cluster || wrongEntry {
		v.t.Fatalf("rule 1: %s is planned as %s of %s:\n%s", q, p.Until, v.maker(p.Bases[0]).name, v)
	}
	if q.kind == "time" && p.Until.Index == p.Bases[0].RaftIndex && v.skews[true] {
		return false // the snapshot may have rows of a clock that was ahead, and the build then refuses the time
	}
	v.count("planned " + q.kind)
	v.verifyLeftOut(q, p.LeftOut(q.want.revision))
	return true
}

func (v *view) hasSnapshot(c *cluster) bool {
	return slices.ContainsFunc(v.Snapshots, func(m *archive.Manifest) bool { return v.maker(m) == c })
}

// verifyLeftOut is rule 2. Later writes are those of the moment's cluster, and of each production after it.
func (v *view) verifyLeftOut(q *target, named []catalog.LeftOut) {
	later := []*cluster{q.cluster}
	if i := slices.Index(v.productions, q.cluster); i >= 0 && !q.cluster.storedLate {
		later = v.productions[i:]
	}
	for _, c := range later {
		from := c.ledger[0].revision
		to := c.at(v.stored(c)).revision
		event := "left out a later cluster"
		if c == q.cluster {
			from = q.want.revision
			event = "left out writes"
		}
		givenUp := c.dropped && c != q.cluster
		if to <= from || givenUp {
			continue
		}
		v.count(event)
		var writes, last int64 // a snapshot that a person has saved may have more than the log, and is named apart
		for _, left := range named {
			if from < left.Revision && left.Revision <= to {
				writes += left.Writes
				last = max(last, left.Revision)
			}
		}
		warned := !v.hasSnapshot(c) && strings.Contains(strings.Join(q.plan.Warnings, "\n"), fmt.Sprintf("rev:%d ", to))
		namesAll := last == to && writes >= to-from
		if !namesAll && !warned {
			v.t.Fatalf("rule 2: %s lacks the revisions %d to %d of %s, and names %+v\n%s", q, from+1, to, c.name, named, v)
		}
	}
}

// verifyBuilt returns the record that a store must equal.
func (v *view) verifyBuilt(q *target, b *restore.Built, named []catalog.LeftOut) *record {
	if v.maker(b.Base) != q.cluster || !q.accepts(b.Index) || b.Revision != q.want.revision {
		v.t.Fatalf("rule 1: %s is restored as entry %d, rev %d of %s:\n%s", q, b.Index, b.Revision, v.maker(b.Base).name, v)
	}
	v.verifyLeftOut(q, named)
	v.count("built " + q.kind)
	if b.Base.KeelsonVersion == "" && b.Index > b.Base.RaftIndex {
		v.count("replay from a saved snapshot")
	}
	return q.cluster.at(b.Index)
}

func (sc *scenario) tryRestore() {
	v := sc.look()
	v.build(v.drawPlanned())
}

// build makes the store of a moment, and compares it with the ledger.
func (v *view) build(q *target) {
	sc := v.scenario
	path := filepath.Join(sc.path("trial"), "db")
	sc.check(os.Mkdir(filepath.Dir(path), 0o700))
	b, err := (&restore.Builder{Plan: q.plan}).Build(sc.ctx, path)
	if err != nil {
		sc.t.Fatalf("rule 1: %s is not restored: %v\n%s", q, err, v)
	}
	want := v.verifyBuilt(q, b, q.plan.LeftOut(b.Revision))
	store := sc.openStore(path)
	got := sc.read(store)
	sc.check(store.Close(sc.ctx))
	if diff := got.differs(want.state); diff != "" {
		sc.t.Fatalf("rule 1: in %s, from %s: %s\n%s", q, b.Base.Name, diff, v)
	}
}

func (sc *scenario) openStore(path string) *sqlstore.Store {
	store, err := sqlstore.Open(sc.ctx, sqlstore.Options{
		DB: sqldb.Options{Path: path, Clock: sc.now}, History: past.KeepAll, NoCompaction: true, CacheBytes: 1 << 20,
	})
	sc.check(err)
	return store
}

// verifyPromoted returns the record that a promoted standby must equal. It has all stored writes, or a warning.
func (v *view) verifyPromoted(dir datadir.Dir, result *standby.Promoted, warnings []string) *record {
	store := v.openStore(dir.Store())
	var id archive.ID
	err := id.UnmarshalText([]byte(store.MadeFor()))
	d := archive.ParseDescent(store.Descent(), id)
	v.check(errors.Join(err, store.Close(v.ctx)))
	if d == nil {
		v.t.Fatal("the promoted member has no descent")
	}
	got := v.owner(result.Timeline).at(d.Parent.Index)
	latest := v.latestTarget()
	told := slices.ContainsFunc(warnings, func(w string) bool { return strings.Contains(w, fmt.Sprint("revision ", latest.want.revision)) })
	silentLoss := got.revision != latest.want.revision && !told
	if got.revision != result.SnapshotRevision || silentLoss {
		v.t.Fatalf("rule 2: the standby is promoted at revision %d, and the location has %s:\n%s", result.SnapshotRevision, latest, v)
	}
	return got
}
