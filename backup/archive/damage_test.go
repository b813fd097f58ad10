// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestDamage checks that Verify and Fetch find each kind of damage, say what it is, and leave no file.
func TestDamage(t *testing.T) {
	f := newFixture(t)
	f.fill()
	for _, format := range []Format{FormatEtcd, FormatNative} {
		place := openDir(t)
		before, err := Append(t.Context(), place, f.file(format), origin(time.Now()), 0)
		if err != nil {
			t.Fatal(err)
		}
		f.put("greeting", "good morning")
		m, err := Append(t.Context(), place, f.file(format), origin(time.Now()), 0)
		if err != nil {
			t.Fatal(err)
		}
		path := func(name string) string { return filepath.Join(place.String(), name) }
		read := func(name string) []byte {
			data, err := os.ReadFile(path(name))
			if err != nil {
				t.Fatal(err)
			}
			return data
		}
		data, manifest := read(m.dataName()), read(m.Name+manifestSuffix)
		flipped := func(at int) []byte {
			changed := bytes.Clone(data)
			changed[at] ^= 1
			return changed
		}
		rename := func(of *Manifest) []byte {
			return bytes.ReplaceAll(read(of.Name+manifestSuffix), []byte(before.Name), []byte(m.Name))
		}
		for _, test := range []struct {
			name           string
			data, manifest []byte
			want           string
		}{
			{"cut short", data[:len(data)-1], manifest, "is truncated"},
			{"cut in half", data[:len(data)/2], manifest, "is truncated"},
			{"longer", append(bytes.Clone(data), 0), manifest, "is larger than"},
			{"empty", nil, manifest, "is empty"},
			{"first bit", flipped(0), manifest, "has changed since it was stored"},
			{"a bit in the middle", flipped(len(data) / 2), manifest, "has changed since it was stored"},
			{"last bit", flipped(len(data) - 1), manifest, "has changed since it was stored"},
			{"another format", bytes.Repeat([]byte("x"), len(data)), manifest, "has changed since it was stored"},
			{"manifest of another snapshot", data, read(before.Name + manifestSuffix), "describes a different snapshot"},
			{"renamed manifest", data, rename(before), m.dataName()},
			{"empty manifest", data, nil, "is not valid JSON"},
			{"manifest cut short", data, manifest[:len(manifest)/2], "is not valid JSON"},
			{"newer manifest", data, bytes.Replace(manifest, []byte(`"version": 1`), []byte(`"version": 2`), 1), "use a newer keelson"},
		} {
			if err := errors.Join(os.WriteFile(path(m.dataName()), test.data, 0o600), os.WriteFile(path(m.Name+manifestSuffix), test.manifest, 0o600)); err != nil {
				t.Fatal(err)
			}
			_, _, err := verified(t, place, m.Name, OpenOptions{})
			if err == nil || !strings.Contains(err.Error(), test.want) || !errors.Is(err, ErrDamaged) && test.name != "newer manifest" {
				t.Errorf("%s, %s: %v", format, test.name, err)
			}
		}
		lies := *m
		lies.HashKV++
		if err := errors.Join(os.WriteFile(path(m.dataName()), data, 0o600)); err != nil {
			t.Fatal(err)
		}
		rewrite(t, place, m.Name, &lies)
		_, _, err = verified(t, place, m.Name, OpenOptions{})
		if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "does not match the data") {
			t.Errorf("%s, a manifest that lies: %v", format, err)
		}
	}
}

// TestChangedStore saves a store in which a disk or another program has changed a value. No member would accept this
// snapshot, so there must be an error instead.
func TestChangedStore(t *testing.T) {
	f := newFixture(t)
	f.fill()
	path, place := f.file(FormatNative), openDir(t)
	db, err := sql.Open("sqlite", path)
	if err != nil {
		t.Fatal(err)
	}
	_, err = db.ExecContext(t.Context(), "UPDATE stored SET value = CAST('hallo' AS BLOB) WHERE value = CAST('hello' AS BLOB)")
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	if _, err := Append(t.Context(), place, path, origin(time.Now()), 0); !errors.Is(err, ErrDamaged) {
		t.Errorf("Append: %v", err)
	}
	if _, err := openBare(t, path); !errors.Is(err, ErrDamaged) {
		t.Errorf("Open: %v", err)
	}
	if left, err := place.List(t.Context()); err != nil || len(left) > 0 {
		t.Errorf("%v is left: %v", left, err)
	}
}

// liar is a place that returns other bytes than it was given.
type liar struct{ Backend }

func (l liar) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	r, err := l.Backend.Open(ctx, name)
	return struct {
		io.Reader
		io.Closer
	}{io.MultiReader(strings.NewReader("x"), r), r}, err
}

// interrupted is a place whose caller is stopped when it opens or puts an object with an ending. Like the client of an
// S3 server, it removes nothing for a context that has ended.
type interrupted struct {
	Backend
	opens, puts string
	stop        context.CancelFunc
}

func (i interrupted) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	if i.opens != "" && strings.HasSuffix(name, i.opens) {
		i.stop()
		return nil, ctx.Err()
	}
	return i.Backend.Open(ctx, name)
}

func (i interrupted) Put(ctx context.Context, name string, r io.Reader) error {
	err := i.Backend.Put(ctx, name, r)
	if i.puts != "" && strings.HasSuffix(name, i.puts) {
		i.stop()
		return errors.Join(err, ctx.Err())
	}
	return err
}

func (i interrupted) Remove(ctx context.Context, name string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return i.Backend.Remove(ctx, name)
}

// TestSaveInterrupted stops Append while it reads the data back, and while it stores the manifest. Nothing may be left.
func TestSaveInterrupted(t *testing.T) {
	f := newFixture(t)
	f.fill()
	for _, backend := range []interrupted{{opens: FormatNative.suffix()}, {puts: manifestSuffix}} {
		ctx, stop := context.WithCancel(t.Context())
		place := openDir(t)
		backend.Backend, backend.stop = place, stop
		if _, err := Append(ctx, place.With(backend), f.file(FormatNative), origin(time.Now()), 0); !errors.Is(err, context.Canceled) {
			t.Errorf("Append: %v", err)
		}
		if left, err := place.List(t.Context()); err != nil || len(left) > 0 {
			t.Errorf("%v is left: %v", left, err)
		}
	}
}

// TestSaveRefuses checks that Append stores nothing of a file that is no database or is damaged, nor in a place that
// returns other bytes.
func TestSaveRefuses(t *testing.T) {
	f := newFixture(t)
	f.fill()
	place := openDir(t)
	if _, err := Append(t.Context(), place.With(liar{place}), f.file(FormatEtcd), origin(time.Now()), 0); !errors.Is(err, ErrDamaged) {
		t.Errorf("a place that lies: %v", err)
	}
	m, err := Append(t.Context(), openDir(t), f.file(FormatEtcd), origin(time.Now()), 0)
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{"text": strings.Repeat("no database ", 1000), "empty": ""} {
		path := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Append(t.Context(), place, path, m.Origin, 0); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if left, err := place.List(t.Context()); err != nil || len(left) > 0 {
		t.Errorf("%v is left: %v", left, err)
	}
	if _, err := Append(t.Context(), place, "/no/such/file", m.Origin, 0); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a missing file: %v", err)
	}
}
