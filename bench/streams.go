// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
)

// hangingConn is a connection of a process that may hang: it reads nothing any more then.
type hangingConn struct {
	net.Conn
	hanging *atomic.Bool
	once    sync.Once
	closed  chan struct{}
}

func (c *hangingConn) Read(p []byte) (int, error) {
	if c.hanging.Load() {
		<-c.closed
		return 0, net.ErrClosed
	}
	return c.Conn.Read(p)
}

func (c *hangingConn) Close() error {
	c.once.Do(func() { close(c.closed) })
	return c.Conn.Close()
}

// besideStreams puts as fast as 100 clients can, while there are n watch streams. Each sees the puts of its own
// namespace. Half of the streams belong to clients that hang: they read nothing any more.
func besideStreams(n int, d time.Duration) func(context.Context, *server) (measurement, error) {
	return func(ctx context.Context, s *server) (measurement, error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		const conns = 50
		var hanging atomic.Bool
		awake, err := dial(s.addresses, conns)
		if err != nil {
			return measurement{}, err
		}
		defer awake.close()
		stuck, err := dial(s.addresses, conns, grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
			return &hangingConn{Conn: conn, hanging: &hanging, closed: make(chan struct{})}, err
		}))
		if err != nil {
			return measurement{}, err
		}
		defer stuck.close()
		namespace := func(i int) string { return fmt.Sprintf("%snamespace-%05d/", watchedStart, i) }
		if err := forEach(ctx, conns, n, func(_ context.Context, _, i int) error {
			c := awake
			if i%2 == 1 {
				c = stuck
			}
			w, err := startWatcher(ctx, c, i/2, namespace(i), namespace(i)+"~")
			if err == nil && c == awake {
				go w.drain()
			}
			return err
		}); err != nil {
			return measurement{}, err
		}
		hanging.Store(true)
		c, err := dial(s.addresses, 10)
		if err != nil {
			return measurement{}, err
		}
		defer c.close()
		return load{callers: 100, duration: d, op: func(ctx context.Context, i int, rng *rand.Rand) error {
			return c.put(ctx, i, namespace(rng.IntN(n))+"event", anyValue(podBytes))
		}}.measure(ctx, s)
	}
}
