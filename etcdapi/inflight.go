// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.uber.org/zap"
	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"

	"keelson.io/keelson/etcdapi/authority"
	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/sqlstore"
)

// A response with many key-values stays in memory until the client has read it, and a client may read slowly. So the
// total size of these responses has a limit. A request whose response would exceed the limit waits until clients have
// read others. While a request waits, connections whose clients have read nothing for clientStallTimeout are
// closed. Such a client may be a stopped process, for which grpc would keep the responses for hours. A client may also
// forget one stream and read others, as kube-apiserver does with a list that it can't decode. So a response must be
// read at minReadRate.

// One page of a list may take the whole limit for a minute. The response with a single key must not wait for that, so
// such responses have a further limit of their own: this part of the other, as a divisor.
const getsPart = 8

// smallAnswerBytes is the size up to which a response is not counted. Many small responses fit into memory, and
// counting takes time.
const smallAnswerBytes = 64 << 10

// minReadRate is the slowest rate at which a client may read one response while other requests wait, in bytes a second.
// The first clientStallTimeout does not count.
const minReadRate = 64 << 10

// lookInterval is the shortest time between two searches for stalled clients.
const lookInterval = time.Second

// errNotAdmitted means that a response must wait before its values are read.
var errNotAdmitted = errors.New("etcdapi: the response must wait until clients have read others")

// allowance is a limit for the bytes of responses.
type allowance struct {
	limit int64
	free  *semaphore.Weighted
}

func newAllowance(limit int64) allowance { return allowance{limit, semaphore.NewWeighted(limit)} }

// inFlight bounds the memory of responses that clients have not read yet.
type inFlight struct {
	opts    *Options
	store   *sqlstore.Store
	auth    *authority.Authority
	stop    context.Context // ends when the server stops
	all     allowance
	gets    allowance // see getsPart
	bytes   prometheus.Gauge
	waits   prometheus.Counter
	gateway gatewayAnswers

	mu     sync.Mutex
	held   map[*answer]struct{}
	looked time.Time // when stalled clients were last searched for
	moved  time.Time // when a counted response last made progress
}

func newInFlight(opts *Options, store *sqlstore.Store, users *authority.Authority, m *serverMetrics, stop context.Context) *inFlight {
	limit := opts.RangeBytesInFlight
	return &inFlight{
		opts: opts, store: store, auth: users, stop: stop, all: newAllowance(limit), gets: newAllowance(max(limit/getsPart, 1)),
		bytes: m.RangeBytesInFlight, waits: m.RangeWaits, held: make(map[*answer]struct{}),
	}
}

// answer is the account of one response. Only release may be called from several goroutines. A nil answer is valid and
// counts nothing.
type answer struct {
	*inFlight
	ctx  context.Context // of the request; nil once the response is counted
	conn *clientConn
	// copies is the memory of the response as a multiple of its size. If it is more than 1, the gateway calls release.
	copies int64
	isGet  bool                // the response has a single key
	wanted int64               // bytes of the last call of admit
	free   *semaphore.Weighted // from which they are taken
	// inFlight.mu guards the following fields. Only hold writes held, so the goroutine that calls hold reads it without
	// the lock.
	held     int64     // bytes that were counted
	read     time.Time // when the values were read from the store, zero before
	released bool
}

// answerTo returns an account for the response to the request of ctx. It is nil if the request did not come over the
// network.
func (f *inFlight) answerTo(ctx context.Context) *answer {
	if conn := connOf(ctx); conn != nil {
		return &answer{inFlight: f, ctx: ctx, conn: conn, copies: 1}
	}
	return f.gateway.find(ctx)
}

// admitted calls read, which must call admit before it reads values. If the response must wait, admitted calls read
// again afterwards, so that no memory is held during the wait. Errors: those of read and wait.
func (a *answer) admitted(read func(sqlstore.Admit) error) error {
	if a == nil {
		return read(nil)
	}
	err := read(a.admit)
	if errors.Is(err, errNotAdmitted) {
		if err = a.wait(); err == nil {
			err = read(a.admit)
		}
	}
	if err != nil {
		a.release()
	}
	return err
}

// admit counts a response of some bytes. It returns errNotAdmitted if the response must wait.
func (a *answer) admit(bytes int64) error {
	if bytes*a.copies <= smallAnswerBytes || a.held > 0 {
		return nil // if held > 0, the response is counted already and is read again
	}
	taken := a.take(a.all, bytes)
	if !taken && a.isGet {
		taken = a.take(a.gets, bytes)
	}
	if !taken {
		return errNotAdmitted
	}
	a.hold()
	return nil
}

// take tries to take the memory of a response from an allowance. If that fails, wait waits for this allowance.
func (a *answer) take(from allowance, bytes int64) bool {
	a.free = from.free
	a.wanted = min(bytes*a.copies, from.limit) // a larger one is admitted when it is the only one
	return a.free.TryAcquire(a.wanted)
}

// await counts a response of some bytes, and waits if it must. Errors: those of wait.
func (a *answer) await(bytes int64) error {
	if a != nil && a.admit(bytes) != nil {
		return a.wait()
	}
	return nil
}

