// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"bytes"
	"fmt"
	"os"
	"testing"
	"time"

	"keelson.io/keelson/sqlstore/sqldb"
)

// TestDroppedSecretsAreErased keeps Secrets for a shorter time than the objects that share their pages. The values
// can't be compressed, so the file has them as they are.
func TestDroppedSecretsAreErased(t *testing.T) {
	t.Run("they expire", func(t *testing.T) {
		testErasure(t, func(f *fixture) {
			f.open(Compactions{300, 300})
			f.compact("pods", 301, 302)
			f.clock.Advance(2 * time.Hour)
			f.compact("pods", 302, 303)
		})
	})
	t.Run("they expire without a restart", func(t *testing.T) {
		f := newFixture(t, "24h,1GiB,secrets=1h")
		left := addSecrets(f)
		f.clock.Advance(2 * time.Hour)
		f.compact("pods", 302, 303)
		if n := left(); n > 0 || f.logs.Len() > 0 {
			t.Errorf("%d Secrets are left: %v", n, f.logs.All())
		}
	})
	t.Run("secrets=0", func(t *testing.T) {
		testErasure(t, func(f *fixture) {
			f.opts.Retention.Resources["secrets"] = 0
			f.open(Compactions{300, 300})
			f.DropUnwantedSecrets(t.Context())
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
	left := addSecrets(f)
	if n := left(); n < 50 {
		t.Fatalf("only %d of 100 Secrets can be found while they are kept", n)
	}
	drop(f)
	if n := left(); n > 0 || f.logs.Len() > 0 {
		t.Errorf("%d of 100 Secrets are left: %v", n, f.logs.All())
	}
}

// addSecrets adds 100 Secrets between as many Pods. left closes the file, and counts the Secrets that it contains.
func addSecrets(f *fixture) (left func() int) {
	valueAt := func(revision int64) []byte { return valueOf(revision)[:100+revision*37%2900] }
	var secrets []int64
	for revision := int64(1); revision < 300; revision += 3 {
		run := f.Begin(revision + 2)
		for i, resource := range []string{"pods", "secrets"} {
			at := revision + int64(i)
			row := sqldb.Row{Key: fmt.Appendf(nil, "/registry/%s/default/a", resource), Revision: at, Value: valueAt(at)}
			run.Add(f.t.Context(), resource, &Version{End: at + 1, Row: row})
		}
		run.Flush(f.t.Context())
		run.Finish(f.t.Context())
		secrets = append(secrets, revision+1)
	}
	return func() (n int) {
		f.close()
		data, err := os.ReadFile(f.opts.Path)
		if err != nil {
			f.t.Fatal(err)
		}
		for _, revision := range secrets {
			if bytes.Contains(data, valueAt(revision)[20:60]) {
				n++
			}
		}
		return n
	}
}
