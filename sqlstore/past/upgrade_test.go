// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"testing"
	"time"
)

// asVersion2 gives the history the format of the releases up to 0.6.0, and opens it again.
func (f *fixture) asVersion2(c Compactions) {
	f.t.Helper()
	for _, text := range f.texts("SELECT id FROM block") {
		var id int64
		_, err := fmt.Sscan(text, &id)
		f.must(err)
		b, err := findBlock(f.t.Context(), f.writer, id)
		f.must(err)
		data, err := b.read(f.opts.Path)
		f.must(err)
		_, err = f.writer.ExecContext(f.t.Context(), `INSERT INTO inline_block
			SELECT id, run, first_key, last_key, resource, oldest, size, hashes, ? FROM block WHERE id = ?`, data, id)
		f.must(err)
	}
	f.exec("DROP TABLE block; DROP INDEX moment_revision; ALTER TABLE inline_block RENAME TO block; PRAGMA user_version = 2")
	f.close()
	f.must(os.RemoveAll(Dir(f.opts.Path)))
	f.open(c)
}

// TestUpgrade reads, compacts and restarts between the steps. No step may need space for much more than its blocks.
func TestUpgrade(t *testing.T) {
	f := newFixture(t, "24h,1GiB")
	revision := int64(0)
	for range 3 {
		revision = f.compactMany(revision, map[string]int{"configmaps": 2, "pods": 700, "secrets": 2})
	}
	f.asVersion2(Compactions{revision, revision})
	before := size(t, f.opts.Path)
	steps, added := 0, 0
	for more := true; more; steps++ {
		if pods, others := f.count("pods"), f.count("configmaps"); pods != 2100 || others != 6+added || f.oldest("pods") > 0 {
			t.Fatalf("after %d steps, there are %d Pods and %d ConfigMaps", steps, pods, others)
		}
		more = f.Upgrade(t.Context())
		if grown := size(t, f.opts.Path) - before; grown > waitBytes {
			t.Fatalf("after %d steps, the history has grown by %d bytes", steps+1, grown)
		}
		revision = f.compactMany(revision, map[string]int{"configmaps": 1})
		added++
		f.close()
		f.open(Compactions{revision, revision})
	}
	catalogue, err := os.Stat(f.opts.Path)
	f.must(err)
	if steps < 6 || catalogue.Size() > before/20 || f.count("pods") != 2100 || f.logs.Len() > 0 {
		t.Errorf("after %d steps, the catalogue has %d bytes and %d Pods; logged: %v", steps, catalogue.Size(), f.count("pods"), f.logs.All())
	}
}

// TestInterruptedUpgrade lets a step fail after it has written its files.
func TestInterruptedUpgrade(t *testing.T) {
	f := newFixture(t, "24h,1GiB")
	f.compact("pods", 0, 1000)
	f.asVersion2(Compactions{1000, 1000})
	f.Upgrade(t.Context())
	f.exec("CREATE TEMP TRIGGER fault BEFORE INSERT ON block BEGIN SELECT raise(FAIL, 'fault'); END")
	if f.Upgrade(t.Context()) {
		t.Error("the upgrade goes on after a failure")
	}
	f.close()
	f.open(Compactions{1000, 1000})
	f.upgradeAll()
	if n, oldest := f.count("pods"), f.oldest("pods"); n != 1000 || oldest > 0 {
		t.Errorf("%d versions from revision %d on", n, oldest)
	}
}

func (f *fixture) upgradeAll() {
	f.t.Helper()
	for steps := 0; f.Upgrade(f.t.Context()); steps++ {
		if steps > 1000 {
			f.t.Fatal("the upgrade does not end")
		}
	}
	if left := f.texts("SELECT id FROM inline_block"); len(left) > 0 {
		f.t.Fatalf("the blocks %q have not moved", left)
	}
}

// SQLite may leave a copy of a small block when it moves rows between pages.
func TestUpgradeLeavesNoSecret(t *testing.T) {
	f := newFixture(t, "24h,1GiB")
	revision := int64(0)
	for range 20 {
		revision = f.compactMany(revision, map[string]int{"secrets": 1})
		f.clock.Advance(time.Minute)
	}
	f.opts.Retention.Resources[secrets] = 0
	f.asVersion2(Compactions{revision, revision})
	left := func() (n int) {
		all := f.allBytes()
		for r := range revision {
			n += bytes.Count(all, valueOf(r)[20:60])
		}
		return n
	}
	before := left()
	f.upgradeAll()
	if after := left(); before < 20 || after > 0 {
		t.Errorf("%d of %d Secrets are left", after, before)
	}
}

// The first releases did not overwrite what they deleted, and the table's first page is never freed.
func TestUpgradeOverwritesTheFirstPage(t *testing.T) {
	f := newFixture(t, "24h,1GiB")
	revision := f.compactMany(0, map[string]int{"pods": 1})
	f.asVersion2(Compactions{revision, revision})
	f.exec(`PRAGMA secure_delete = OFF; INSERT INTO inline_block VALUES (9, 1, '', '', '', 0, 0, '', 'an expired Secret');
		DELETE FROM inline_block WHERE id = 9; PRAGMA secure_delete = ON`)
	f.upgradeAll()
	if bytes.Contains(f.allBytes(), []byte("an expired Secret")) {
		t.Error("the Secret is left")
	}
}

// An older release has synced the blocks of an unfinished run, and may have deleted their versions from the store.
func TestUpgradeKeepsUnfinishedRun(t *testing.T) {
	f := newFixture(t, "24h,1GiB")
	f.compact("pods", 0, 100)
	f.remove("pods", 100, 200)
	f.asVersion2(Compactions{200, 100})
	for range 3 {
		f.Upgrade(t.Context())
	}
	f.close()
	f.open(Compactions{200, 100})
	if n := f.count("pods"); n != 200 {
		t.Errorf("%d versions are left, want 200", n)
	}
}

func TestCorruptInlineBlock(t *testing.T) {
	f := newFixture(t, DefaultRetention)
	f.compact("pods", 0, 100)
	f.compact("configmaps", 100, 200)
	f.asVersion2(Compactions{200, 200})
	f.exec("UPDATE inline_block SET data = zeroblob(100) WHERE resource = 'pods'")
	if err := f.Versions(t.Context(), everything, nil, func(Version) error { return nil }); !errors.Is(err, ErrDeleted) {
		t.Errorf("the first read ends with %v", err)
	}
	if pods, others := f.count("pods"), f.count("configmaps"); pods != 0 || others != 100 || f.oldest("pods") != 100 {
		t.Errorf("there are %d ConfigMaps, and %d Pods from revision %d on", others, pods, f.oldest("pods"))
	}
}
