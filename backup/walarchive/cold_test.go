// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package walarchive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/backup/archive"
)

// withheld is a place that asks a bucket for some of its objects. So their errors are those of the real client.
type withheld struct {
	archive.Backend
	bucket archive.Place
	names  []string
}

func (w *withheld) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	if slices.Contains(w.names, name) {
		return w.bucket.Open(ctx, name)
	}
	return w.Backend.Open(ctx, name)
}

// refusingBucket returns a bucket that answers each request with an error code of S3.
func refusingBucket(t *testing.T, code string) archive.Place {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "<Error><Code>"+code+"</Code></Error>", http.StatusForbidden)
	}))
	t.Cleanup(server.Close)
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	location := archive.Location{S3: archive.S3{Endpoint: server.URL, Bucket: "bucket", Region: "here"}}
	place, err := location.Open(t.Context(), clockwork.NewRealClock())
	if err != nil {
		t.Fatal(err)
	}
	return place
}

// TestUnreadableSnapshots checks that small files are merged whichever snapshots the place withholds. Old files go only
// if a snapshot after them can be read.
func TestUnreadableSnapshots(t *testing.T) {
	for name, test := range map[string]struct {
		code     string
		withheld int // of twelve snapshots, from the oldest on
		oldest   uint64
		warns    bool
		err      error
	}{
		"none is cold":        {oldest: 4},
		"old ones are cold":   {code: "InvalidObjectState", withheld: 11, oldest: 4},
		"all are cold":        {code: "InvalidObjectState", withheld: 12, warns: true},
		"old ones are denied": {code: "AccessDenied", withheld: 11, err: archive.ErrRefused},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			c.run(11)
			c.snapshot()
			small := Files{c.ship(time.Second), c.ship(time.Second), c.ship(time.Second)}
			c.ship(time.Hour)
			place := &withheld{Backend: c.place, bucket: refusingBucket(t, test.code)}
			for _, m := range c.contents().Snapshots[:test.withheld] {
				place.names = append(place.names, m.Name+".db.zst")
			}
			k := c.keeper(Retention(8 * time.Hour))
			k.Place = c.place.With(place)
			done, err := k.Tidy(t.Context())
			if !errors.Is(err, test.err) {
				t.Errorf("got %v, want %v", err, test.err)
			}
			if warns := strings.Contains(fmt.Sprint(done.Left), "cold storage"); warns != test.warns {
				t.Errorf("the warnings are %q", done.Left)
			}
			files := c.contents().Files
			isPart := func(f File) bool { return !f.Merged && f.First() >= small[0].First() && f.Last() <= small[2].Last() }
			if len(done.Merged) != 1 || slices.ContainsFunc(files, isPart) {
				t.Errorf("%d files were made, and the place has %v", len(done.Merged), files)
			}
			if oldest := c.oldestMoment(); oldest != test.oldest {
				t.Errorf("the log begins after entry %d, want %d", oldest, test.oldest)
			}
		})
	}
}
