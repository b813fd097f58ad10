// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package walarchive

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/backup/archive"
)

// TestLockedPlace serves a folder as a bucket that refuses removals, as one with a retention lock does.
func TestLockedPlace(t *testing.T) {
	c := newCluster(t)
	c.run(12)
	c.ship(time.Second)
	c.ship(time.Hour)
	var changes atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		root := filepath.Dir(c.dir)
		name := strings.TrimPrefix(r.URL.Path, "/bucket/")
		prefix := r.FormValue("prefix")
		switch {
		case r.Method != http.MethodGet:
			changes.Add(1)
			http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
		case name != "":
			http.ServeFile(w, r, filepath.Join(root, name))
		default:
			files, _ := os.ReadDir(filepath.Join(root, prefix))
			list := ""
			for _, f := range files {
				list += fmt.Sprintf("<Contents><Key>%s</Key><Size>4</Size></Contents>", prefix+f.Name())
			}
			_, _ = fmt.Fprintf(w, "<ListBucketResult>%s</ListBucketResult>", list)
		}
	}))
	defer server.Close()
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	k := c.keeper(Retention(8 * time.Hour))
	clock := clockwork.NewFakeClockAt(c.now)
	var err error
	k.Clock = clock
	location := archive.Location{S3: archive.S3{Endpoint: server.URL, Bucket: "bucket", Region: "here"}}
	k.Place, err = location.Open(t.Context(), clockwork.NewRealClock())
	c.check(err)
	for _, want := range []int64{1, 1, 2} {
		done, err := k.Tidy(t.Context())
		if err != nil || changes.Load() != want || !strings.Contains(fmt.Sprint(done.Left), "refuses to remove") {
			t.Fatalf("%d attempts to change the place, want %d: %q: %v", changes.Load(), want, done.Left, err)
		}
		clock.Advance(lockedPause / 2)
	}
}
