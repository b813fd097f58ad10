// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package culprit

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jonboulle/clockwork"
	"go.uber.org/zap"

	"keelson.io/keelson/etcdapi/quota"
	"keelson.io/keelson/internal/timer"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/mvcc"
)

// Options of a Finder. All fields are needed.
type Options struct {
	Clock  clockwork.Clock
	Logger *zap.Logger
	Store  *sqlstore.Store
	// Report is quota.Quota.Report.
	Report func(consumers int) quota.Report
}

const (
	// nearPercent is the share of the quota or of a limit from which on culprits are named.
	nearPercent = 80
	// maxConsumers and maxLimits bound the culprits of these kinds.
	maxConsumers = 5
	maxLimits    = 20

	// lookEvery is the time between two looks at the quota, which cost next to nothing.
	lookEvery = time.Second
	// searchEvery is the least time between two searches for loops. A search visits each key. So the pause is also
	// restFactor times as long as the last search, within half of loopWindow.
	searchEvery = 5 * time.Second
	restFactor  = 200
	// surveyEvery is the longest time for which a culprit keeps its managers.
	surveyEvery = time.Minute
)

// Finder names the culprits. It is a prometheus.Collector.
type Finder struct {
	opts Options
	// newest has the culprits of the last look, so that a scrape waits for nothing.
	newest atomic.Pointer[[]Culprit]

	mu         sync.Mutex // held during a look
	loops      loops
	found      []loop
	nextSearch time.Time
	surveys    map[identity]*survey
	journal    journal
}

// identity tells culprits apart.
type identity struct {
	kind Kind
	name string
}

// New returns a Finder that knows no culprits yet.
func New(opts Options) *Finder {
	f := &Finder{opts: opts, journal: journal{logger: opts.Logger, entries: map[identity]*journalEntry{}}}
	f.newest.Store(new([]Culprit))
	return f
}

// Run looks for culprits until ctx ends.
func (f *Finder) Run(ctx context.Context) {
	timer.Every(ctx, f.opts.Clock, lookEvery, func() { f.Look(ctx) })
}

// Look returns the culprits as of now, and logs those that are new. Its costly parts have their own pace, however often
// it is called. ctx should be the server's: what a look has read is kept. The caller must not change the result.
func (f *Finder) Look(ctx context.Context) []Culprit {
	f.mu.Lock()
	defer f.mu.Unlock()
	index := f.opts.Store.Index()
	now := f.opts.Clock.Now()
	f.search(ctx, now, index)
	all := f.spaceCulprits()
	for _, l := range f.found {
		k, _ := registry.Parse(l.key) // the search has parsed it
		all = append(all, Culprit{
			Kind: Loop, Name: objectName(l.key), Bytes: l.bytes, HistoryBytes: l.history, WritesPerSecond: l.rate,
			resource: resourceName(k), keys: keys{only: l.key},
		})
	}
	surveys := map[identity]*survey{}
	for i := range all {
		c := &all[i]
		id := identity{c.Kind, c.Name}
		c.survey = f.surveys[id]
		if c.survey == nil || c.needsSurvey(now) {
			c.survey = f.survey(ctx, index, c.keys)
		}
		surveys[id] = c.survey
		if c.Kind == Limit { // a limit counts the sum alone
			c.HistoryBytes = int64(float64(c.UsedBytes) * float64(c.survey.history) / float64(max(c.survey.bytes, 1)))
			c.Bytes = c.UsedBytes - c.HistoryBytes
		}
	}
	f.surveys = surveys
	f.newest.Store(&all)
	f.journal.note(now, all)
	return all
}

// spaceCulprits returns the culprits of the quota and of the limits. If the quota would refuse no consumer alone, as
// with those in kube-system, the largest one is named all the same.
func (f *Finder) spaceCulprits() (all []Culprit) {
	report := f.opts.Report(0)
	if near(report.UsedBytes, report.QuotaBytes) {
		report = f.opts.Report(maxConsumers)
	}
	for i, c := range report.Consumers {
		if i == 0 || c.Culprit {
			all = append(all, Culprit{
				Kind: Quota, Name: c.String(), Bytes: c.LiveBytes, HistoryBytes: c.HistoryBytes,
				UsedBytes: report.UsedBytes, LimitBytes: report.QuotaBytes, Refused: c.Refused,
				resource: resourceName(registry.Key{Group: c.Group, Resource: c.Resource}), keys: keys{prefix: c.Keys},
			})
		}
	}
	limits := slices.DeleteFunc(slices.Clone(report.Limits), func(l quota.LimitState) bool { return !near(l.UsedBytes, l.Bytes) })
	for _, l := range limits[:min(len(limits), maxLimits)] {
		c := Culprit{Kind: Limit, Name: l.Name, Bytes: l.UsedBytes, UsedBytes: l.UsedBytes, LimitBytes: l.Bytes, keys: keys{resource: l.Name}}
		if strings.HasSuffix(l.Name, "/") {
			c.keys = keys{prefix: l.Name}
		}
		all = append(all, c)
	}
	return all
}

// needsSurvey says whether the culprit needs a new survey: the last one is old, or was of quite another size.
func (c *Culprit) needsSurvey(now time.Time) bool {
	age := now.Sub(c.survey.at)
	if age >= surveyEvery {
		return true
	}
	if c.Kind == Loop || age < searchEvery {
		return false
	}
	change := c.Bytes + c.HistoryBytes - c.survey.bytes
	return max(change, -change) > c.survey.bytes/4
}

// near says whether nearPercent of a limit are in use.
func near(used, limit int64) bool {
	return limit > 0 && float64(used)*100 >= float64(limit)*nearPercent
}

// search looks for loops, if it is time for that.
func (f *Finder) search(ctx context.Context, now time.Time, index *mvcc.View) {
	if now.Before(f.nextSearch) {
		return
	}
	start := f.opts.Clock.Now()
	f.found = f.loops.find(now, index,
		func(key string) bool { return slices.ContainsFunc(f.found, func(l loop) bool { return l.key == key }) },
		func(key string) bool { return f.isObject(ctx, index, key) })
	f.nextSearch = now.Add(min(max(searchEvery, restFactor*f.opts.Clock.Since(start)), loopWindow/2))
}
