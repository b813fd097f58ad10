// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdwal

import (
	"context"
	"slices"
	"testing"

	"keelson.io/keelson/test/harness"
)

// TestGapOfCatchUp has a member that got a snapshot from its leader. Its WAL is refused, and both ways out that the
// error names work.
func TestGapOfCatchUp(t *testing.T) {
	t.Parallel()
	for _, kind := range []harness.Kind{harness.Etcd, harness.Etcd36, harness.Etcd35} {
		t.Run(kind.String(), func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, nil, kind, 3)
			behind := c.members[0]
			others := c.members[1:]
			o := &operator{t: t, dir: t.TempDir(), endpoint: behind.Endpoint()}
			put := func(through *harness.Server, color string, times int) {
				client := through.Client(t)
				for range times {
					retry(t, func(ctx context.Context) error {
						_, err := client.Put(ctx, configMaps+"app", configMap("app", color))
						return err
					})
				}
			}

			put(behind, "blue", 1)
			check(t, saveSnapshot(t.Context(), behind.Client(t), o.path("older.db")))
			behind.Kill()
			put(others[0], "green", 150) // more than --snapshot-count
			for _, m := range others {
				m.Kill()
				m.Restart()
			}
			behind.Restart()
			if got := c.caughtUpBySnapshot(); !slices.Equal(got, []string{behind.Name()}) {
				t.Fatalf("%v got a snapshot, want only %s", got, behind.Name())
			}
			check(t, saveSnapshot(t.Context(), behind.Client(t), o.path("newer.db")))
			// The second write through a member puts the commit of the first into its WAL.
			put(behind, "crimson", 2)
			put(others[0], "crimson", 2)

			o.run("get cm/app -o json --snapshot older.db --etcd-wal "+behind.DataDir(), 1, "there is a gap", "!blue")
			o.run("get cm/app -o json --snapshot newer.db --etcd-wal "+behind.DataDir(), 0, "crimson")
			o.run("get cm/app -o json --snapshot older.db --etcd-wal "+others[0].DataDir(), 0, "crimson")
		})
	}
}
