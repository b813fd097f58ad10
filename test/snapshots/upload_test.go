// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshots

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"path/filepath"
	"testing"

	"github.com/jonboulle/clockwork"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"keelson.io/keelson/test/harness"
)

// A backup can be refused when most of it is uploaded. The bucket must then keep neither an object nor its parts.
func TestAbortedUploadLeavesNothing(t *testing.T) {
	t.Parallel()
	s := startStorage(t)
	keys := filepath.Join(t.TempDir(), "credentials")
	s.credentials(keys, secret)
	place, err := s.location(keys).Open(t.Context(), clockwork.NewRealClock())
	must(t, err)
	client, err := minio.New(harness.Address(s.port), &minio.Options{Creds: credentials.NewStaticV4("keelson", secret, "")})
	must(t, err)
	uploads := func() (n int) {
		for upload := range client.ListIncompleteUploads(t.Context(), bucket, folder+"/snapshot", true) {
			must(t, upload.Err)
			n++
		}
		return n
	}

	rest, feed := io.Pipe()
	stored := make(chan error, 1)
	go func() {
		moreThanAPart := bytes.NewReader(make([]byte, 17<<20))
		stored <- place.Put(t.Context(), "snapshot", io.MultiReader(moreThanAPart, rest))
	}()
	eventually(t, "the server lists the upload", func() bool { return uploads() == 1 })
	feed.CloseWithError(errors.New("refused"))

	if err := <-stored; err == nil {
		t.Error("the upload succeeded")
	}
	if n := uploads(); n > 0 {
		t.Errorf("%d unfinished uploads are left", n)
	}
	for object := range client.ListObjects(t.Context(), bucket, minio.ListObjectsOptions{Recursive: true}) {
		t.Errorf("%q is left: %v", object.Key, object.Err)
	}
}

// The last part of an upload may be empty, full or short.
func TestUploadInParts(t *testing.T) {
	t.Parallel()
	s := startStorage(t)
	keys := filepath.Join(t.TempDir(), "credentials")
	s.credentials(keys, secret)
	place, err := s.location(keys).Open(t.Context(), clockwork.NewRealClock())
	must(t, err)
	data := make([]byte, 33<<20)
	_, _ = rand.Read(data) // never fails
	for _, size := range []int{0, 16 << 20, len(data)} {
		must(t, place.Put(t.Context(), "snapshot", io.LimitReader(bytes.NewReader(data), int64(size))))
		body, err := place.Open(t.Context(), "snapshot")
		must(t, err)
		stored, err := io.ReadAll(body)
		must(t, errors.Join(err, body.Close()))
		if !bytes.Equal(stored, data[:size]) {
			t.Errorf("the server returns %d other bytes for an upload of %d", len(stored), size)
		}
	}
}
