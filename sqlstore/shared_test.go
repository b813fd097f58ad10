// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
)

// TestCompactionTrimsBases compacts the values that bases were made from, also by a compaction that a restart resumes.
// Nothing of them may stay in the store, and the values that use these bases must stay whole.
func TestCompactionTrimsBases(t *testing.T) {
	for _, resumed := range []bool{false, true} {
		f := newFixture(t, nil)
		token := func(i int) string { return fmt.Sprintf("%x", sha256.Sum256([]byte{byte(i)})) }
		const writes, keys = 40, 4
		for i := range writes {
			f.must(put(fmt.Sprint("/registry/pods/shop/web-", i%keys), strings.Repeat("common ", 300)+token(i)))
		}
		want := f.read(0, "\x00", "\x00")
		if resumed {
			f.store.compactor.stop()
			f.must(compactAt(f.store.Revision()))
			f.reopen()
			<-f.store.compactor.request(f.store.Revision())
		} else {
			f.compact(f.store.Revision())
		}
		f.reopen() // without cached values
		if got := f.read(0, "\x00", "\x00"); !slices.Equal(got, want) || f.store.Stats().DB.SavedBytes == 0 {
			t.Errorf("resumed %v: %d saved bytes, and the values %q", resumed, f.store.Stats().DB.SavedBytes, got)
		}
		snapshot, err := f.store.OpenSnapshot(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		file, err := io.ReadAll(snapshot.Body)
		if err = errors.Join(err, snapshot.Body.Close()); err != nil {
			t.Fatal(err)
		}
		for i := range writes {
			if has, live := bytes.Contains(file, []byte(token(i)[8:56])), i >= writes-keys; has != live {
				t.Errorf("resumed %v: the file has value %d: %v", resumed, i, has)
			}
		}
	}
}
