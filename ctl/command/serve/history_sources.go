// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry/object/manifest"
)

// pool has the connections to the member for the plugin's calls. With a single one, a slow user would hold up all
// others.
type pool struct {
	free *semaphore.Weighted

	mu sync.Mutex
	// idle is a stack, because the source that was used last knows the newest revision, and the other members.
	idle []*pooled
}

// pooled is a source that one call uses at a time.
type pooled struct {
	versions.Source
	renew   func(context.Context) error
	newest  int64
	renewed time.Time // zero after a failure
}

func openPool(ctx context.Context, from *source.Opened) (*pool, error) {
	p := &pool{free: semaphore.NewWeighted(maxCalls)}
	for range maxCalls {
		opened, err := from.ReopenAsStored(ctx)
		if err != nil {
			return nil, err
		}
		opened.StopCopying() // no user may make an etcd send its whole store
		p.idle = append(p.idle, &pooled{Source: opened.Source, renew: opened.Renew})
	}
	return p, nil
}

// use waits for a source, and runs fn with it.
func (p *pool) use(ctx context.Context, fn func(*pooled) error) error {
	if err := p.free.Acquire(ctx, 1); err != nil {
		return err
	}
	defer p.free.Release(1)
	p.mu.Lock()
	last := len(p.idle) - 1
	from := p.idle[last]
	p.idle = slices.Delete(p.idle, last, last+1)
	p.mu.Unlock()
	defer func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.idle = append(p.idle, from)
	}()
	err := fn(from)
	if err != nil { // the member may be gone
		from.renewed = time.Time{}
	}
	return err
}

// close waits for the calls, whose contexts have ended.
func (p *pool) close() {
	_ = p.free.Acquire(context.Background(), maxCalls) // it fails only with its context
	for _, from := range p.idle {
		_ = from.Close() // it has only read
	}
}

// catchUp makes the source know a revision, or the present if that is 0. A source is never older than a decision,
// because it tells which namespaces exist.
func (p *pooled) catchUp(ctx context.Context, prefix string, revision int64) error {
	isRecent := time.Since(p.renewed) < decisionLife
	if isRecent && revision > 0 && revision <= p.newest {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	p.renewed = time.Now()
	if err := p.renew(ctx); err != nil {
		return err
	}
	q := versions.Query{Selection: versions.Selection{Prefix: prefix, Resource: &manifest.Namespaces.Resource}}
	period, err := source.PeriodAt(ctx, p, q, versions.Newest)
	p.newest = period.Until
	return err
}

// reader returns a Reader of the source, which prints nothing.
func (p *pooled) reader(prefix string) *history.Reader {
	return &history.Reader{Warn: func(string) {}, Source: p, Prefix: prefix}
}
