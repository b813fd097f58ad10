// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"time"

	"github.com/klauspost/compress/zstd"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(t testing.TB, elem ...string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(elem...))
	must(t, err)
	return data
}

func putObject(t testing.TB, place Place, name string, data []byte) {
	t.Helper()
	must(t, place.Put(t.Context(), name, bytes.NewReader(data)))
}

// written returns what a writer makes of data.
func written(t testing.TB, data []byte, open func(io.Writer) (io.WriteCloser, error)) []byte {
	t.Helper()
	var out bytes.Buffer
	w, err := open(&out)
	must(t, err)
	_, err = w.Write(data)
	must(t, errors.Join(err, w.Close()))
	return out.Bytes()
}

func gzipped(t testing.TB, data []byte) []byte {
	return written(t, data, func(w io.Writer) (io.WriteCloser, error) { return gzip.NewWriterLevel(w, gzip.BestSpeed) })
}

func zstded(t testing.TB, data []byte) []byte {
	return written(t, data, func(w io.Writer) (io.WriteCloser, error) { return zstd.NewWriter(w) })
}

// zipped returns an archive in which each file has data.
func zipped(t testing.TB, data []byte, names ...string) []byte {
	t.Helper()
	var out bytes.Buffer
	z := zip.NewWriter(&out)
	for _, name := range names {
		w, err := z.Create(name)
		if err == nil && !strings.HasSuffix(name, "/") {
			_, err = w.Write(data)
		}
		must(t, err)
	}
	must(t, z.Close())
	return out.Bytes()
}

// streamed is a place whose objects are streams, as those of a bucket are. They end in err, if it is not nil, after
// 1000 bytes.
type streamed struct {
	Backend
	err error
}

func (r streamed) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	body, err := r.Backend.Open(ctx, name)
	stream := io.Reader(body)
	if r.err != nil {
		stream = io.MultiReader(io.LimitReader(body, 1000), iotest.ErrReader(r.err))
	}
	return struct {
		io.Reader
		io.Closer
	}{stream, body}, err
}

// verified finds, opens and verifies a snapshot, which must leave no temporary file.
func verified(t *testing.T, place Place, name string, o OpenOptions) (m *Manifest, f *File, err error) {
	t.Helper()
	if o.TempDir == "" {
		o.TempDir = t.TempDir()
	}
	s, err := Find(t.Context(), place, name)
	if err == nil {
		f, err = s.Open(t.Context(), o)
	}
	if err == nil {
		m, err = f.Verify(t.Context())
		must(t, f.Close())
	}
	if left, err := os.ReadDir(o.TempDir); err != nil || len(left) > 0 {
		t.Errorf("%s: %v is left: %v", name, left, err)
	}
	return m, f, err
}

// stored saves a snapshot of the store in a new place, and returns the data.
func (f *fixture) stored(format Format) (Place, *Manifest, []byte) {
	f.Helper()
	place := openDir(f.T)
	m, err := Append(f.Context(), place, f.file(format), origin(time.Now()), 0)
	must(f, err)
	return place, m, readFile(f, place.String(), m.dataName())
}

// TestAnyForm reads snapshots of both formats as other tools store them, under names that say nothing or lie.
func TestAnyForm(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.fill()
	_, want, etcd := f.stored(FormatEtcd)
	for hash, data := range map[Hash][]byte{HashAtEnd: etcd, HashOfRows: readFile(t, f.file(FormatNative))} {
		for name, object := range map[string][]byte{
			"plain.zip": data, "gzip.db": gzipped(t, data), "zstd": zstded(t, data), "zip.v1.32.json": zipped(t, data, "snapshot"),
			"of macOS":          zipped(t, data, "a/", "a/db", "__MACOSX/a/._db"),
			"a name outside":    zipped(t, data, "../../db"),
			"gzip in two parts": append(gzipped(t, data[:999]), gzipped(t, data[999:])...),
			"zstd in gzip":      gzipped(t, zstded(t, data)),
			LatestName:          gzipped(t, data),
		} {
			place := openDir(t)
			putObject(t, place, name, object)
			for _, place := range []Place{place, place.With(streamed{Backend: place})} {
				m, file, err := verified(t, place, name, OpenOptions{})
				if err != nil || file.Hash != hash || !want.describes(m) || m.Name != name || m.Size != int64(len(object)) {
					t.Errorf("%s in a %T is %+v, %+v: %v", name, place.backend, file, m, err)
				}
			}
		}
	}
}

