// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
)

// openLimit is how long the first answer may take, with the tunnel and a wait behind other users.
const openLimit = time.Minute

// ownersPerCall keeps a Request below MaxRequestBytes.
const ownersPerCall = 10_000

// Source is a versions.Source. Like a member, it stays at the revision of its first answer.
type Source struct {
	// Access is what the user gets.
	Access Access
	// Masks makes each query Masked.
	Masks bool
	// Warn tells the user of a member that can't be asked.
	Warn func(string)

	route     *Route
	namespace string
	warned    sync.Once
}

// Open returns the Source for a command in a namespace, or in all if that is empty.
func (r *Route) Open(ctx context.Context, namespace string) (*Source, error) {
	end, err := r.greet(ctx, namespace)
	if err != nil {
		return nil, fmt.Errorf("can't read from %s: %w", r.Name(), err)
	}
	return &Source{Access: end.Access, route: r, namespace: namespace}, nil
}

func (r *Route) greet(ctx context.Context, namespace string) (End, error) {
	if r.client == nil {
		if err := r.connect(); err != nil {
			return End{}, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, openLimit)
	defer cancel()
	end, err := r.call(ctx, Request{Namespace: namespace}, nil)
	if errors.Is(err, context.DeadlineExceeded) {
		return end, fmt.Errorf("it has not answered within %v. Retry, or ask an administrator to check its log", openLimit)
	}
	return end, err
}

// Read implements versions.Source.
func (s *Source) Read(ctx context.Context, q versions.Query, fn func(versions.Version) error) (versions.Period, error) {
	q.Since = s.pinned(q.Since)
	q.Until = s.pinned(cmp.Or(q.Until, versions.Newest))
	return s.read(ctx, q, s.Access.Newest, func(v versions.Version) error {
		if v.Next > s.Access.Newest { // no read passes that write, so this version is the last one
			v.Next = 0
		}
		return fn(v)
	})
}

func (s *Source) pinned(at versions.Moment) versions.Moment {
	if at == versions.Newest {
		return versions.Moment{Revision: s.Access.Newest}
	}
	return at
}

// read is Read for a service that knows at least the revision newest.
func (s *Source) read(ctx context.Context, q versions.Query, newest int64, fn func(versions.Version) error) (versions.Period, error) {
	sent := q
	sent.Masked = q.Masked || s.Masks
	if !q.HasFewKeys() {
		sent.Keys = nil
	}
	request := Request{Namespace: cmp.Or(q.Namespace, s.namespace), Newest: newest, Query: &sent}
	end, err := s.route.call(ctx, request, func(v versions.Version) error {
		_, isSelected := q.ObjectOf(v.Key)
		if !isSelected {
			return nil
		}
		s.noteReceived(&q, registry.Resource{Group: v.Object.Group, Plural: v.Object.Resource})
		if !v.Time.IsZero() {
			v.Time = v.Time.Local()
		}
		return fn(v)
	})
	if err != nil {
		return versions.Period{}, err
	}
	if q.Resource != nil {
		s.noteReceived(&q, *q.Resource)
	}
	if end.Period.HasUnaskedMember {
		s.warned.Do(func() {
			s.Warn("another member may have more of the history, but the history service can't reach that member")
		})
	}
	return end.Period, nil
}

// noteReceived remembers a resource for AwaitRevocation. Facts need no right to their resource.
func (s *Source) noteReceived(q *versions.Query, r registry.Resource) {
	if q.Facts {
		return
	}
	s.route.mu.Lock()
	defer s.route.mu.Unlock()
	s.route.received[r] = true
}

// Relatives asks about the hidden relatives of some objects, among the selected ones. The owners are as in a Request,
// and the result has Hidden, Possible and Living.
func (s *Source) Relatives(ctx context.Context, among versions.Selection, owners map[types.UID]int64) (End, error) {
	all := End{Hidden: map[types.UID][]string{}, Possible: map[types.UID][]string{}}
	for uids := range slices.Chunk(slices.Collect(maps.Keys(owners)), ownersPerCall) {
		request := Request{Namespace: among.Namespace, Newest: s.Access.Newest, Query: &versions.Query{Selection: among}}
		request.Owners = map[types.UID]int64{}
		for _, uid := range uids {
			request.Owners[uid] = owners[uid]
		}
		end, err := s.route.call(ctx, request, nil)
		if err != nil {
			return End{}, err
		}
		maps.Copy(all.Hidden, end.Hidden)
		maps.Copy(all.Possible, end.Possible)
		all.Living = append(all.Living, end.Living...)
	}
	return all, nil
}

// HiddenPending returns the closed types in the namespace that have had a pending deletion since a time.
func (s *Source) HiddenPending(ctx context.Context, since time.Time) ([]string, error) {
	end, err := s.route.call(ctx, Request{Namespace: s.namespace, Newest: s.Access.Newest, PendingSince: since}, nil)
	return end.Pending, err
}

// Prefixes returns the one prefix that the service reads.
func (s *Source) Prefixes(context.Context, string) ([]string, error) {
	return []string{s.Access.Prefix}, nil
}

// Close implements versions.Source. The connection belongs to the Route, and ends with the command.
func (s *Source) Close() error { return nil }
