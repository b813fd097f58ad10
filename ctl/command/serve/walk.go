// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"cmp"
	"context"
	"errors"
	"net/http"

	"k8s.io/apimachinery/pkg/types"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
)

// walk says which objects are read.
type walk struct {
	at              instant
	resource        registry.Resource
	namespace, name string
	// from is the first key, and first how many objects the first page needs. Both may be zero.
	from  string
	first int
}

// errEnough ends a walk before its last object.
var errEnough = errors.New("enough objects")

// each passes the objects of a walk to fn, in the order of their keys. more says that others may follow. It is an error
// if the history may lack one.
func (p *past) each(ctx context.Context, w walk, fn func(v versions.Version, more bool) error) error {
	q := versions.PageQuery{
		Selection: versions.Selection{Prefix: p.reader.Prefix, Resource: &w.resource, Namespace: w.namespace, Name: w.name},
		At:        versions.Moment{Revision: w.at.Revision}, From: w.from, Limit: min(cmp.Or(w.first, pageObjects), pageObjects),
	}
	for {
		page, err := p.page(ctx, q)
		if err != nil {
			return err
		}
		if !page.Covered() {
			return p.notKept(w.resource, page.Period)
		}
		next := q
		next.From = page.Next
		next.Limit = pageObjects
		if n := len(page.Objects); n > 0 {
			next.From = after(page.Objects[n-1].Key) // as the client's next request will have it
		}
		if page.Next != "" && q.Limit == pageObjects {
			p.readAhead(next)
		}
		for i, v := range page.Objects {
			err := fn(v, i < len(page.Objects)-1 || page.Next != "")
			if errors.Is(err, errEnough) {
				return nil
			} else if err != nil {
				return err
			}
		}
		if page.Next == "" {
			return nil
		}
		q = next
	}
}

// after returns the first key after a key.
func after(key string) string { return key + "\x00" }

// pageID is a query that can be compared.
type pageID struct {
	resource              registry.Resource
	namespace, name, from string
	at                    versions.Moment
	limit                 int
}

func idOf(q versions.PageQuery) pageID {
	return pageID{resource: *q.Resource, namespace: q.Namespace, name: q.Name, from: q.From, at: q.At, limit: q.Limit}
}

// readAhead reads a page while the one before it is sent. A page of a revision is the same for each user.
func (p *past) readAhead(q versions.PageQuery) {
	read := make(chan versions.Page, 1)
	p.ahead.Add(idOf(q), read)
	go func() {
		defer close(read)
		if page, err := p.read(p.ctx, q); err == nil {
			read <- page
		}
	}()
}

// page is read, unless the page was read ahead. It also reads if that has failed, or another request has taken it.
func (p *past) page(ctx context.Context, q versions.PageQuery) (versions.Page, error) {
	if read, ok := p.ahead.Get(idOf(q)); ok {
		p.ahead.Remove(idOf(q))
		select {
		case page, ok := <-read.(chan versions.Page):
			if ok {
				return page, nil
			}
		case <-ctx.Done():
		}
	}
	return p.read(ctx, q)
}

// notKeptError says that the history covers a point in time, but not for some resource.
type notKeptError struct{ error }

// Unwrap returns the refusal.
func (e notKeptError) Unwrap() error { return e.error }

// notKept returns the error for a resource whose history begins after the point in time.
func (p *past) notKept(r registry.Resource, period versions.Period) error {
	name := cli.ResourceName(r.Group, r.Plural)
	if period.Crowded != "" {
		return notKeptError{refusal(http.StatusGone, "%v", p.reader.Uncovered(period))}
	}
	if !period.Shorter {
		return refusal(http.StatusGone, "%s: %v", name, p.reader.Uncovered(period))
	}
	return notKeptError{refusal(http.StatusGone,
		"the history of %s begins at %s, because the members' --history-retention keeps no older versions. "+
			"Choose a later point in time, or %s",
		name, history.Beginning(period), p.reader.ForOlder)}
}

// uids are namespaces by their names.
type uids map[string]types.UID

// same says whether both have a namespace, and it was not created again between them.
func (u uids) same(other uids, name string) bool { return u[name] != "" && u[name] == other[name] }

// namespaces returns the namespaces of an instant: that of a name, or all. One that can't be read has no UID.
func (p *past) namespaces(ctx context.Context, at instant, name string) (uids, error) {
	found := uids{}
	err := p.each(ctx, walk{at: at, resource: manifest.Namespaces.Resource, name: name}, func(v versions.Version, _ bool) error {
		o, err := manifest.Metadata(v.Value)
		if err == nil {
			found[v.Object.Name] = o.UID
		} else if name != "" {
			return p.reader.Unreadable(v, err)
		}
		return nil
	})
	return found, err
}
