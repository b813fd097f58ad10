// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/jonboulle/clockwork"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.opentelemetry.io/otel/attribute"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"keelson.io/keelson/etcdapi/authority"
	"keelson.io/keelson/etcdapi/objectspb"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/watch"
	"keelson.io/keelson/sqlstore/wire"
)

// invalidWatchID is the id in responses that belong to no watch.
const invalidWatchID int64 = -1

// watchService is etcd's Watch service. A stream has two goroutines. The handler's goroutine takes batches from the
// store and sends them. The other one receives requests. Responses to requests are in the same queue as events, so the
// client gets both in the store's order. If the client does not read, the sender blocks, then the store's bounded queue
// becomes full, and then no more requests are received. So memory does not grow.
type watchService struct {
	opts    *Options
	store   *sqlstore.Store
	self    identity
	auth    *authority.Authority
	metrics *serverMetrics
	spans   spans
	stop    context.Context // ends when the server stops
	pb.UnimplementedWatchServer
}

// watchSession is one Watch stream.
type watchSession struct {
	*watchService
	stream  grpc.ServerStream
	watches *watch.Stream
	masks   bool // keelsonctl wants no values of Secrets

	// sending is held while a response is sent, with all its fragments, because the receiver sends refusals and the
	// sender everything else.
	sending sync.Mutex
	// answered holds a token when the sender has sent all creations.
	answered chan struct{}

	mu sync.Mutex
	// creating are the watches whose creation the client has not been sent yet, in the order of their requests.
	creating []*watchTraits
	traits   map[int64]*watchTraits
	progress clockwork.Timer
	ended    bool
}

// watchTraits are the options of a watch that the store does not need.
type watchTraits struct {
	fragment bool
	notify   bool
	// active is true if events were sent since the last tick. Then no progress notification is due.
	active bool
}

// Watch serves one stream until its context ends or the server stops.
func (s *watchService) Watch(stream pb.Watch_WatchServer) error {
	session := &watchSession{
		watchService: s,
		stream:       stream,
		watches:      s.store.NewWatchStream(),
		masks:        objectspb.WantsMasks(stream.Context()),
		answered:     make(chan struct{}, 1),
		traits:       make(map[int64]*watchTraits),
	}
	ctx, cancel := context.WithCancelCause(stream.Context())
	defer cancel(nil)
	detach := context.AfterFunc(s.stop, func() { cancel(rpctypes.ErrGRPCStopped) })
	defer detach()
	session.startProgress()
	defer session.end()
	// The receiver may block in RecvMsg until this handler has returned, so the handler does not wait for it. end makes
	// the receiver's calls to the store fail.
	go func() { cancel(session.receive(ctx)) }()

	cancel(session.send(ctx))
	// A corrupt member ends the streams that meet the corruption, and all when it replaces itself.
	if errors.Is(context.Cause(stream.Context()), errSentAway) || s.store.Corruption() != nil {
		session.sendLastProgress()
	}
	return watchStreamError(stream.Context(), context.Cause(ctx))
}

// sendLastProgress tells the client where each watch goes on. It would otherwise resume a quiet one after its last
// event, which may be compacted.
func (w *watchSession) sendLastProgress() {
	for _, batch := range w.watches.LastProgress() {
		if w.sendBatch(batch) != nil {
			return
		}
	}
}

func (w *watchSession) end() {
	w.watches.Close()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ended = true
	w.progress.Stop()
}

// watchStreamError returns the error with which a stream ends.
func watchStreamError(stream context.Context, cause error) error {
	if stream.Err() == nil {
		return grpcError(cause)
	}
	// The stream may have ended for another reason, such as a lost leader.
	if errors.Is(stream.Err(), context.Canceled) {
		return rpctypes.ErrGRPCWatchCanceled
	}
	return stream.Err()
}

