// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/minio/minio-go/v7"

	"keelson.io/keelson/internal/timer"
)

// The pause before a read is repeated doubles from minPause to maxPause.
const (
	minPause = 100 * time.Millisecond
	maxPause = 5 * time.Second
)

// busyCodes ask a client to try again. Amazon's SlowDown is 503.
var busyCodes = []int{http.StatusTooManyRequests, http.StatusInternalServerError, http.StatusServiceUnavailable}

// lastingCodes are the errors of a server that no repeat mends.
var lastingCodes = []int{http.StatusNotImplemented, http.StatusHTTPVersionNotSupported, http.StatusInsufficientStorage, http.StatusNetworkAuthenticationRequired}

// isInterruption says whether a server or a proxy has given a connection up. Proxies have codes of their own, such as
// Cloudflare's 520 to 530.
func isInterruption(code int) bool {
	if slices.Contains(busyCodes, code) || slices.Contains(lastingCodes, code) {
		return false
	}
	return code == http.StatusRequestTimeout || code >= http.StatusInternalServerError
}

// cutErrors are those of a connection that has ended too early.
var cutErrors = []error{io.EOF, io.ErrUnexpectedEOF, syscall.ECONNRESET, syscall.EPIPE}

// cutTexts are in the errors of the client and of its XML decoder, which wrap none of cutErrors.
var cutTexts = []string{"Connection closed by foreign host", "unexpected EOF"}

// outage is a series of failures of one read, without progress between them. Its zero value has none.
type outage struct {
	begun    time.Time
	failures int
	pause    time.Duration
}

// await decides for every read of a bucket whether it is repeated after an error. It pauses and returns nil, or returns
// the error with which the read ends.
func (b *bucket) await(ctx context.Context, o *outage, err error) error {
	if ctx.Err() != nil {
		return err
	}
	if o.failures == 0 {
		o.begun = b.clock.Now()
		o.pause = minPause
	}
	o.failures++

	var response minio.ErrorResponse
	errors.As(err, &response)
	interrupted := isCut(err) || isInterruption(response.StatusCode)
	busy := slices.Contains(busyCodes, response.StatusCode)
	// A proxy that restarts refuses connections. An address that has never answered is more likely a wrong one.
	away := errors.As(err, new(*net.OpError)) && b.answered.Load()
	mayPass := interrupted || busy || away
	waits := mayPass && b.clock.Since(o.begun) < attempts*b.session.Patience
	// Also a program without patience repeats this: the server is not overloaded, and the next connection may work.
	repeats := interrupted && o.failures < attempts
	if !waits && !repeats {
		return err
	}

	if o.failures == 1 && b.session.Waiting != nil {
		b.session.Waiting(http.StatusText(response.StatusCode))
	}
	if err := timer.Sleep(ctx, b.clock, o.pause); err != nil {
		return err
	}
	o.pause = min(2*o.pause, maxPause)
	return nil
}

// repeat calls a read that has no progress to keep, until it passes or await gives up.
func (b *bucket) repeat(ctx context.Context, read func() error) error {
	var o outage
	for {
		err := read()
		if err == nil {
			return nil
		}
		if err := b.await(ctx, &o, err); err != nil {
			return err
		}
	}
}

// isCut says whether a connection to the S3 server has ended before the answer was complete.
func isCut(err error) bool {
	if !errors.Is(err, ErrUnreachable) {
		return false
	}
	wrapped := slices.ContainsFunc(cutErrors, func(cut error) bool { return errors.Is(err, cut) })
	return wrapped || slices.ContainsFunc(cutTexts, func(text string) bool { return strings.Contains(err.Error(), text) })
}
