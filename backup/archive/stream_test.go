// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/sqldb"
)

// stream stores the fixture's store without a file.
func (f *fixture) stream(place Place, o Origin, timeline ID) (*Manifest, error) {
	return AppendStore(f.Context(), place, f.store, func(*sqlstore.Snapshot) (Origin, ID) { return o, timeline })
}

// TestStreamedManifest compares a streamed snapshot with one that is made from a file of the same store, and with a
// survey of the stored data.
func TestStreamedManifest(t *testing.T) {
	for name, fill := range map[string]func(f *fixture){
		"empty":   func(*fixture) {},
		"objects": (*fixture).fill,
		"only a compaction is left": func(f *fixture) {
			f.put("a", "b")
			f.remove("a", "")
			f.compact(f.store.Revision())
		},
		"members": func(f *fixture) { // etcd's file sorts their ids as text
			for _, id := range []uint64{0x9, 0x10, 0xf000000000000000, 0xa} {
				f.index++
				member := sqlstore.Member{ID: id, Name: fmt.Sprint(id), PeerURLs: []string{fmt.Sprint("http://member-", id)}}
				must(f, f.store.ApplyMembership(f.index, 1, sqlstore.MembershipChange{Put: &member}))
			}
			f.fill()
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			fill(f)
			o, place := origin(time.Now()), openDir(t)
			got, err := f.stream(place, o, 7)
			must(t, err)
			_, _, err = verified(t, place, got.Name, OpenOptions{})
			must(t, err)
			surveyed, err := Survey(t.Context(), filepath.Join(place.String(), got.dataName()))
			must(t, err)
			if diff := cmp.Diff(surveyed, got.Content); diff != "" {
				t.Errorf("the stored data has another content: %s", diff)
			}
			want, err := Append(t.Context(), openDir(t), f.file(FormatEtcd), o, 7)
			must(t, err)
			want.Name = got.Name // it ends in a random number
			text, err := want.encode()
			must(t, err)
			if diff := cmp.Diff(string(text), string(readFile(t, place.String(), got.Name+manifestSuffix))); diff != "" {
				t.Errorf("a file gets another manifest: %s", diff)
			}
		})
	}
}

func TestStreamIsEncrypted(t *testing.T) {
	f := newFixture(t)
	f.fill()
	key := newAgeKey(t)
	place := keyed(t, t.TempDir(), key.public, key.file)
	m, err := f.stream(place, origin(time.Now()), 0)
	must(t, err)
	_, _, err = verified(t, place, m.Name, OpenOptions{})
	must(t, err)
	if bytes.Contains(readFile(t, place.String(), m.dataName()), []byte("greeting")) {
		t.Error("the data is plain")
	}
}

// fullPlace runs out of space within each object.
type fullPlace struct{ Backend }

func (p fullPlace) Put(ctx context.Context, name string, r io.Reader) error {
	return p.Backend.Put(ctx, name, io.MultiReader(io.LimitReader(r, 100_000), iotest.ErrReader(ErrNoSpace)))
}

// cutPlace loses its connection during each listing.
type cutPlace struct{ Backend }

func (cutPlace) Select(context.Context, Query) ([]Object, error) {
	return nil, fmt.Errorf("%w: %w", ErrUnreachable, io.EOF)
}

// TestStreamIsAdmittedLast stores so much that most of it is sent before the admission.
func TestStreamIsAdmittedLast(t *testing.T) {
	f, other := newFixture(t), newFixture(t)
	f.objects(40, strings.Repeat("v", 100_000))
	other.fill()
	usedBy := func(owner *fixture) Place {
		place := openDir(t)
		_, err := owner.stream(place, origin(time.Now().Add(-time.Hour)), 0)
		must(t, err)
		return place
	}
	for name, test := range map[string]struct {
		place Place
		want  error
	}{
		"refused":           {usedBy(other), ErrOtherStore},
		"full":              {Place{backend: fullPlace{usedBy(f)}}, ErrFull},
		"full, and refused": {Place{backend: fullPlace{usedBy(other)}}, ErrOtherStore},
		"not listed":        {Place{backend: cutPlace{usedBy(f)}}, ErrUnreachable},
	} {
		before := filesOf(t, test.place)
		_, err := f.stream(test.place, origin(time.Now()), 0)
		if !errors.Is(err, test.want) {
			t.Errorf("%s: got %v, want %v", name, err, test.want)
		}
		if errors.Is(err, ErrOtherStore) && errors.Is(err, ErrNoSpace) {
			t.Errorf("%s: the schedule would prune after this error: %v", name, err)
		}
		if after := filesOf(t, test.place); !slices.Equal(before, after) {
			t.Errorf("%s: the place has %v instead of %v", name, after, before)
		}
	}
}

// TestStreamOfCorruptStore changes a value in the file of a store.
func TestStreamOfCorruptStore(t *testing.T) {
	o := sqlstore.Options{DB: sqldb.Options{Path: filepath.Join(t.TempDir(), "keelson.db"), Clock: clockwork.NewRealClock()}}
	must(t, sqldb.Build(t.Context(), o.DB, func(b *sqldb.Builder) error {
		value := append(make([]byte, 100_000), "hello"...)
		return b.Add(sqldb.Row{Revision: 2, Key: []byte("key"), Value: value, CreateRevision: 2, Version: 1})
	}))
	changed := bytes.ReplaceAll(readFile(t, o.DB.Path), []byte("hello"), []byte("jello"))
	must(t, os.WriteFile(o.DB.Path, changed, 0o600))
	store, err := sqlstore.Open(t.Context(), o)
	must(t, err)
	defer func() { _ = store.Close(context.Background()) }() // it may report the corruption
	place := openDir(t)
	must(t, os.Mkdir(place.String(), 0o700))
	_, err = (&fixture{T: t, store: store}).stream(place, origin(time.Now()), 0)
	if !errors.Is(err, ErrDamaged) || store.Corruption() == nil {
		t.Errorf("the snapshot ends with %v, and the store has noted %v", err, store.Corruption())
	}
	if left := filesOf(t, place); len(left) > 0 {
		t.Errorf("%v is left", left)
	}
}
