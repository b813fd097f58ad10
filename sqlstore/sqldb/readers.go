// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"context"
	"errors"
	"time"

	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

// readerPool lends connections for reading. They are opened when they are lent, and stay open.
type readerPool struct {
	opts Options
	// slots holds one token for each possible connection, nil if the connection is not open.
	slots chan *reader
	ended chan struct{}
}

func newReaderPool(o Options, conns int) *readerPool {
	p := &readerPool{opts: o, slots: make(chan *reader, conns), ended: make(chan struct{})}
	for range conns {
		p.slots <- nil
	}
	return p
}

// get lends a connection. It waits while all are lent.
func (p *readerPool) get(ctx context.Context) (*reader, error) {
	var c *reader
	select {
	case c = <-p.slots:
	case <-p.ended:
		return nil, ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	select {
	case <-p.ended:
		p.slots <- c
		return nil, ErrClosed
	default:
	}
	if c != nil {
		return c, nil
	}
	conn, err := openConn(p.opts.Path, modeUse, readerPragmas(p.opts)...)
	if err != nil {
		p.slots <- nil
		return nil, checked(p.opts.Path, "open a reading connection", err)
	}
	share := p.opts.BaseBytes / 2 / int64(p.opts.ReadConns) // the writer has the other half
	return &reader{Conn: conn, bases: baseCache[[]byte]{limit: int(share), total: p.opts.cachedBases}}, nil
}

// put takes a connection back.
func (p *readerPool) put(c *reader) { p.slots <- c }

// with is lend for a function that reads no values.
func (p *readerPool) with(ctx context.Context, fn func(c *sqlite.Conn) error) error {
	return p.lend(ctx, func(c *reader) error { return fn(c.Conn) })
}

// lend lends a connection to fn. After a disk error the connection may still be in a transaction, so it is closed.
func (p *readerPool) lend(ctx context.Context, fn func(c *reader) error) error {
	c, err := p.get(ctx)
	if err != nil {
		return err
	}
	defer func() { p.put(c) }()
	if err = fn(c); mayPass(err) {
		c.Close()
		c.bases.clear()
		c = nil
	}
	return err
}

// repeatedly is lend for reads that must survive short failures of the disk. It calls fn again, from the beginning,
// until the damage must be taken as real.
func (p *readerPool) repeatedly(ctx context.Context, fn func(c *reader) error) error {
	var r retry
	for {
		err := p.lend(ctx, fn)
		if err == nil || !mayPass(err) {
			return err
		}
		now := p.opts.Clock.Now()
		r.failed(err, now)
		// The disk has delivered the bytes of a bad row, so a second look at them is enough.
		certain := isBadRow(err) && r.tries >= 2
		if certain || IsDamage(err) && r.tries == damageTries-2 { // after a second
			p.opts.OnDamage(checked(p.opts.Path, "read", err))
			// Few clients wait until it is hopeless, and a timeout would not tell them why.
			if _, impatient := ctx.Deadline(); certain || impatient {
				return err
			}
		}
		if r.hopeless(now) {
			return err
		}
		select {
		case <-p.opts.Clock.After(r.delay):
		case <-p.ended:
			return ErrClosed
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		}
	}
}

// exclusively runs fn while no connection is lent. It returns false, without running fn, if some connections are still
// lent when the timer fires.
func (p *readerPool) exclusively(timer <-chan time.Time, fn func() error) (bool, error) {
	var held []*reader
	defer func() {
		for _, c := range held {
			p.slots <- c
		}
	}()
	for range cap(p.slots) {
		select {
		case c := <-p.slots:
			held = append(held, c)
		case <-timer:
			return false, nil
		}
	}
	return true, fn()
}

// close waits until all connections are returned and closes them. No connection can be lent afterwards.
func (p *readerPool) close() {
	close(p.ended)
	for range cap(p.slots) {
		if c := <-p.slots; c != nil {
			c.Close()
		}
	}
	for range cap(p.slots) {
		p.slots <- nil
	}
}
