// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"os"
	"testing"
	"time"

	"keelson.io/keelson/sqlstore/sqldb"
)

const (
	secretKeys = "/registry/secrets/"
	content    = "the password of the database"
)

// compactSecrets removes one version of a Secret for each revision. Every tenth is a deletion.
func (f *fixture) compactSecrets(from, to int64) {
	ctx := f.t.Context()
	run := f.Begin(to)
	for revision := from; revision < to; revision++ {
		key := fmt.Sprintf("%sshop/%05d", secretKeys, revision)
		v := &Version{End: revision + 1, Row: sqldb.Row{Key: []byte(key), Revision: revision, Tombstone: revision%10 == 0, Time: revision * 1000}}
		if !v.Tombstone {
			v.CreateRevision = 1
			v.Version = 2
			v.Value = []byte(content)
		}
		if resource := run.Resource(key); resource != "" {
			run.Add(ctx, resource, v)
		}
		if run.LeavesStub(key) {
			run.AddStub(ctx, v)
		}
	}
	run.Flush(ctx)
	run.Finish(ctx)
}

// secrets counts the versions of Secrets by what comes first of each.
func (f *fixture) secrets(withheld bool) (whole, stubs, deletions int) {
	f.t.Helper()
	seen := map[int64]bool{}
	q := Query{Key: []byte(secretKeys), End: []byte("/registry/secrets0"), Until: math.MaxInt64, Oldest: math.MaxInt64, Withheld: withheld}
	err := f.Versions(f.t.Context(), q, nil, func(v Version) error {
		asWritten := v.Time == v.Revision*1000 && v.End == v.Revision+1 && v.Tombstone == (v.Revision%10 == 0)
		isStub := v.Value == nil && !v.Tombstone
		switch {
		case !asWritten, v.Withheld && !isStub:
			return fmt.Errorf("not what was written: %+v", v)
		case seen[v.Revision]:
		case v.Tombstone:
			deletions++
		case v.Withheld:
			stubs++
		default:
			whole++
		}
		seen[v.Revision] = true
		return nil
	})
	if err != nil {
		f.t.Fatal(err)
	}
	return whole, stubs, deletions
}

// begins returns OldestOfRange and Named.
func (f *fixture) begins(key string) [2]int64 {
	f.t.Helper()
	oldest, err1 := f.OldestOfRange(f.t.Context(), []byte(key))
	named, err2 := f.Named(f.t.Context(), []byte(key))
	if err := errors.Join(err1, err2); err != nil {
		f.t.Fatal(err)
	}
	return [2]int64{oldest, named}
}

func TestStubs(t *testing.T) {
	f := newFixture(t, DefaultRetention)
	f.compactSecrets(1, 1001) // more than a page
	if whole, stubs, deletions := f.secrets(true); whole != 0 || stubs != 900 || deletions != 100 {
		t.Errorf("%d whole versions, %d stubs and %d deletions", whole, stubs, deletions)
	}
	if whole, stubs, deletions := f.secrets(false); whole+stubs+deletions != 0 {
		t.Errorf("without being asked for: %d whole versions, %d stubs and %d deletions", whole, stubs, deletions)
	}
	if blocks := f.texts("SELECT id FROM block"); len(blocks) > 0 {
		t.Errorf("an older release would serve the blocks %v", blocks)
	}
	if file, err := os.ReadFile(f.opts.Path); err != nil || bytes.Contains(file, []byte(content)) {
		t.Errorf("the file has the content, or can't be read: %v", err)
	}
	if got := f.begins(secretKeys); got != [2]int64{1001, 0} {
		t.Errorf("the history begins at %v", got)
	}

	f.clock.Advance(25 * time.Hour)
	f.compactSecrets(1001, 1011)
	if _, stubs, _ := f.secrets(true); stubs != 9 || f.begins(secretKeys) != [2]int64{1011, 1001} || f.begins("/registry/") != [2]int64{0, 1001} {
		t.Errorf("a day later: %d stubs from %v on, and all resources from %v on", stubs, f.begins(secretKeys), f.begins("/registry/"))
	}
	if !f.GiveWay(t.Context()) || f.begins(secretKeys) != [2]int64{1011, 1011} {
		t.Errorf("after the stubs gave way, the history begins at %v", f.begins(secretKeys))
	}
}