// receive handles requests until the stream ends.
func (w *watchSession) receive(ctx context.Context) error {
	for {
		request := new(pb.WatchRequest)
		if err := w.stream.RecvMsg(request); err != nil {
			if errors.Is(err, io.EOF) {
				// As in etcd, a client that has closed its sending side still gets events.
				<-ctx.Done()
				return ctx.Err()
			}
			w.failure("receive", err)
			return err
		}
		if err := w.handle(ctx, request); err != nil {
			return err
		}
	}
}

func (w *watchSession) handle(ctx context.Context, request *pb.WatchRequest) error {
	switch r := request.RequestUnion.(type) {
	case *pb.WatchRequest_CreateRequest:
		if r.CreateRequest != nil {
			return w.create(ctx, r.CreateRequest)
		}
	case *pb.WatchRequest_CancelRequest:
		if r.CancelRequest != nil {
			return w.cancel(ctx, r.CancelRequest.WatchId)
		}
	case *pb.WatchRequest_ProgressRequest:
		w.watches.ProgressAll()
	}
	return nil // an empty request is ignored
}

// create starts a watch. If the watch is refused, the client gets a response and the stream continues.
func (w *watchSession) create(ctx context.Context, r *pb.WatchCreateRequest) error {
	request, err := watchRequest(r)
	if err != nil {
		return w.refuse(ctx, watchCancelReason(err))
	}
	if err := w.auth.RequireRange(w.stream.Context(), request.Key, request.End); err != nil {
		return w.refuse(ctx, watchCancelReason(err))
	}
	w.mu.Lock()
	w.creating = append(w.creating, &watchTraits{fragment: r.Fragment, notify: r.ProgressNotify})
	w.mu.Unlock()
	watchCtx, end := w.spans.begin(ctx, "watch", func() []attribute.KeyValue { return watchAttributes(r) })
	_, err = w.watches.Watch(watchCtx, request)
	end()
	if err == nil {
		return nil
	}
	w.mu.Lock()
	w.creating = w.creating[:len(w.creating)-1]
	w.mu.Unlock()
	if endsWatchStream(err) {
		return err
	}
	return w.refuse(ctx, watchCancelReason(err))
}

// watchRequest converts a request to the store's form.
func watchRequest(r *pb.WatchCreateRequest) (watch.Request, error) {
	if r.StartRevision < 0 {
		return watch.Request{}, sqlstore.ErrCompacted
	}
	request := watch.Request{
		ID: r.WatchId, Key: r.Key, End: r.RangeEnd, StartRevision: r.StartRevision, PrevKV: r.PrevKv,
	}
	if len(request.Key) == 0 {
		request.Key = []byte{0} // the smallest possible key
	}
	for _, f := range r.Filters {
		switch f {
		case pb.WatchCreateRequest_NOPUT:
			request.Filter.NoPut = true
		case pb.WatchCreateRequest_NODELETE:
			request.Filter.NoDelete = true
		}
	}
	return request, nil
}

// endsWatchStream reports whether a stream can't continue after an error.
func endsWatchStream(err error) bool {
	return errors.Is(err, watch.ErrClosed) ||
		errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
}

func (w *watchSession) cancel(ctx context.Context, id int64) error {
	err := w.watches.Cancel(ctx, id)
	if err != nil && endsWatchStream(err) {
		return err
	}
	return nil // as in etcd, there is no response if the watch does not exist
}

// refuse sends the response to a refused create request. Clients match these responses to requests by their order, so
// it first waits until those to all earlier requests are sent.
func (w *watchSession) refuse(ctx context.Context, reason string) error {
	for w.unanswered() {
		select {
		case <-w.answered:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return w.sendMessage(&wire.WatchResponse{
		Header: w.self.header(w.store.Revision()), WatchID: invalidWatchID,
		Created: true, Canceled: true, CancelReason: reason,
	})
}

func (w *watchSession) unanswered() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.creating) > 0
}

