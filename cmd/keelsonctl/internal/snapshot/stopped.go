// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"syscall"
	"time"

	"keelson.io/keelson/internal/backup/catalog"
	"keelson.io/keelson/sqlstore/archive"
)

// maxFileWait bounds the wait for one more file, and dialTimeout that for a member.
const maxFileWait, dialTimeout = 15 * time.Second, 2 * time.Second

// checkStopped says why the cluster of a timeline that has files may still run. It does not if another one has taken
// over. Otherwise its members' ports must be closed, and no file may follow: an idle cluster stores none.
func checkStopped(ctx context.Context, c *catalog.Catalog, id archive.ID) error {
	t, files := c.Timeline(id), c.Files.Of(id)
	end := files.End()
	if t != nil && !t.Cluster().IsClone() && !slices.Contains(c.Heads(), t) {
		return nil
	}
	if t != nil {
		for _, m := range t.Newest().Members {
			if err := checkClosed(ctx, m.ClientURLs); err != nil {
				return fmt.Errorf("it may still run: it stored its log at %s, and its member %q %w", catalog.ShowTime(end.Time), m.Name, err)
			}
		}
	}
	// A URL such as localhost means another machine here, so the files have the last word.
	wait := maxFileWait
	if n := len(files); n > 1 {
		wait = min(wait, 2*files[n-1].Time.Sub(files[n-2].Time).Abs()+time.Second)
	}
	select {
	case <-time.After(wait - max(time.Since(end.Time), 0)):
	case <-ctx.Done():
		return ctx.Err()
	}
	later, err := c.Log.From(ctx, id, end.Last()+1)
	if len(later) > 0 {
		return errors.New("it still stores its log")
	}
	return err
}

// checkClosed returns nil if each of a member's URLs refuses a connection.
func checkClosed(ctx context.Context, urls []string) error {
	dialer := net.Dialer{Timeout: dialTimeout}
	for _, text := range urls {
		u, err := url.Parse(text)
		if err != nil {
			return fmt.Errorf("has the URL %q", text)
		}
		conn, err := dialer.DialContext(ctx, "tcp", u.Host)
		if err == nil {
			_ = conn.Close() // nothing was sent
			return fmt.Errorf("answers at %q", text)
		} else if !errors.Is(err, syscall.ECONNREFUSED) {
			return fmt.Errorf("can't be asked at %q", text)
		}
	}
	return nil
}