func TestStubsOutliveContent(t *testing.T) {
	f := newFixture(t, "1d,1GiB,secrets=1h")
	f.compactSecrets(1, 11)
	f.clock.Advance(2 * time.Hour)
	f.compactSecrets(11, 31)
	if whole, stubs, deletions := f.secrets(true); whole != 18 || stubs != 9 || deletions != 3 || f.begins(secretKeys) != [2]int64{11, 0} {
		t.Errorf("%d whole versions, %d stubs and %d deletions from %v on", whole, stubs, deletions, f.begins(secretKeys))
	}
}

func TestStubsCountTowardTheSize(t *testing.T) {
	f := newFixture(t, "24h,20kB,secrets=0")
	for from := int64(1); from < 500; from += 100 {
		f.compactSecrets(from, from+100) // 7600 bytes
	}
	if _, stubs, _ := f.secrets(true); stubs != 180 || f.begins(secretKeys)[1] != 301 {
		t.Errorf("%d stubs from %v on, want those of two compactions", stubs, f.begins(secretKeys))
	}
	f.compactSecrets(501, 901)
	if _, stubs, _ := f.secrets(true); stubs != 0 || f.begins(secretKeys)[1] != 901 {
		t.Errorf("%d stubs from %v on, after a compaction that is too large", stubs, f.begins(secretKeys))
	}
}

// TestStubsAfterUpgrade wants the stubs to begin after the last compaction of a release that kept none.
func TestStubsAfterUpgrade(t *testing.T) {
	for name, test := range map[string]struct {
		record string
		named  int64
	}{
		"the release kept stubs":       {"INSERT INTO stub_through VALUES (50)", 0},
		"only an earlier one kept any": {"INSERT INTO stub_through VALUES (11)", 50},
		"no release kept any":          {"DROP TABLE stub_through", 50},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, DefaultRetention)
			f.compactSecrets(1, 11)
			f.compactSecrets(11, 50)
			f.exec(test.record)
			f.asVersion2(Compactions{50, 50})
			for range 2 {
				if got := f.begins("/registry/")[1]; got != test.named {
					t.Errorf("every write is known from revision %d on, want %d", got, test.named)
				}
				f.close()
				f.open(Compactions{50, 50})
			}
		})
	}
}

// TestOldestOfSeveralResources: a range begins where the versions of its resources do, under any prefix.
func TestOldestOfSeveralResources(t *testing.T) {
	f := newFixture(t, "1d,1MB,secrets=0,configmaps=1h")
	want := func(when string, oldest int64) {
		t.Helper()
		for _, key := range []string{"/registry/", "/t1/", "/kubernetes.io/", "/a/b/", "/registry/example.com/"} {
			if got := f.begins(key)[0]; got != oldest {
				t.Errorf("%s, %s begins at %d, want %d", when, key, got, oldest)
			}
		}
	}
	f.compact("pods", 0, 50)
	f.compact("configmaps", 50, 100)
	f.clock.Advance(2 * time.Hour)
	f.compact("secrets", 100, 150)
	want("while the Pods are kept", 0)
	f.clock.Advance(23 * time.Hour)
	f.compact("pods", 150, 350)
	want("after their age", 50)
	f.compact("pods", 350, 550)
	want("at the size limit", 350)
}

func TestRetentionInDays(t *testing.T) {
	r, err := ParseRetention("7d, 500M, pods=2w")
	if err != nil || r.Age != 168*time.Hour || r.Of("pods") != 336*time.Hour || r.Bytes != 500e6 {
		t.Errorf("%+v, %v", r, err)
	}
}