// send sends the store's batches until ctx ends or an error occurs.
func (w *watchSession) send(ctx context.Context) error {
	for {
		batch, err := w.watches.Next(ctx)
		if err != nil {
			return err
		}
		if err := w.sendBatch(batch); err != nil {
			return err
		}
	}
}

func (w *watchSession) sendBatch(batch watch.Batch) error {
	response := &wire.WatchResponse{
		Header: w.self.header(batch.Revision), WatchID: batch.WatchID, Events: batch.Events, Sent: batch.Sent,
	}
	switch batch.Kind {
	case watch.Created:
		response.Created = true
		err := w.sendMessage(response)
		w.created(batch.WatchID)
		return err
	case watch.Canceled, watch.Compacted:
		response.Canceled = true
		if response.CompactRevision = batch.CompactRevision; response.CompactRevision != 0 {
			response.Header.Revision = 0 // as in etcd
		}
		w.mu.Lock()
		delete(w.traits, batch.WatchID)
		w.mu.Unlock()
	case watch.Events:
		if w.masks {
			var err error
			if response.Events, err = maskedEvents(batch.Events); err != nil {
				return err
			}
		}
		if w.noteEvents(batch.WatchID) {
			// If a refusal came between two fragments, etcd's client would drop those that it has.
			w.sending.Lock()
			defer w.sending.Unlock()
			return sendFragments(response, w.opts.maxMessageBytes(), w.sendLocked)
		}
	}
	return w.sendMessage(response)
}

// created notes the id of the oldest watch in creating, whose creation was sent.
func (w *watchSession) created(id int64) {
	w.mu.Lock()
	w.traits[id] = w.creating[0]
	w.creating = w.creating[1:]
	done := len(w.creating) == 0
	w.mu.Unlock()
	if done {
		select {
		case w.answered <- struct{}{}:
		default:
		}
	}
}

// noteEvents notes that a watch gets events. It reports whether the response may be split into fragments.
func (w *watchSession) noteEvents(id int64) (fragment bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if t := w.traits[id]; t != nil {
		t.active = true
		return t.fragment
	}
	return false
}

func (w *watchSession) sendMessage(r *wire.WatchResponse) error {
	w.sending.Lock()
	defer w.sending.Unlock()
	return w.sendLocked(r)
}

// sendLocked is sendMessage for a caller that holds sending.
func (w *watchSession) sendLocked(r *wire.WatchResponse) error {
	err := w.stream.SendMsg(r)
	if err != nil {
		w.failure("send", err)
	}
	return err
}

// startProgress sends progress notifications at an interval. They go to watches that asked for them and had no events
// since the last tick. The interval has a random part, so that streams that were opened together do not send together.
func (w *watchSession) startProgress() {
	interval := w.opts.WatchProgressInterval
	interval += time.Duration(rand.Int64N(int64(interval)/10 + 1))
	w.mu.Lock()
	defer w.mu.Unlock()
	w.progress = w.opts.Clock.AfterFunc(interval, func() {
		for _, id := range w.quietWatches() {
			w.watches.Progress(id)
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		if !w.ended {
			w.progress.Reset(interval)
		}
	})
}

// quietWatches returns the watches for which a progress notification is due, and begins the next interval.
func (w *watchSession) quietWatches() []int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	var quiet []int64
	for id, t := range w.traits {
		if t.notify && !t.active {
			quiet = append(quiet, id)
		}
		t.active = false
	}
	return quiet
}

// failure counts a broken stream, unless the client broke it.
func (w *watchSession) failure(direction string, err error) {
	if w.stream.Context().Err() != nil || clientLeft(err) {
		return
	}
	w.metrics.StreamFailures.WithLabelValues(direction, "watch").Inc()
}

// clientLeft reports whether the error of a stream means that the client ended it.
func clientLeft(err error) bool {
	switch status.Code(err) {
	case codes.Canceled, codes.DeadlineExceeded, codes.Unavailable:
		return true
	}
	return false
}
