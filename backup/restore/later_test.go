// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package restore

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/sqlstore/wire"
)

// withNodes returns a cluster with a snapshot at entry 1. Each later entry registers a Node, and has a file of its own.
func withNodes(t *testing.T, nodes int) *cluster {
	c := newCluster(t, t.TempDir(), 1)
	c.puts(1)
	c.ship()
	c.snapshot()
	for i := range nodes {
		c.propose(wire.KindPut, &pb.PutRequest{Key: fmt.Append(nil, "/registry/minions/", i)})
		c.ship()
	}
	return c
}

// bucketOf serves the backup location of a cluster as a bucket. seen gets the path of each request, or the prefix of
// a listing.
func bucketOf(c *cluster, seen func(name string)) archive.Place {
	var mu sync.Mutex
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		name := strings.TrimPrefix(r.URL.Path, "/bkt/")
		prefix := r.URL.Query().Get("prefix")
		if name != "" {
			seen(name)
			http.ServeFile(w, r, filepath.Join(c.dir, name))
			return
		}
		seen("list " + prefix)
		listing := ""
		for _, path := range must(filepath.Glob(c.dir + "/" + prefix + "*.*")) {
			listing += "<Contents><Key>" + strings.TrimPrefix(path, c.dir+"/") + "</Key></Contents>"
		}
		_, _ = fmt.Fprint(w, "<R>", listing, "</R>") // the client tells
	}))
	c.t.Cleanup(server.Close)
	keys := filepath.Join(c.t.TempDir(), "keys")
	c.check(os.WriteFile(keys, []byte("[default]\naws_access_key_id = id\naws_secret_access_key = secret"), 0o600))
	s3 := archive.S3{Endpoint: server.URL, Bucket: "bkt", Region: "r", CredentialsFile: keys}
	return must(archive.Location{S3: s3}.Open(c.t.Context(), clockwork.NewRealClock()))
}

// planOf plans the restore of an entry.
func planOf(t *testing.T, place archive.Place, index uint64) *catalog.Plan {
	return must(must(catalog.Read(t.Context(), place, time.Now())).Plan(t.Context(), catalog.Moment{Index: index}, 0))
}

func TestNotesHaveABudget(t *testing.T) {
	t.Parallel()
	c := withNodes(t, 11)
	for name, test := range map[string]struct {
		limit      budget
		nodes      int
		incomplete string
	}{
		"enough":    {budget{files: 10, bytes: 1 << 20, time: time.Hour}, 10, ""},
		"few files": {budget{files: 4, bytes: 1 << 20, time: time.Hour}, 4, "only up to entry:6 of 12, to keep the restore short"},
		"few bytes": {budget{files: 10, bytes: 1, time: time.Hour}, 1, "only up to entry:3 of 12, to keep the restore short"},
		"no time":   {budget{files: 10, bytes: 1 << 20}, 0, "only up to entry:2 of 12, because the time limit of 0s was reached"},
	} {
		b := Builder{Plan: planOf(t, c.place, 2)}
		r := must(b.prepare(t.Context(), filepath.Join(t.TempDir(), "db")))
		r.Notes.readLater(t.Context(), b.Plan, r.Position, test.limit)
		said := strings.TrimPrefix(r.Notes.Incomplete, "the WAL archive was read ")
		if len(r.Notes.Changed) != test.nodes || said != test.incomplete {
			t.Errorf("%s: the notes are %+v", name, r.Notes)
		}
	}
}

// TestLaterFilesCostNoRequests counts the requests of a restore after its plan.
func TestLaterFilesCostNoRequests(t *testing.T) {
	t.Parallel()
	requests := func(nodes int) (log []string) {
		b := Builder{Plan: planOf(t, bucketOf(withNodes(t, nodes), func(name string) {
			if strings.Contains(name, "log/") {
				log = append(log, name)
			}
		}), 2)}
		log = nil
		r := must(b.prepare(t.Context(), filepath.Join(t.TempDir(), "db")))
		r.Notes.readLater(t.Context(), b.Plan, r.Position, budget{files: 3, bytes: 1, time: time.Hour})
		return log
	}
	// One file has the restored entry, three are the budget, and one shows that more follow.
	for _, nodes := range []int{6, 30} {
		if got := requests(nodes); len(got) != 5 || strings.Contains(fmt.Sprint(got), "list") {
			t.Errorf("with %d files, the requests are %q", nodes, got)
		}
	}
}

// TestInterruptedNotes ends the command at its first request for a later file.
func TestInterruptedNotes(t *testing.T) {
	t.Parallel()
	c := withNodes(t, 5)
	dir := datadir.New(filepath.Join(t.TempDir(), "data"), "")
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	place := bucketOf(c, func(name string) {
		if filepath.Join(c.dir, name) == c.files[2] {
			interrupt()
		}
	})
	r, err := (&Request{Builder: Builder{Plan: planOf(t, place, 2)}, Dir: dir, Cluster: singleMember}).Run(ctx)
	c.check(err)
	if !strings.HasSuffix(r.Notes.Incomplete, "entry:2 of 6, because the command was interrupted") {
		t.Errorf("the notes are %+v", r.Notes)
	}
	c.check((&Rehearsal{Clock: clockwork.NewRealClock()}).open(t.Context(), dir, r))
}

// TestNotesOfUnreadArchive restores a snapshot that was copied to another directory, with its manifest or without.
func TestNotesOfUnreadArchive(t *testing.T) {
	t.Parallel()
	c := withNodes(t, 2)
	c.check(os.RemoveAll(filepath.Join(c.dir, archive.LogFolder)))
	copied := must(catalog.Read(t.Context(), c.place, time.Now()))
	for name, beside := range map[string]*catalog.Catalog{"with its manifest": copied, "alone": new(catalog.Catalog)} {
		q := Request{Builder: Builder{Plan: beside.PlanSnapshot(copied.Snapshots[0])}, Dir: datadir.New(t.TempDir(), ""), Cluster: singleMember}
		q.Write = func(ctx context.Context, m *archive.Manifest, path string) error { return m.Fetch(ctx, c.place, path) }
		if r := must(q.Run(t.Context())); r.Notes.Incomplete != "no WAL archive of this store was read" {
			t.Errorf("%s: the notes are %+v", name, r.Notes)
		}
	}
}
