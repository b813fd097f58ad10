// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"net"
	"time"
)

// newDistantLink returns a listener on loopback whose connections lead to an address, and have a round-trip time. The
// bandwidth has no limit.
func newDistantLink(ctx context.Context, address string, roundTrip time.Duration) (net.Listener, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	go func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				time.Sleep(roundTrip) // for the handshake of TCP
				far, err := new(net.Dialer).DialContext(ctx, "tcp", address)
				if err != nil {
					_ = near.Close() // the client reports it
					return
				}
				go copyLate(far, near, roundTrip/2)
				copyLate(near, far, roundTrip/2)
			}()
		}
	}()
	return listener, nil
}

// copyLate passes each byte on after a delay. When from ends, it closes to, which also ends the other direction.
func copyLate(to, from net.Conn, delay time.Duration) {
	type packet struct {
		data []byte
		due  time.Time
	}
	underWay := make(chan packet, 4096)
	go func() {
		defer close(underWay)
		buffer := make([]byte, 64<<10)
		for {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			underWay <- packet{bytes.Clone(buffer[:n]), time.Now().Add(delay)}
		}
	}()
	for p := range underWay {
		time.Sleep(time.Until(p.due))
		_, _ = to.Write(p.data) // the other direction notices a broken connection
	}
	_ = to.Close()
}