// TestNoSnapshot checks that each object that can't be read gets its own error, and that only damage is called so.
func TestNoSnapshot(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.fill()
	_, _, data := f.stored(FormatEtcd)
	tarred := written(t, data, func(w io.Writer) (io.WriteCloser, error) {
		out := tar.NewWriter(w)
		return out, out.WriteHeader(&tar.Header{Name: "db", Size: int64(len(data))})
	})
	flipped := func(data []byte) []byte {
		data = bytes.Clone(data)
		data[len(data)/2] ^= 1
		return data
	}
	huge := bytes.Clone(data)
	binary.LittleEndian.PutUint64(huge[56:], 1<<62) // the number of pages
	for name, test := range map[string]struct {
		object  []byte
		want    string
		damaged bool
	}{
		"two files":       {zipped(t, data, "a", "b"), `contains 2 files, such as "a" and "b"`, false},
		"no file":         {zipped(t, nil), "contains no file", false},
		"zip in gzip":     {gzipped(t, zipped(t, data, "a")), "archive (zip)", false},
		"three layers":    {gzipped(t, zstded(t, zstded(t, data))), "archive (zstd)", false},
		"tar":             {gzipped(t, tarred), "archive (tar)", false},
		"xz":              {[]byte("\xfd7zXZ\x00 and more"), "archive (xz)", false},
		"text":            {[]byte("some text"), "neither an etcd snapshot", false},
		"zeros":           {gzipped(t, make([]byte, 1<<20)), "neither an etcd snapshot", false},
		"a huge header":   {gzipped(t, huge), "the limit is 64 GiB", false},
		"its first bytes": {data[:100], "is corrupt", true},
		"empty":           {nil, "is empty", true},
		"a changed byte":  {gzipped(t, flipped(data)), "SHA-256", true},
		"changed gzip":    {flipped(gzipped(t, data)), "cannot be decompressed", true},
		"changed zip":     {flipped(zipped(t, data, "a")), "cannot be decompressed", true},
		"gzip, cut short": {gzipped(t, data)[:1000], "cannot be decompressed", true},
		"zstd, cut short": {zstded(t, data)[:1000], "cannot be decompressed", true},
		"zip, cut short":  {zipped(t, data, "a")[:1000], "cannot be decompressed", true},
	} {
		place := openDir(t)
		putObject(t, place, name, test.object)
		for _, place := range []Place{place, place.With(streamed{Backend: place})} {
			_, _, err := verified(t, place, name, OpenOptions{})
			if err == nil || !strings.Contains(err.Error(), test.want) || errors.Is(err, ErrDamaged) != test.damaged {
				t.Errorf("%s in a %T: %v", name, place.backend, err)
			}
		}
	}
	for _, object := range [][]byte{data, gzipped(t, data), zipped(t, data, "a"), zstded(t, data)} {
		place := openDir(t)
		putObject(t, place, "cut", object)
		if _, _, err := verified(t, place.With(streamed{place, ErrUnreachable}), "cut", OpenOptions{}); Reason(err) != "unreachable" {
			t.Errorf("a download of %s that is cut: %v", kindOf(object), err)
		}
	}
}

// endless is a place whose objects never end.
type endless struct {
	Backend
	first, again []byte
}

func (e endless) Open(context.Context, string) (io.ReadCloser, error) {
	r, w := io.Pipe()
	go func() {
		for _, err := w.Write(e.first); err == nil; _, err = w.Write(e.again) {
		}
	}()
	return r, nil
}

// TestBomb reads an archive that begins with a good snapshot, and never ends.
//
// It is not parallel. A process that another test starts has all open files of this process until it has loaded its
// program, and such a file would make the unmount fail.
func TestBomb(t *testing.T) {
	f := newFixture(t)
	_, _, data := f.stored(FormatEtcd)
	place := openDir(t)
	bomb := endless{place, gzipped(t, data), gzipped(t, make([]byte, 1<<20))}
	if _, _, err := verified(t, place.With(bomb), "bomb", OpenOptions{}); err == nil || !strings.Contains(err.Error(), "that its header states") {
		t.Errorf("on a large disk: %v", err)
	}
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=1m"); err != nil {
		t.Skipf("can't mount a small file system (it takes root): %v", err)
	}
	defer func() { must(t, syscall.Unmount(dir, 0)) }()
	for _, first := range [][]byte{bomb.first, zipped(t, data, "a")} {
		bomb.first = first
		if _, _, err := verified(t, place.With(bomb), "bomb", OpenOptions{TempDir: dir}); !errors.Is(err, ErrNoSpace) || errors.Is(err, syscall.ENOSPC) {
			t.Errorf("%s on a small disk, which must not become full: %v", kindOf(first), err)
		}
	}
}

