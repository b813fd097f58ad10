// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/test/forgetfs"
)

// TestFullFolder checks that a full folder is named as the cause, and that nothing is left in it.
func TestFullFolder(t *testing.T) {
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=16k"); err != nil {
		t.Skipf("can't mount a small file system (it takes root): %v", err)
	}
	defer func() {
		if err := syscall.Unmount(dir, 0); err != nil {
			t.Error(err)
		}
	}()
	f := newFixture(t)
	f.fill()
	place, err := Location{Dir: dir}.Open(t.Context(), clockwork.NewRealClock())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Append(t.Context(), place, f.file(FormatEtcd), origin(time.Now()), 0); !errors.Is(err, ErrNoSpace) || Reason(err) != "full" {
		t.Errorf("a full disk: %v", err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("%v is left: %v", left, err)
	}
}

// TestFolderAfterPowerLoss cuts the power after an object was stored.
func TestFolderAfterPowerLoss(t *testing.T) {
	dir, options := t.TempDir(), forgetfs.Options{Names: forgetfs.Unordered}
	disk := forgetfs.Mount(t, dir, options)
	place, err := Location{Dir: dir}.Open(t.Context(), clockwork.NewRealClock())
	if err != nil {
		t.Fatal(err)
	}
	stored := strings.Repeat("snapshot", 10_000)
	if err := errors.Join(place.Put(t.Context(), "name", strings.NewReader(stored)), disk.Cut(options)); err != nil {
		t.Fatal(err)
	}
	r, err := place.Open(t.Context(), "name")
	if err != nil {
		t.Fatal(err)
	}
	left, err := io.ReadAll(r)
	if err := errors.Join(err, r.Close()); err != nil || string(left) != stored {
		t.Errorf("the object of %d bytes is not the same after a loss of power: %v", len(stored), err)
	}
}

// TestBucketFailures checks the errors for S3 servers that refuse, stand still or cut the connection.
func TestBucketFailures(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "much secret")
	done := make(chan struct{})
	refuse := func(status int, text string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/xml")
			w.WriteHeader(status)
			code, message, _ := strings.Cut(text, ": ")
			// The client has its own error.
			_, _ = io.WriteString(w, "<Error><Code>"+code+"</Code><Message>"+message+"</Message></Error>")
		}
	}
	for _, test := range []struct {
		name   string
		serve  http.HandlerFunc
		want   error
		detail string
	}{
		{"wrong key", refuse(http.StatusForbidden, "AccessDenied"), ErrRefused, "AccessDenied"},
		{"no bucket", refuse(http.StatusNotFound, "NoSuchBucket"), ErrRefused, "NoSuchBucket"},
		{"full disk", refuse(http.StatusInsufficientStorage, "XMinioStorageFull"), ErrNoSpace, "XMinioStorageFull"},
		{"full quota", refuse(http.StatusForbidden, "QuotaExceeded"), ErrNoSpace, "QuotaExceeded"},
		{"full quota of Garage", refuse(http.StatusForbidden, "AccessDenied: Forbidden: Bucket size quota is reached, maximum "+
			"total size of objects for this bucket: 1"), ErrNoSpace, "quota is reached"},
		{"full disk of MinIO", refuse(http.StatusInternalServerError, "InternalError: We encountered an internal error, please "+
			"try again.: cause(no space left on device)"), ErrNoSpace, "no space left"},
		{"no object", refuse(http.StatusNotFound, "NoSuchKey"), os.ErrNotExist, "name"},
		{"stands still", func(http.ResponseWriter, *http.Request) { <-done }, ErrUnreachable, "timeout"},
		{"ends half way", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Last-Modified", "Fri, 18 Dec 2026 12:00:00 GMT")
			w.Header().Set("Content-Length", "1000")
			_, _ = io.WriteString(w, "the beginning") // the client has its own error
		}, ErrUnreachable, "EOF"},
	} {
		t.Run(test.name, func(t *testing.T) {
			server := httptest.NewServer(test.serve)
			defer server.Close()
			clock := clockwork.NewRealClock()
			if test.name == "stands still" {
				defer close(done)
				// The deadlines of connections are a moment away by this clock.
				clock = clockwork.NewFakeClockAt(time.Now().Add(time.Second - stallTimeout))
			}
			place, err := Location{S3: S3{Endpoint: server.URL, Bucket: "bucket", Folder: "/a/b/", Region: "r"}}.Open(t.Context(), clock)
			if err != nil {
				t.Fatal(err)
			}
			r, err := place.Open(t.Context(), "name")
			if err == nil {
				_, err = io.ReadAll(r)
				err = errors.Join(err, r.Close())
			}
			if !errors.Is(err, test.want) || !strings.Contains(err.Error(), test.detail) || strings.Contains(err.Error(), "much secret") {
				t.Errorf("the error is %v", err)
			}
		})
	}
}

