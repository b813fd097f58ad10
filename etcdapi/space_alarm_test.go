// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// A write is refused for the space that rows really take, so it is refused again when the waiting rows have reached
// SQLite. With a quota below the size of a page, the estimate of waiting rows is far too high.
func TestRefusalDoesNotRestOnWaitingRows(t *testing.T) {
	t.Parallel()
	n := startNode(t, t.TempDir(), Options{QuotaBackendBytes: 5 << 10})
	c := n.client()
	ctx := testContext(t)
	var err error
	for i := 0; err == nil; i++ {
		n.quota.Refresh()
		_, err = c.Put(ctx, fmt.Sprint("key", i), strings.Repeat("x", 1<<10))
	}
	if !errors.Is(err, rpctypes.ErrNoSpace) {
		t.Fatalf("a full store says %v", err)
	}
	if _, err := n.store.Persist(ctx); err != nil {
		t.Fatal(err)
	}
	n.quota.Refresh()
	if err := n.quota.Check(ctx, 1<<10+256); err == nil || !raised(ctx, t, c) {
		t.Errorf("the same write fits, and nothing was freed: %+v", n.store.Stats().DB)
	}
}
