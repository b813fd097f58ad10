// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdwal

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"testing"

	"keelson.io/keelson/test/harness"
)

// TestRestoreTakesTheMemberOfTheWAL has a snapshot as etcd up to 3.5.19 saves it: a member that has joined has no name.
func TestRestoreTakesTheMemberOfTheWAL(t *testing.T) {
	t.Parallel()
	members := harness.StartMembers(t, harness.Etcd, 2, harness.Options{}, nil)
	named, joined := members[0], members[1]
	o := &operator{t: t, dir: t.TempDir(), endpoint: joined.Endpoint()}
	client := joined.Client(t)
	retry(t, func(ctx context.Context) error {
		_, err := client.Put(ctx, "key", "both members have published their names")
		return err
	})
	check(t, saveSnapshot(t.Context(), client, o.path("night.db")))
	content, err := os.ReadFile(o.path("night.db"))
	check(t, err)
	name := fmt.Appendf(nil, `"name":%q`, joined.Name())
	harness.WriteFile(t, o.path("night.db"), bytes.ReplaceAll(content, name, fmt.Appendf(nil, "%-*s", len(name), `"name":""`)))

	line := restore + joined.DataDir() + " --skip-hash-check"
	o.run(line, 0, "="+joined.PeerURL(), "!"+named.PeerURL(), "!"+joined.Name()+"=")
	o.run(line+" --name second", 0, "second="+joined.PeerURL())
	o.run(line+" --name "+named.Name(), 0, named.Name()+"="+named.PeerURL())
}
