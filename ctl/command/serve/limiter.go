// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"context"
	"sync"

	"golang.org/x/sync/semaphore"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apiserver/pkg/authentication/serviceaccount"
)

// The bounds of requests. An open one costs little: it may be a watch, or wait for its turn. A working one holds a page
// of objects. Each user has lower limits, so that nobody holds up the others.
const (
	maxOpen          = 4096
	maxOpenOfUser    = 256
	maxWorking       = 16
	maxWorkingOfUser = 4
	// A call of the plugin has a connection to the member until its last version is sent. Each user has one at a time.
	maxCalls = 4
)

// accountOf returns the name under which a user's requests count. Whoever has a namespace can create any number of
// ServiceAccounts, so these count together.
func accountOf(name string) string {
	if namespace, _, err := serviceaccount.SplitUsername(name); err == nil {
		return serviceaccount.MakeNamespaceGroupName(namespace)
	}
	return name
}

var errBusy = apierrors.NewTooManyRequests("too many requests are in progress. Try again later", 1)

// limiter bounds the requests of users.
type limiter struct {
	working *semaphore.Weighted

	mu    sync.Mutex
	users map[string]*userLimits // those with an open request
}

// userLimits is what the requests of one user hold.
type userLimits struct {
	open    int
	working *semaphore.Weighted
	calling *semaphore.Weighted
}

func newLimiter() *limiter {
	return &limiter{working: semaphore.NewWeighted(maxWorking), users: map[string]*userLimits{}}
}

// open opens a request of a user, or fails at once.
func (s *limiter) open(name string) (_ *userLimits, closeRequest func(), _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	limits := s.users[name]
	if limits == nil {
		limits = &userLimits{working: semaphore.NewWeighted(maxWorkingOfUser), calling: semaphore.NewWeighted(1)}
		s.users[name] = limits
	}
	if limits.open == maxOpenOfUser {
		return nil, nil, errBusy
	}
	limits.open++
	return limits, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		limits.open--
		if limits.open == 0 {
			delete(s.users, name)
		}
	}, nil
}

// acquire waits for the turn of an open request. done may be called more than once.
func (s *limiter) acquire(ctx context.Context, limits *userLimits) (done func(), _ error) {
	if err := limits.working.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	if err := s.working.Acquire(ctx, 1); err != nil {
		limits.working.Release(1)
		return nil, err
	}
	return sync.OnceFunc(func() {
		s.working.Release(1)
		limits.working.Release(1)
	}), nil
}
