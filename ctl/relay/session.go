// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"bufio"
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/xtaci/smux"
)

// startLimit is how long a relay has for its greeting. kube-apiserver would wait longer for the kubelet of a lost node.
const startLimit = 15 * time.Second

// Unless only its connection has broken, a relay that has ended is not started again for a while. Each start costs the
// member memory, and gRPC would retry immediately.
const (
	pauseAfterFailure  = 5 * time.Second
	pauseAfterShortage = time.Minute
)

// execFunc runs the relay in a Pod until the relay or ctx ends.
type execFunc func(ctx context.Context, stdin io.Reader, stdout, stderr io.Writer) error

// session is one run of the relay in a Pod.
type session struct {
	// isRetry says that the Pod's previous relay has failed to start.
	isRetry bool

	// greeted is closed when the relay runs. greeting and mux are set by then.
	greeted  chan struct{}
	greeting greeting
	mux      *smux.Session

	// ended is closed when the relay has failed to start, or has ended. cause and restart are set by then.
	ended   chan struct{}
	cause   error
	restart time.Time
}

// startSession starts a relay, and does not wait for it. The relay runs until the command ends. If the connection
// breaks before that, lost gets the cause.
func startSession(command context.Context, exec execFunc, lost func(error)) *session {
	ctx, cancel := context.WithCancelCause(command)
	stdin, toRelay := io.Pipe()
	fromRelay, stdout := io.Pipe()
	context.AfterFunc(ctx, func() {
		_ = stdout.Close()
		_ = toRelay.Close()
	})
	go func() {
		var stderr excerpt
		err := exec(ctx, stdin, stdout, &stderr)
		cancel(explainExec(err, stderr.String()))
	}()

	s := &session{greeted: make(chan struct{}), ended: make(chan struct{})}
	go func() {
		limit := time.AfterFunc(startLimit, func() { cancel(errSilentKubelet) })
		output := bufio.NewReader(fromRelay)
		err := s.connect(output, duplex{output, toRelay, func() { cancel(errSilentRelay) }})
		limit.Stop()
		if err != nil {
			cancel(err) // the cause stays that of the exec, if that has ended first
			s.end(context.Cause(ctx), pauseAfterFailure)
			return
		}
		<-ctx.Done()
		s.end(context.Cause(ctx), 0)
		_ = s.mux.Close()
		if command.Err() == nil {
			lost(s.cause)
		}
	}()
	return s
}

// connect waits for the greeting, and then starts the multiplexer.
func (s *session) connect(output *bufio.Reader, streams duplex) error {
	g, err := readGreeting(output)
	if err != nil {
		return err
	}
	s.greeting = g
	if s.mux, err = smux.Client(streams, multiplexing(silenceLimit)); err != nil {
		return err
	}
	close(s.greeted)
	return nil
}

func (s *session) end(cause error, pause time.Duration) {
	if f, ok := errors.AsType[*failure](cause); ok && f.advice == raiseLimit {
		pause = pauseAfterShortage
	} else if errors.Is(cause, errKilled) {
		pause = pauseAfterFailure
	}
	s.cause = cause
	s.restart = time.Now().Add(pause)
	close(s.ended)
}

// await waits for the greeting. It returns an error if the relay does not run.
func (s *session) await(ctx context.Context) error {
	select {
	case <-s.greeted:
	case <-s.ended:
	case <-ctx.Done():
		return ctx.Err()
	}
	if s.hasEnded() {
		return s.cause
	}
	return nil
}

func (s *session) hasGreeted() bool { return isClosed(s.greeted) }

func (s *session) hasEnded() bool { return isClosed(s.ended) }

func isClosed(signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	default:
		return false
	}
}

// needsRestart says whether the relay has ended, and its pause is over.
func (s *session) needsRestart() bool { return s.hasEnded() && !time.Now().Before(s.restart) }

// excerptBytes is enough for a relay's error messages.
const excerptBytes = 4096

// excerpt keeps the beginning of a relay's standard error. An interrupted exec may still write after it has returned.
type excerpt struct {
	mu   sync.Mutex
	text []byte
}

// Write implements io.Writer.
func (e *excerpt) Write(data []byte) (int, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	room := excerptBytes - len(e.text)
	e.text = append(e.text, data[:min(len(data), room)]...)
	return len(data), nil
}

// String implements fmt.Stringer.
func (e *excerpt) String() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return string(e.text)
}
