// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"google.golang.org/grpc/status"
	"k8s.io/utils/lru"

	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/versions"
)

const (
	// pageObjects is the most objects that are read at a time.
	pageObjects = 500
	// memberTimeout is how long a running member has for a page.
	memberTimeout = time.Minute

	// The bounds of the caches. Only the pages that are read ahead have the content of objects.
	maxAhead    = 4
	maxInstants = 256
	maxCatalogs = 16
	maxCRDs     = 4096
)

// past reads the source for all requests.
type past struct {
	// ctx is that of the command. A read does not end with its request: the replay of a backup may take longer than
	// kubectl waits, and would then never be finished.
	ctx      context.Context
	reader   *history.Reader
	readLock chan struct{} // is full while the source is read

	instants *lru.Cache // by versions.Moment
	catalogs *lru.Cache // by revision
	crds     *lru.Cache // by crdID
	ahead    *lru.Cache // by pageID
}

func newPast(ctx context.Context, reader *history.Reader) *past {
	return &past{
		ctx: ctx, reader: reader, readLock: make(chan struct{}, 1),
		instants: lru.New(maxInstants), catalogs: lru.New(maxCatalogs), crds: lru.New(maxCRDs),
		ahead: lru.New(maxAhead),
	}
}

// stop waits for the last read, so that the source can be closed. The command's context has ended.
func (p *past) stop() { p.readLock <- struct{}{} }

// instant is a point in time that the history covers.
type instant struct {
	Revision int64 `json:"revision"`
	// Time is that from which ages count. It is zero if the source does not know it.
	Time time.Time `json:"time"`
	// warning is for each answer about this instant.
	warning string
}

// resolve returns the instant of a point in time, or says what the history covers.
func (p *past) resolve(ctx context.Context, at versions.Moment) (instant, error) {
	at.Time = at.Time.UTC() // each parsed zone would be another key
	if known, ok := p.instants.Get(at); ok {
		return known.(instant), nil
	}
	page, err := p.read(ctx, versions.PageQuery{Selection: versions.Selection{Prefix: p.reader.Prefix}, At: at, Limit: 1})
	page.Period = page.WithoutCrowded() // only the requests for a crowded resource fail
	switch {
	case err != nil:
		return instant{}, err
	case !page.Covered():
		return instant{}, refusal(http.StatusGone, "%v", p.reader.Uncovered(page.Period))
	case !at.Time.IsZero() && page.SinceMax <= 1: // an empty cluster would look like one that has lost everything
		return instant{}, refusal(http.StatusGone, "the first write to the store was at %s, after the requested time. "+
			"Choose a later point in time", versions.ShowTime(page.OldestTime))
	case !page.Exact():
		return instant{}, refusal(http.StatusGone, "%v", history.Inexact(page.Period))
	}
	found := instant{Revision: max(page.Since, 1), Time: at.Time}
	if at.Time.IsZero() {
		found.Time = page.Time
	}
	if found.Time.IsZero() {
		found.warning = fmt.Sprintf("the time of revision %d is unknown, so the ages of objects are relative to the current time",
			found.Revision)
	} else if !page.Ended.IsZero() {
		found.warning = "the last write in this snapshot or data directory was at " + versions.ShowTime(page.Ended) +
			", before the requested time. Any later writes are missing"
	}
	if at != versions.Newest {
		p.instants.Add(at, found)
	}
	return found, nil
}

// read reads a page while no other request does.
func (p *past) read(ctx context.Context, q versions.PageQuery) (versions.Page, error) {
	select {
	case p.readLock <- struct{}{}:
		defer func() { <-p.readLock }()
	case <-ctx.Done():
		return versions.Page{}, ctx.Err()
	}
	// A member knows only the revisions up to its last renewal. A second try may also reach another member.
	fresh := q.At.Revision == 0 || q.At == versions.Newest
	page, err := p.try(q, fresh)
	if err != nil && p.reader.From.Runs() {
		page, err = p.try(q, true)
	}
	if err == nil {
		return page, nil
	}
	_, remote := status.FromError(err)
	if remote || errors.Is(err, context.DeadlineExceeded) {
		return page, refusal(http.StatusServiceUnavailable, "the datastore does not answer: %v. Try again later", err)
	}
	return page, refusal(http.StatusGone, "%v", err)
}

func (p *past) try(q versions.PageQuery, renew bool) (versions.Page, error) {
	ctx := p.ctx
	if p.reader.From.Runs() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, memberTimeout)
		defer cancel()
	}
	if renew {
		if err := p.reader.From.Renew(ctx); err != nil {
			return versions.Page{}, err
		}
	}
	return versions.ReadPage(ctx, p.reader.Source, q)
}