// reserve counts the response to a transaction before the transaction runs, and waits if it must. Errors: those of
// wait, and errTimeout if the size is not known within the request timeout.
func (f *inFlight) reserve(ctx context.Context, r *pb.TxnRequest) (*answer, error) {
	// A client without permission gets only an error. If this member has not applied the permission yet, the response
	// is not counted.
	if sqlstore.ReadsOneKey(r) || f.auth.RequireTxn(ctx, r) != nil {
		return nil, nil
	}
	bounded, cancel := f.opts.bounded(ctx)
	defer cancel()
	bytes, err := f.store.AnswerBytes(bounded, r)
	if err != nil && ctx.Err() == nil {
		err = errTimeout
	}
	if err != nil || bytes == 0 {
		return nil, err
	}
	a := f.answerTo(ctx)
	return a, a.await(bytes)
}

// wait waits until the response that admit refused is counted. Errors: raftlog.ErrTooManyRequests if no other response
// has made progress within the request timeout, raftlog.ErrStopped, and the context's.
func (a *answer) wait() error {
	a.waits.Inc()
	ctx, cancel := context.WithCancel(a.ctx)
	defer cancel()
	go func() {
		defer cancel()
		a.awaitStandstill(ctx)
	}()
	if a.free.Acquire(ctx, a.wanted) == nil {
		a.hold()
		return nil
	}
	if err := a.ctx.Err(); err != nil {
		return err
	}
	if a.stop.Err() != nil {
		return raftlog.ErrStopped
	}
	return raftlog.ErrTooManyRequests
}

// awaitStandstill returns when no response has made progress within the request timeout, or the server stops, or ctx
// ends.
func (f *inFlight) awaitStandstill(ctx context.Context) {
	ticker := f.opts.Clock.NewTicker(lookInterval)
	defer ticker.Stop()
	start := f.opts.Clock.Now()
	for {
		if f.opts.Clock.Since(later(start, f.look())) >= f.opts.requestTimeout() {
			return
		}
		select {
		case <-ticker.Chan():
		case <-f.stop.Done():
			return
		case <-ctx.Done():
			return
		}
	}
}

// hold notes that the response is counted. It ends the counting at once if release was called before: the gateway calls
// release when the HTTP client has left, perhaps before the gRPC server knows the size of the response.
//
// A counted response is not compressed, even if the client compresses its requests: gRPC would return the buffer at
// once, and keep the compressed copy until the client has read it. An error only says that the response does not go to
// a client of gRPC, or that it is a stream's, see interceptStream.
func (a *answer) hold() {
	_ = grpc.SetSendCompressor(a.ctx, encoding.Identity)
	a.ctx = nil    // it leads to the response, which codec.notifying must be able to collect
	a.conn.hold(a) // first, so that a later release finds the response in conn
	a.mu.Lock()
	a.held = a.wanted
	late := a.released
	if !late {
		a.inFlight.held[a] = struct{}{}
		a.inFlight.bytes.Add(float64(a.held))
	}
	a.mu.Unlock()
	if late {
		a.conn.forget(a)
		a.free.Release(a.held)
	}
}

// release ends the counting of the response. It may be called more than once.
func (a *answer) release() {
	if a == nil {
		return
	}
	a.mu.Lock()
	if a.released {
		a.mu.Unlock()
		return
	}
	a.released = true
	held := a.held
	delete(a.inFlight.held, a)
	a.moved = a.opts.Clock.Now()
	a.mu.Unlock()
	a.conn.forget(a)
	a.inFlight.bytes.Sub(float64(held))
	if held > 0 {
		a.free.Release(held)
	}
}

// sent notes that the values have been read. It returns the function to call when the response has been sent, or nil.
func (a *answer) sent() func() {
	if a == nil || a.held == 0 {
		return nil
	}
	a.mu.Lock()
	a.read = a.opts.Clock.Now()
	a.mu.Unlock()
	if a.copies > 1 {
		return nil
	}
	return a.release
}

// look returns when a counted response last made progress: when its values were being read, or its client read a part
// of it. It closes the connections of stalled clients.
func (f *inFlight) look() time.Time {
	now := f.opts.Clock.Now()
	var stalled []*clientConn
	f.mu.Lock()
	if now.Sub(f.looked) >= min(lookInterval, f.opts.clientStallTimeout) {
		f.looked = now
		for a := range f.held {
			moved := now
			if !a.read.IsZero() {
				moved = later(a.read, a.conn.lastTook())
				if now.Sub(a.read) > f.opts.clientStallTimeout+time.Duration(a.held/minReadRate)*time.Second {
					moved = a.read // what the client reads are other responses
				}
			}
			f.moved = later(f.moved, moved)
			if now.Sub(moved) > f.opts.clientStallTimeout && !slices.Contains(stalled, a.conn) {
				stalled = append(stalled, a.conn)
			}
		}
	}
	moved := f.moved
	f.mu.Unlock()
	for _, conn := range stalled {
		f.opts.Logger.Warn("closing the connection of a client that does not read its responses, because other requests are waiting",
			zap.Stringer("remote-addr", conn.RemoteAddr()))
		_ = conn.Close() // this releases the responses; an error changes nothing
	}
	return moved
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
