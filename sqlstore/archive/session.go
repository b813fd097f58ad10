// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/sqlstore/archive/internal/s3auth"
)

// Session is what all places of one program share. A program opens its Location again and again, to read files that
// may have been replaced. With a Session, temporary keys stay in use for as long as they are valid.
type Session struct {
	// Patience is how long an attempt to read waits for a server that is overloaded. It is 0 for programs that have a
	// schedule of their own for the next attempt.
	Patience time.Duration
	// Waiting is told the server's answer when such a wait begins. It may be nil.
	Waiting func(status string)

	keys s3auth.Cache
}

// DefaultPatience is the Patience of a restore. The client makes three attempts.
const DefaultPatience = time.Minute

// The pause before a read is repeated doubles from the first value to the second.
const minBusyPause, maxBusyPause = 100 * time.Millisecond, 5 * time.Second

// busyCodes ask a client to try again. Amazon's SlowDown is 503.
var busyCodes = []int{http.StatusTooManyRequests, http.StatusInternalServerError, http.StatusServiceUnavailable}

// patient repeats the reads that a server is too busy for.
type patient struct {
	next    http.RoundTripper
	session *Session
	clock   clockwork.Clock
}

// RoundTrip implements http.RoundTripper.
func (p *patient) RoundTrip(r *http.Request) (*http.Response, error) {
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	begun := p.clock.Now()
	for pause := minBusyPause; ; pause = min(2*pause, maxBusyPause) {
		response, err := p.next.RoundTrip(r)
		if err != nil || !reads || !slices.Contains(busyCodes, response.StatusCode) || p.clock.Since(begun) >= p.session.Patience {
			return response, err
		}
		_, _ = io.CopyN(io.Discard, response.Body, 4096) // so that the connection can be used again
		_ = response.Body.Close()                        // it was only read
		if pause == minBusyPause && p.session.Waiting != nil {
			p.session.Waiting(http.StatusText(response.StatusCode))
		}
		select {
		case <-p.clock.After(pause):
		case <-r.Context().Done():
			return nil, r.Context().Err()
		}
	}
}
