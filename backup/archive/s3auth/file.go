// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package s3auth

import (
	"context"
	"crypto/x509"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/internal/pemfile"
)

// Limit is how long a file or a helper may take to answer.
const Limit = 15 * time.Second

// maxBytes bounds a file and a helper's output. The CA bundle of a whole system is much smaller.
const maxBytes = 4 << 20

// errLate is the cause of a context that Limit has ended.
var errLate = fmt.Errorf("no answer within %v", Limit)

// limited returns a context that ends after Limit.
func limited(ctx context.Context, clock clockwork.Clock) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := clock.AfterFunc(Limit, func() { cancel(errLate) })
	return ctx, func() {
		timer.Stop()
		cancel(nil)
	}
}

// reads has an element for each file that is being read. Nothing can end a call to a hung file system, and each takes a
// thread. Without a bound, a schedule would add threads until the process dies.
var reads = make(chan struct{}, 32)

// ReadFile is os.ReadFile for a file that may never answer.
func ReadFile(ctx context.Context, clock clockwork.Clock, path string) ([]byte, error) {
	ctx, cancel := limited(ctx, clock)
	defer cancel()
	type result struct {
		text []byte
		err  error
	}
	done := make(chan result, 1)
	select {
	case reads <- struct{}{}:
		go func() {
			defer func() { <-reads }()
			text, err := readAll(ctx, clock, path)
			done <- result{text, err}
		}()
	case <-ctx.Done():
	}
	select {
	case r := <-done:
		if r.err == nil || ctx.Err() == nil {
			return r.text, r.err
		}
	case <-ctx.Done():
	}
	return nil, fmt.Errorf("read %s: %w", path, context.Cause(ctx))
}

// readAll reads a file or a pipe. It does not wait in open for the writer of a pipe, because ctx could not end that.
func readAll(ctx context.Context, clock clockwork.Clock, path string) ([]byte, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	defer context.AfterFunc(ctx, func() { _ = f.Close() })()
	info, err := f.Stat()
	for err == nil {
		var text []byte
		text, err = io.ReadAll(io.LimitReader(f, maxBytes+1))
		if len(text) > maxBytes {
			return nil, fmt.Errorf("the file %s is larger than the limit of %d bytes", path, maxBytes)
		}
		if len(text) > 0 || info.Mode()&fs.ModeNamedPipe == 0 {
			return text, err
		}
		select { // the pipe has no writer yet
		case <-clock.After(50 * time.Millisecond):
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	return nil, err
}

// Authorities reads a CA bundle.
func Authorities(ctx context.Context, clock clockwork.Clock, path string) (*x509.CertPool, error) {
	text, err := ReadFile(ctx, clock, path)
	if err != nil {
		return nil, err
	}
	pool, err := pemfile.Pool(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return pool, nil
}
