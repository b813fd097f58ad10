// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"context"
	"sync"

	"golang.org/x/sync/semaphore"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// The bounds of requests. An open one costs little: it may be a watch, or wait for its turn. A working one holds a page
// of objects. Each user gets only a share, so that nobody holds up the others.
const (
	maxOpen          = 4096
	maxOpenOfUser    = 256
	maxWorking       = 16
	maxWorkingOfUser = 4
)

var errBusy = apierrors.NewTooManyRequests("try again later: too many requests are open", 1)

// seats bounds the requests of users.
type seats struct {
	working *semaphore.Weighted

	mu    sync.Mutex
	users map[string]*share // those with an open request
}

// share is what the requests of a user take.
type share struct {
	open    int
	working *semaphore.Weighted
}

func newSeats() *seats {
	return &seats{working: semaphore.NewWeighted(maxWorking), users: map[string]*share{}}
}

// enter opens a request of a user, or fails at once.
func (s *seats) enter(name string) (_ *share, leave func(), _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	mine := s.users[name]
	if mine == nil {
		mine = &share{working: semaphore.NewWeighted(maxWorkingOfUser)}
		s.users[name] = mine
	}
	if mine.open == maxOpenOfUser {
		return nil, nil, errBusy
	}
	mine.open++
	return mine, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		mine.open--
		if mine.open == 0 {
			delete(s.users, name)
		}
	}, nil
}

// work waits for the turn of an open request. done may be called more than once.
func (s *seats) work(ctx context.Context, mine *share) (done func(), _ error) {
	if err := mine.working.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	if err := s.working.Acquire(ctx, 1); err != nil {
		mine.working.Release(1)
		return nil, err
	}
	return sync.OnceFunc(func() {
		s.working.Release(1)
		mine.working.Release(1)
	}), nil
}