// TestHashes checks that a file is said to match a hash only if it has one.
func TestHashes(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.fill()
	_, _, etcd := f.stored(FormatEtcd)
	native := readFile(t, f.file(FormatNative))
	change := func(data []byte, from, to string) []byte { return bytes.ReplaceAll(data, []byte(from), []byte(to)) }
	for name, test := range map[string]struct {
		object []byte
		ignore bool
		doubt  string // empty: it is damaged
	}{
		"without its hash":     {etcd[:len(etcd)-32], false, "has no hash"},
		"with a part of it":    {etcd[:len(etcd)-10], false, "no complete hash"},
		"with a line break":    {append(bytes.Clone(etcd), '\n'), false, "no complete hash"},
		"without its sum":      {change(native, "content_sum", "content_sun"), false, "has no hash"},
		"changed":              {change(etcd, "hello", "hallo"), false, ""},
		"changed, ignored":     {change(etcd, "hello", "hallo"), true, "does not match the SHA-256"},
		"changed rows":         {change(native, "hello", "hallo"), true, ""},
		"without its last row": {etcd[:len(etcd)-32-4096], true, ""},
	} {
		place := openDir(t)
		putObject(t, place, name, test.object)
		_, file, err := verified(t, place, name, OpenOptions{IgnoreWrongHash: test.ignore})
		if test.doubt == "" {
			if !errors.Is(err, ErrDamaged) {
				t.Errorf("%s is %+v: %v", name, file, err)
			}
			continue
		}
		if err != nil || file.Hash != HashNone || !strings.Contains(file.Doubt, test.doubt) {
			t.Errorf("%s is %+v: %v", name, file, err)
		}
	}
}

// TestBesideManifest puts other files beside a manifest. Each is read itself, and has the manifest only if it has its
// content.
func TestBesideManifest(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.fill()
	for _, format := range []Format{FormatEtcd, FormatNative} {
		place, want, data := f.stored(format)
		f.put("greeting", string(format))
		_, other, otherData := f.stored(format)
		name := want.dataName()
		putObject(t, place, name+".1", data[:100])
		putObject(t, place, name+".2", otherData)
		if _, _, err := verified(t, place, name+".1", OpenOptions{}); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: a broken copy: %v", format, err)
		}
		if m, _, err := verified(t, place, name+".2", OpenOptions{}); err != nil || m.Revision != other.Revision || m.Name != name+".2" {
			t.Errorf("%s: another snapshot is %+v: %v", format, m, err)
		}
		if _, _, err := verified(t, place, name+".3", OpenOptions{}); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: a missing file: %v", format, err)
		}
		must(t, place.Remove(t.Context(), name))
		for object, content := range map[string][]byte{
			name + ".gz": gzipped(t, data), want.Name + ".zip": zipped(t, data, name), name: gzipped(t, data), name + ".zst": zstded(t, data),
		} {
			putObject(t, place, object, content)
			for _, arg := range []string{object, want.Name, want.Name + manifestSuffix} {
				if m, _, err := verified(t, place, arg, OpenOptions{}); err != nil || m.Name != want.Name || m.ClusterID != want.ClusterID {
					t.Errorf("%s as %s is %+v: %v", object, arg, m, err)
				}
			}
			putObject(t, place, object, gzipped(t, otherData))
			if _, _, err := verified(t, place, want.Name, OpenOptions{}); !errors.Is(err, ErrDamaged) {
				t.Errorf("%s with other content: %v", object, err)
			}
			must(t, place.Remove(t.Context(), object))
		}
		putObject(t, place, name, data)
		must(t, place.Remove(t.Context(), want.Name+manifestSuffix))
		if m, _, err := verified(t, place, want.Name, OpenOptions{}); err != nil || !want.describes(m) || !m.Time.Equal(want.Time) {
			t.Errorf("%s without its manifest is %+v: %v", format, m, err)
		}
	}
}

// FuzzUnpack checks that no object makes the unpacker panic, or write much more than the object's header states.
func FuzzUnpack(f *testing.F) {
	bolt := make([]byte, 1024)
	sqlite := make([]byte, 1024)
	copy(bolt[16:], "\xed\xda\x0c\xed\x02\x00\x00\x00\x00\x02")
	copy(sqlite, "SQLite format 3\x00\x02")
	for _, data := range [][]byte{bolt, sqlite} {
		for _, object := range [][]byte{data, gzipped(f, data), zstded(f, data), zipped(f, data, "db")} {
			f.Add(object)
		}
	}
	f.Fuzz(func(t *testing.T, object []byte) {
		u := &unpacker{ctx: t.Context(), dir: t.TempDir()}
		if u.unpack(bytes.NewReader(object)) != nil {
			return
		}
		if db := readFile(t, u.path()); !kindOf(db).isDatabase() || int64(len(db)) > statedSize(db)+spareBytes {
			t.Errorf("%d bytes of the kind %q were written", len(db), kindOf(db))
		}
	})
}

// TestLinkInFolder checks that a snapshot whose data was moved to another disk, and linked, is still listed and read.
func TestLinkInFolder(t *testing.T) {
	t.Parallel()
	place, want, _ := newFixture(t).stored(FormatEtcd)
	path := filepath.Join(place.String(), want.dataName())
	moved := filepath.Join(t.TempDir(), "moved")
	must(t, errors.Join(os.Rename(path, moved), os.Symlink(moved, path)))
	if all, err := List(t.Context(), place); err != nil || len(all) != 1 {
		t.Errorf("the list is %+v: %v", all, err)
	}
	if m, f, err := verified(t, place, want.Name, OpenOptions{}); err != nil || m.Name != want.Name || f.Hash != HashOfManifest {
		t.Errorf("the snapshot is %+v: %v", m, err)
	}
}
