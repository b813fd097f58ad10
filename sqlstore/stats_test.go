// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// TestUsedBytes checks that the quota counts what clients have written, whatever pages that wastes, and before SQLite
// has it.
func TestUsedBytes(t *testing.T) {
	const keys = 20
	for _, pageSize := range []int{0, 16 << 10, 32 << 10} {
		for _, size := range []int64{1000, 4100, 8200, 16_500, 100_000} {
			f := newFixture(t, func(o *Options) {
				o.DB.PageSize = pageSize
				o.DB.CommitInterval = time.Hour
			})
			want := func(when string, values int64) {
				t.Helper()
				if used := f.store.Stats().UsedBytes; used < values*size || used > values*(size+50)+keys*30 {
					t.Errorf("pages of %d, %s: %d values of %d bytes count as %d", pageSize, when, values, size, used)
				}
			}
			for i := range 2 * keys {
				f.must(put(fmt.Sprint("/registry/secrets/a/", i%keys), strings.Repeat("x", int(size))))
			}
			want("written", 2*keys)
			f.compact(f.store.Revision())
			want("compacted", keys)
			f.must(del("/", "0"))
			before := f.store.Stats().UsedBytes
			f.reopen()
			if after := f.store.Stats().UsedBytes; after != before {
				t.Errorf("%d bytes are %d after a restart", before, after)
			}
			f.compact(f.store.Revision())
			want("deleted", 0)
		}
	}
}
