// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package service

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/internal/timer"
	"keelson.io/keelson/registry"
)

const (
	// followEvery is the time between two reads of a watch.
	followEvery = time.Second
	// followFailures is how many of those may fail in a row, so that a watch outlives a restart of the service.
	followFailures = 30
	// checkEvery is the time between two checks of the user's roles.
	checkEvery = 15 * time.Second
)

// Follow implements versions.Source. It reads the history again and again.
func (s *Source) Follow(ctx context.Context, selection versions.Selection, after int64, fn func(versions.Version) error) error {
	for failures := 0; ; {
		writes, period, err := s.writesAfter(ctx, selection, after)
		switch {
		case err == nil && after < period.WithoutCrowded().Named:
			return fmt.Errorf("the watch has fallen behind, and the writes after revision %d are lost. Start the command again", after)
		case err == nil:
			failures = 0
			after = period.Until
		case IsRefusal(err), failures == followFailures:
			return err
		default:
			failures++
		}
		for _, v := range writes {
			if err := fn(v); err != nil {
				return err
			}
		}
		if err := timer.Sleep(ctx, clockwork.NewRealClock(), followEvery); err != nil {
			return err
		}
	}
}

// writesAfter returns the writes since a revision in their order, each with the value before it.
func (s *Source) writesAfter(ctx context.Context, selection versions.Selection, after int64) ([]versions.Version, versions.Period, error) {
	type write struct {
		key      string
		revision int64
	}
	replaced := map[write][]byte{}
	var writes []versions.Version
	q := versions.Query{Selection: selection, Since: versions.Moment{Revision: after}, Changed: true, Withheld: true}
	period, err := s.read(ctx, q, 0, func(v versions.Version) error {
		replaced[write{v.Key, v.Next}] = v.Value
		if !v.Earlier {
			writes = append(writes, v)
		}
		return nil
	})
	if err != nil {
		return nil, period, err
	}
	for i, v := range writes {
		writes[i].Before = replaced[write{v.Key, v.Revision}]
	}
	slices.SortFunc(writes, func(a, b versions.Version) int { return cmp.Compare(a.Revision, b.Revision) })
	return writes, period, nil
}

// AwaitRevocation returns an error when the user may no longer read all that the command has read, or when ctx ends.
func (s *Source) AwaitRevocation(ctx context.Context) error {
	for {
		if err := timer.Sleep(ctx, clockwork.NewRealClock(), checkEvery); err != nil {
			return err
		}
		s.route.mu.Lock()
		received := slices.SortedFunc(maps.Keys(s.route.received), func(a, b registry.Resource) int { return cmp.Compare(a.Plural, b.Plural) })
		s.route.mu.Unlock()
		_, err := s.route.call(ctx, Request{Namespace: s.namespace, Received: received}, nil)
		if IsRefusal(err) {
			return fmt.Errorf("you have lost access to the history: %w", err)
		}
	}
}
