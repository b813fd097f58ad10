// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"keelson.io/keelson/sqlstore/sqldb"
)

// TestDroppedSecretsAreErased keeps Secrets for a shorter time than the other objects. The values can't be
// compressed, so the files have them as they are.
func TestDroppedSecretsAreErased(t *testing.T) {
	t.Run("they expire", func(t *testing.T) {
		testErasure(t, func(f *fixture) {
			f.open(Compactions{300, 300})
			f.compact("pods", 301, 302)
			f.clock.Advance(2 * time.Hour)
			f.compact("pods", 302, 303)
		})
	})
	t.Run("the catalogue is deleted", func(t *testing.T) {
		testErasure(t, func(f *fixture) {
			f.must(os.Remove(f.opts.Path))
			f.open(Compactions{300, 300})
		})
	})
	t.Run("secrets=0", func(t *testing.T) {
		testErasure(t, func(f *fixture) {
			f.opts.Retention.Resources["secrets"] = 0
			f.open(Compactions{300, 300})
			f.CheckFiles(t.Context())
			if oldest := f.oldest("pods"); oldest != 0 {
				t.Errorf("the history of Pods begins at revision %d", oldest)
			}
		})
	})
}

// testErasure lets drop open a file with Secrets, and wants none to be left.
func testErasure(t *testing.T, drop func(*fixture)) {
	t.Helper()
	f := newFixture(t, "24h,1GiB,secrets=1h")
	valueAt := func(revision int64) []byte { return valueOf(revision)[:100+revision*37%2900] }
	var secrets []int64
	for revision := int64(1); revision < 300; revision += 3 {
		run := f.Begin(revision + 2)
		for i, resource := range []string{"pods", "secrets"} {
			at := revision + int64(i)
			row := sqldb.Row{Key: fmt.Appendf(nil, "/registry/%s/default/a", resource), Revision: at, Value: valueAt(at)}
			run.Add(t.Context(), resource, &Version{End: at + 1, Row: row})
		}
		run.Flush(t.Context())
		run.Finish(t.Context())
		secrets = append(secrets, revision+1)
	}
	left := func() (n int) {
		f.close()
		data := f.allBytes()
		for _, revision := range secrets {
			if bytes.Contains(data, valueAt(revision)[20:60]) {
				n++
			}
		}
		return n
	}
	if n := left(); n < len(secrets)/2 {
		t.Fatalf("only %d of %d Secrets can be found while they are kept", n, len(secrets))
	}
	drop(f)
	if n := left(); n > 0 || f.logs.Len() > 0 {
		t.Errorf("%d of %d Secrets are left: %v", n, len(secrets), f.logs.All())
	}
}

// TestNoCopyOfAnExpiredSecretIsLeft lets Secrets expire little by little between objects that stay.
func TestNoCopyOfAnExpiredSecretIsLeft(t *testing.T) {
	for seed := range uint64(2) {
		f := newFixture(t, "24h,1GiB,secrets=30m,configmaps=10m")
		rng := rand.New(rand.NewPCG(seed, 0))
		var secrets [][]byte
		revision := int64(0)
		for compaction := range 30 {
			run := f.Begin(revision + 100)
			for i := range int64(60) {
				resource := []string{"pods", "secrets", "configmaps", "configmaps", "secrets", "configmaps"}[rng.IntN(6)]
				if resource == "secrets" && compaction >= 22 {
					continue
				}
				value := valueOf(revision + i + 1)[:60+rng.IntN(700)]
				if resource == "secrets" {
					secrets = append(secrets, value[20:60])
				}
				row := sqldb.Row{Key: fmt.Appendf(nil, "/registry/%s/default/%d", resource, i), Revision: revision + i + 1, Value: value}
				run.Add(t.Context(), resource, &Version{End: row.Revision + 1, Row: row})
			}
			run.Flush(t.Context())
			run.Finish(t.Context())
			revision += 100
			f.clock.Advance(5 * time.Minute)
		}
		data := f.allBytes()
		if left := slices.DeleteFunc(secrets, func(s []byte) bool { return !bytes.Contains(data, s) }); len(left) > 0 {
			t.Errorf("seed %d: %d Secrets are left", seed, len(left))
		}
	}
}
