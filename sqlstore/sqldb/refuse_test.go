// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"bytes"
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
)

// written creates and closes a database of n rows, and returns its options.
func written(t *testing.T, n int) Options {
	t.Helper()
	o := testOptions(t)
	db := open(t, o)
	must(t, db.Write(batchOf(1, n)))
	must(t, db.Close(context.Background()))
	return o
}

// alter runs a script on the file, as an SQLite tool would.
func alter(t *testing.T, path, script string) {
	t.Helper()
	c, err := openConn(path, modeCreate)
	must(t, err)
	must(t, c.Script(script))
	c.Close()
}

// TestOpenRefuses checks that a foreign, newer or damaged file is refused with an error that names it, and is not
// changed.
func TestOpenRefuses(t *testing.T) {
	for _, test := range []struct {
		name  string
		spoil func(t *testing.T, path string)
		want  error
	}{
		{"newer schema", func(t *testing.T, path string) { alter(t, path, "PRAGMA user_version = 99") }, ErrNewerSchema},
		{"foreign database", func(t *testing.T, path string) {
			must(t, os.Remove(path))
			alter(t, path, "CREATE TABLE theirs (x)")
		}, ErrForeignFile},
		{"no database", func(t *testing.T, path string) { must(t, os.WriteFile(path, bytes.Repeat([]byte("x"), 8192), 0o600)) }, ErrCorrupt},
		{"truncated", func(t *testing.T, path string) {
			info, err := os.Stat(path)
			must(t, err)
			must(t, os.Truncate(path, info.Size()/2))
		}, ErrCorrupt},
	} {
		t.Run(test.name, func(t *testing.T) {
			o := written(t, 500)
			test.spoil(t, o.Path)
			before, err := os.ReadFile(o.Path)
			must(t, err)
			_, err = Open(t.Context(), o)
			if !errors.Is(err, test.want) || !strings.Contains(err.Error(), o.Path) {
				t.Errorf("open: %v, want %v and the file's name", err, test.want)
			}
			after, err := os.ReadFile(o.Path)
			must(t, err)
			if !bytes.Equal(before, after) {
				t.Error("the file was changed")
			}
		})
	}
}

// TestDamagedPages checks that reads find damage inside the file and never return it as data.
func TestDamagedPages(t *testing.T) {
	o := written(t, 2000)
	f, err := os.OpenFile(o.Path, os.O_RDWR, 0)
	must(t, err)
	info, err := f.Stat()
	must(t, err)
	half := bytes.Repeat([]byte{0xff}, int(info.Size()/2/DefaultPageSize*DefaultPageSize))
	_, err = f.WriteAt(half, info.Size()/4/DefaultPageSize*DefaultPageSize)
	must(t, err)
	must(t, f.Close())
	db, err := Open(t.Context(), o)
	if err == nil {
		err = db.Load(t.Context(), func([]RowMeta) error { return nil })
		_ = db.Close(context.Background())
	}
	if !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), o.Path) {
		t.Errorf("%v, want %v and the file's name", err, ErrCorrupt)
	}
}

// fastClock runs a hundred times as fast as the machine's clock.
type fastClock struct {
	clockwork.Clock
	start time.Time
}

func (c fastClock) Now() time.Time                       { return c.start.Add(100 * time.Since(c.start)) }
func (fastClock) After(d time.Duration) <-chan time.Time { return time.After(d / 100) }

// TestDamageWhileOpen damages an open database. Reads must fail. The writer must end, although only deletions reach the
// damage.
func TestDamageWhileOpen(t *testing.T) {
	o := testOptions(t)
	o.cacheBytes, o.Clock = 100_000, fastClock{clockwork.NewRealClock(), time.Now()}
	db := open(t, o)
	must(t, db.Write(batchOf(1, 3000)))
	_, err := db.Persist(t.Context())
	must(t, err)
	must(t, db.do(t.Context(), func() error {
		_, err := db.file.WriteAt(bytes.Repeat([]byte{0xff}, 320<<10), 800<<10)
		return err
	}))
	var seqs []int64
	for seq := int64(500); seq < 2000; seq++ {
		seqs = append(seqs, seq)
	}
	if err := db.Read(t.Context(), seqs, func(int, Row) error { return nil }); !errors.Is(err, ErrCorrupt) {
		t.Fatalf("read: %v, want %v", err, ErrCorrupt)
	}
	deleted := make(chan error, 1)
	go func() { deleted <- db.Delete(t.Context(), seqs) }()
	for next := int64(3001); err == nil; next++ {
		if err = db.Write(batchOf(next, 1)); err == nil {
			err = db.Flush(t.Context())
		}
	}
	for _, err := range []error{err, <-deleted, db.Close(context.Background())} {
		if !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), o.Path) {
			t.Errorf("%v, want %v and the file's name", err, ErrCorrupt)
		}
	}
}