// TestLockedBucket stores an object in a bucket with object lock, for which Amazon's S3 refuses parts without a sum.
func TestLockedBucket(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	parts := 0
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer := "<ListMultipartUploadsResult/>"
		switch {
		case r.Method == http.MethodPost && r.URL.Query().Has("uploads"):
			answer = "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>"
		case r.Method == http.MethodPut && r.Header.Get("Content-MD5") == "":
			w.WriteHeader(http.StatusBadRequest)
			answer = "<Error><Code>InvalidRequest</Code></Error>"
		case r.Method == http.MethodPut:
			w.Header().Set("ETag", `"1"`)
			parts++
		case r.Method == http.MethodPost:
			answer = "<CompleteMultipartUploadResult><Bucket>bucket</Bucket></CompleteMultipartUploadResult>"
		}
		_, _ = io.WriteString(w, answer) // the client has its own error
	}))
	defer server.Close()
	place, err := Location{S3: S3{Endpoint: server.URL, Bucket: "bucket", Region: "r"}}.Open(t.Context(), clockwork.NewRealClock())
	if err != nil {
		t.Fatal(err)
	}
	if err := place.Put(t.Context(), "name", strings.NewReader("text")); err != nil || parts != 1 {
		t.Errorf("%d parts are stored: %v", parts, err)
	}
}

// TestUploadsOfOthers checks that of the old unfinished uploads in a bucket only those of snapshots are ended.
func TestUploadsOfOthers(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	own := newName(Origin{ClusterID: 1}) + FormatEtcd.suffix()
	uploads := "<ListMultipartUploadsResult>"
	for _, key := range []string{"film.mp4", "films/" + own, own} {
		uploads += "<Upload><Key>" + key + "</Key><UploadId>1</UploadId><Initiated>2020-01-01T00:00:00Z</Initiated></Upload>"
	}
	uploads += "</ListMultipartUploadsResult>"
	var ended []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete {
			ended = append(ended, r.URL.Path)
			w.WriteHeader(http.StatusNoContent)
			return
		}
		_, _ = io.WriteString(w, uploads) // the client has its own error
	}))
	defer server.Close()
	place, err := Location{S3: S3{Endpoint: server.URL, Bucket: "bucket", Region: "r"}}.Open(t.Context(), clockwork.NewRealClock())
	if err != nil {
		t.Fatal(err)
	}
	if err := place.backend.(*bucket).removeLeftovers(t.Context()); err != nil || !slices.Equal(ended, []string{"/bucket/" + own}) {
		t.Errorf("the uploads %q are ended: %v", ended, err)
	}
}

// TestObjectsOfOthers lists a bucket with objects of other programs, of which there may be millions.
func TestObjectsOfOthers(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	own := newName(Origin{ClusterID: 1}) + FormatEtcd.suffix()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "<ListBucketResult><Contents><Key>film.mp4</Key></Contents><Contents><Key>"+own+
			"</Key></Contents></ListBucketResult>") // the client has its own error
	}))
	defer server.Close()
	place, err := Location{S3: S3{Endpoint: server.URL, Bucket: "bucket", Region: "r"}}.Open(t.Context(), clockwork.NewRealClock())
	if err != nil {
		t.Fatal(err)
	}
	if objects, err := place.List(t.Context()); err != nil || len(objects) != 1 || objects[0].Name != own {
		t.Errorf("the objects %v are listed: %v", objects, err)
	}
}
