// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"time"

	"keelson.io/keelson/ctl/connect"
)

const (
	pollInterval = 100 * time.Millisecond
	// kubeletLimit is above the time for which a kubelet waits for an API server that does not answer.
	kubeletLimit = 5 * time.Minute
	// startLimit is how long a member with a small store may take to start.
	startLimit = 15 * time.Minute
	// waitLimit is how long a member may say that it waits for a person. Its peers may still be starting.
	waitLimit = 20 * time.Second
)

// final is an error after which await does not ask again.
type final struct{ error }

// await asks until the answer is nil or final. After the limit, it returns the last answer.
func await(ctx context.Context, limit time.Duration, ask func(ctx context.Context) error) error {
	for began := time.Now(); ; {
		err := ask(ctx)
		if f, isFinal := errors.AsType[final](err); isFinal {
			return f.error
		}
		if err == nil {
			return nil
		}
		if time.Since(began) > limit {
			return fmt.Errorf("timed out after %s: %w", limit, err)
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", context.Cause(ctx), err)
		case <-time.After(pollInterval):
		}
	}
}

// within says whether a condition has become true within a time.
func within(ctx context.Context, limit time.Duration, condition func() bool) bool {
	err := await(ctx, limit, func(context.Context) error {
		if !condition() {
			return context.DeadlineExceeded
		}
		return nil
	})
	return err == nil
}

// awaitService waits until the member, which was started at since, is ready, has failed, or has used up its time.
func (n *Node) awaitService(ctx context.Context, since time.Time, ready func(context.Context) error) error {
	return await(ctx, math.MaxInt64, func(ctx context.Context) error {
		err := ready(ctx)
		if err == nil {
			return nil
		}
		if failure := n.member.failure(ctx, since); failure != nil {
			return final{failure}
		}
		err = fmt.Errorf("%s is not ready: %w", n.member, err)
		if limit := startLimit + connect.StoreTime(n.storeBytes()); time.Since(since) > limit {
			return final{fmt.Errorf("timed out after %s: %w", limit, err)}
		}
		return err
	})
}

// storeBytes returns the size of the member's store so far, with a snapshot that it receives or converts.
func (n *Node) storeBytes() (sum int64) {
	files, _ := os.ReadDir(n.Dir.Snap()) // a new member has no such directory yet
	for _, file := range files {
		if info, err := file.Info(); err == nil {
			sum += info.Size()
		}
	}
	return sum
}

// startMember starts the member, and returns when it serves. admit is Job.Admit.
func (n *Node) startMember(ctx context.Context, admit func(context.Context) error) error {
	since := time.Now()
	if err := n.member.start(ctx); err != nil {
		return err
	}
	lastFree := since // the last time at which the member did not wait for a person
	return n.awaitService(ctx, since, func(ctx context.Context) error {
		if reason := n.peers.waitsFor(ctx); reason == nil {
			lastFree = time.Now()
		} else if time.Since(lastFree) > waitLimit {
			return final{fmt.Errorf("%s is waiting at startup: %s\n%s", n.member, reason.Why, reason.Advice)}
		}
		if admit != nil {
			if err := admit(ctx); err != nil {
				return err
			}
		}
		return n.peers.serves(ctx)
	})
}

// stopClients stops Pods of the control plane side by side.
func stopClients(ctx context.Context, pods []*staticPod) error {
	results := make(chan error, len(pods))
	for _, p := range pods {
		go func() { results <- p.stop(ctx) }()
	}
	var err error
	for range pods {
		err = errors.Join(err, <-results)
	}
	return err
}

// startClients starts Pods of the control plane, and waits until they are ready. They may end once or twice at first,
// and the kubelet starts them again.
func startClients(ctx context.Context, pods []*staticPod) error {
	since := time.Now()
	for _, p := range pods {
		if err := p.start(ctx); err != nil {
			return err
		}
	}
	for _, p := range pods {
		if err := await(ctx, kubeletLimit, p.ready); err != nil {
			return errors.Join(fmt.Errorf("%s is not ready: %w", p, err), p.failure(ctx, since))
		}
	}
	return nil
}
