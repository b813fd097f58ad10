// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package monitor

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"time"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/etcdapi/peerapi"
)

// peerPath tells other members of this member's backup location. The parameter "file" names a file to confirm.
const peerPath = "/members/backups"

// The limits of a question.
const (
	maxAnswerBytes = 8 << 10
	askTimeout     = 5 * time.Second
)

// answer is the answer at peerPath.
type answer struct {
	Member uint64 `json:"member"`
	// Bucket has the bucket and the prefix. It is empty for a directory.
	Bucket string `json:"bucket,omitempty"`
	// File is the file of the question if the directory has it, or else its newest one. It is empty if there is none.
	File string `json:"file,omitempty"`
}

// Handler returns a handler for the other members: next, with the path at which followers ask.
func (c *Checker) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == peerPath && r.Method == http.MethodGet {
			c.serve(w, r)
			return
		}
		next.ServeHTTP(w, r)
	})
}

func (c *Checker) serve(w http.ResponseWriter, r *http.Request) {
	a := answer{Member: c.MemberID, Bucket: c.bucket()}
	if a.Bucket != "" {
		peerapi.WriteJSON(w, a)
		return
	}
	// Nothing ends a call to a network file system whose server is gone, and each one would take another thread.
	select {
	case c.listing <- struct{}{}:
		defer func() { <-c.listing }()
	case <-r.Context().Done():
		return
	}
	files, err := c.files(r.Context())
	if err != nil {
		http.Error(w, "the backup directory can't be listed", http.StatusServiceUnavailable)
		return
	}
	a.File = r.URL.Query().Get("file")
	if _, has := files[a.File]; !has {
		a.File = newest(files)
	}
	peerapi.WriteJSON(w, a)
}

// ask asks the member at a peer URL.
func (c *Checker) ask(ctx context.Context, peerURL, file string) (a answer, err error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	question, err := http.NewRequestWithContext(ctx, http.MethodGet, peerURL+peerPath+"?file="+url.QueryEscape(file), nil)
	if err != nil {
		return a, err
	}
	got, err := c.Peers.Do(question, maxAnswerBytes)
	if err != nil {
		return a, err
	}
	if got.Status != http.StatusOK {
		return a, fmt.Errorf("the peer %s responded with HTTP status %d", peerURL, got.Status)
	}
	err = json.Unmarshal(got.Body, &a)
	return a, err
}

// bucket names this member's bucket and prefix. Members may reach one bucket by different endpoints.
func (c *Checker) bucket() string {
	if c.Location.S3.Bucket == "" {
		return ""
	}
	return "s3://" + path.Join(c.Location.S3.Bucket, c.Location.S3.Folder)
}

// open opens this member's backup location, without the keys for encryption.
func (c *Checker) open(ctx context.Context) (archive.Place, error) {
	return archive.Location{Dir: c.Location.Dir, S3: c.Location.S3}.Open(ctx, c.Clock)
}

// files returns the snapshots and the WAL archive in this member's directory: their times by their paths in it.
func (c *Checker) files(ctx context.Context) (map[string]time.Time, error) {
	place, err := c.open(ctx)
	if err != nil {
		return nil, err
	}
	snapshots, err := place.List(ctx)
	if err != nil {
		return nil, err
	}
	files := map[string]time.Time{}
	for _, o := range snapshots {
		files[o.Name] = o.Modified
	}
	archived, err := archive.LogOf(place).List(ctx)
	for _, o := range archived {
		if _, complete := walarchive.ParseName(o.Name); complete {
			files[path.Join(archive.LogFolder, o.Name)] = o.Modified
		}
	}
	return files, err
}

// newest returns the file that was stored last.
func newest(files map[string]time.Time) (last string) {
	for name, stored := range files {
		if last == "" || stored.After(files[last]) {
			last = name
		}
	}
	return last
}
