// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
)

// TestOversizedResource compacts more Secrets than the history can hold. The older versions of Pods must not make room
// for them. ConfigMaps that are as large before compression do fit.
func TestOversizedResource(t *testing.T) {
	f := newFixture(t, func(o *Options) {
		o.History = keepDay
		o.History.Bytes = 3 << 20
	})
	random := func() string {
		value := make([]byte, 100_000)
		_, _ = rand.Read(value) // never fails
		return string(value)
	}
	for range 8 {
		f.must(put("/registry/pods/a/b", random()))
		f.compact(f.store.Revision())
	}
	for i := range 50 {
		f.must(put("/registry/secrets/a/b", random()))
		f.must(put("/registry/configmaps/a/b", strings.Repeat(fmt.Sprint(i%10), 100_000)))
	}
	last := f.store.Revision()
	f.compact(last)
	for resource, want := range map[string]int64{"pods": 0, "configmaps": 0, "secrets": last} {
		if oldest, err := f.store.past.Oldest(t.Context(), resource); err != nil || max(oldest, 0) != want {
			t.Errorf("the history of %s begins at revision %d (%v), want %d", resource, oldest, err, want)
		}
	}
	if crowded, _, _, err := f.store.Crowded(t.Context(), []byte("/registry/secrets/")); err != nil || crowded != "secrets" {
		t.Errorf("%q is crowded (%v)", crowded, err)
	}
}
