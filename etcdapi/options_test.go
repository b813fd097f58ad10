// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"errors"
	"math"
	"testing"
	"time"

	"go.uber.org/zap"
)

func TestDerivedLimits(t *testing.T) {
	o := withFlags(Options{})
	if o.requestTimeout() != 7*time.Second || o.maxMessageBytes() != 2<<20 {
		t.Fatalf("timeout %v, message %d", o.requestTimeout(), o.maxMessageBytes())
	}
}

// TestNoLimitOfStreams checks that 0 does not leave clients with TLS to the limit of net/http.
func TestNoLimitOfStreams(t *testing.T) {
	if got := newHTTP(&Options{Logger: zap.NewNop()}, nil).HTTP2.MaxConcurrentStreams; got != math.MaxInt32 {
		t.Errorf("a connection may have %d streams", got)
	}
}

func TestLateTimeoutBeginsWithTheFirstWait(t *testing.T) {
	parent, cancel := context.WithCancel(context.Background())
	defer cancel()
	ctx := &lateTimeout{Context: parent, timeout: time.Millisecond}
	defer ctx.stop()
	if ctx.Err() != nil || ctx.begun != nil {
		t.Fatal("it has begun by itself")
	}
	<-ctx.Done()
	if !errors.Is(ctx.Err(), context.DeadlineExceeded) || parent.Err() != nil {
		t.Fatalf("%v, parent %v", ctx.Err(), parent.Err())
	}
	cancelled := &lateTimeout{Context: parent, timeout: time.Hour}
	defer cancelled.stop()
	cancel()
	<-cancelled.Done()
	if !errors.Is(cancelled.Err(), context.Canceled) {
		t.Fatal(cancelled.Err())
	}
}
