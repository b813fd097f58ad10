// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Requests share buffers. No write may get the bytes of another, even if its client gives up while the log has it.
func TestValuesStayWithTheirKeys(t *testing.T) {
	c := startTrio(t, trioOptions{})
	valueOf := func(key []byte) []byte { return bytes.Repeat(key, 300) }
	var writers sync.WaitGroup
	for i, m := range []*third{c.leader(), c.followers()[0]} {
		client := c.client(m)
		for w := range 8 {
			writers.Go(func() {
				for j := range 25 {
					patience := time.Minute
					if w%2 == 0 {
						patience = time.Duration(j) * 200 * time.Microsecond
					}
					ctx, cancel := context.WithTimeout(t.Context(), patience)
					key := fmt.Appendf(nil, "/%d/%d/%02d", i, w, j)
					_, _ = client.Put(ctx, string(key), string(valueOf(key))) // the count below has the successes
					cancel()
				}
			})
		}
	}
	writers.Wait()
	for _, m := range c.members {
		resp, err := c.client(m).Get(testContext(t), "/", clientv3.WithPrefix())
		if err != nil {
			t.Fatal(err)
		}
		if resp.Count < 200 || resp.Header.Revision != resp.Count+1 {
			t.Errorf("%v has %d keys at revision %d", m, resp.Count, resp.Header.Revision)
		}
		for _, kv := range resp.Kvs {
			if !bytes.Equal(kv.Value, valueOf(kv.Key)) {
				t.Fatalf("%v: %s has the value %.40q", m, kv.Key, kv.Value)
			}
		}
	}
}
