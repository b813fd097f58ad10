// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"archive/zip"
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"keelson.io/keelson/internal/space"
)

const (
	// maxUnpackedBytes bounds a database that comes without a manifest. etcd advises stores of at most 8 GiB.
	maxUnpackedBytes = 64 << 30
	// spareBytes is how much longer than its header says a database may be. etcd grows its file in steps of 16 MiB.
	spareBytes = 64 << 20
	// maxWindowBytes is the largest window that the program zstd reads without a flag.
	maxWindowBytes = 128 << 20
)

// unpacker writes the database that an object holds to a file in a directory of its own.
type unpacker struct {
	ctx  context.Context
	dir  string
	ring keyring
	// recipients of the manifest beside the object, if there is one.
	recipients []string
	failed     error // of reading the object, which says nothing about its content
}

// path is that of the database.
func (u *unpacker) path() string { return filepath.Join(u.dir, "db") }

// unpack takes an object that is a database, plain or compressed once. A native snapshot is compressed already, so one
// more layer of zstd is taken, too. Any of these may be encrypted.
func (u *unpacker) unpack(object io.Reader) error {
	r := bufio.NewReaderSize(&errorRecorder{object, u}, headerBytes)
	head, _ := r.Peek(headBytes) // see failed
	if kindOf(head) == kindAge {
		plain, err := u.ring.decrypt(r, u.recipients)
		if errors.Is(err, ErrNoKey) {
			return err
		} else if err != nil {
			return cmp.Or(u.failed, fmt.Errorf("%w: the file cannot be decrypted (%w)", ErrDamaged, err))
		}
		object = plain
		r = bufio.NewReaderSize(plain, headerBytes)
		if head, err = r.Peek(headBytes); err != nil && !errors.Is(err, io.EOF) {
			return cmp.Or(u.failed, unreadable(err))
		}
	}
	var err error
	switch kindOf(head) {
	case kindZip:
		err = u.unzip(object, r)
	case kindGzip:
		var d *gzip.Reader
		if d, err = gzip.NewReader(r); err != nil {
			err = unreadable(err)
		} else {
			err = u.content(d, true)
		}
	case kindZstd:
		err = u.unzstd(r, true)
	default:
		err = u.content(r, false)
	}
	if u.failed != nil {
		return u.failed
	}
	return errors.Join(u.ctx.Err(), err)
}

// errorRecorder notes the errors of an object. A decompressor would report them as corruption.
type errorRecorder struct {
	io.Reader
	u *unpacker
}

// Read implements io.Reader.
func (w *errorRecorder) Read(p []byte) (int, error) {
	n, err := w.Reader.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		w.u.failed = err
	}
	return n, err
}

// unreadable marks the error of a decompressor.
func unreadable(err error) error {
	if errors.Is(err, zstd.ErrWindowSizeExceeded) || errors.Is(err, zstd.ErrDecoderSizeExceeded) || errors.Is(err, zip.ErrAlgorithm) {
		return fmt.Errorf("keelson cannot read the compression of this file: %w. Unpack it and pass the snapshot inside", err)
	}
	return fmt.Errorf("%w: the file cannot be decompressed or decrypted (%w)", ErrDamaged, err)
}

// unzstd writes the content of a stream of zstd.
func (u *unpacker) unzstd(r io.Reader, outermost bool) error {
	d, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindowBytes))
	if err != nil {
		return unreadable(err)
	}
	defer d.Close()
	return u.content(d, outermost)
}

// unzip writes the only file of a zip archive. Its index is at its end, so an object that is no file is stored first.
func (u *unpacker) unzip(object, r io.Reader) error {
	f, ok := object.(*os.File)
	if !ok {
		path := filepath.Join(u.dir, "zip")
		limit, err := u.room(0)
		if err == nil {
			err = u.write(path, r, limit, fmt.Errorf("%w: the zip archive is larger than the %s that may be written to %s",
				ErrNoSpace, size(limit), u.dir))
		}
		if err != nil {
			return err
		}
		if f, err = os.Open(path); err != nil {
			return fileError(err)
		}
		defer func() {
			_ = f.Close()       // it was only read
			_ = os.Remove(path) // it goes with the directory at the latest
		}()
	}
	info, err := f.Stat()
	if err != nil {
		return fileError(err)
	}
	z, err := zip.NewReader(f, info.Size())
	if err != nil && !errors.Is(err, zip.ErrInsecurePath) { // no name of the archive is used
		return unreadable(err)
	}
	file, err := onlyFile(z)
	if err != nil {
		return err
	}
	content, err := file.Open()
	if err != nil {
		return unreadable(err)
	}
	return errors.Join(u.content(content, true), content.Close())
}

// onlyFile returns the file of an archive that has one, beside directories and the notes that macOS adds.
func onlyFile(z *zip.Reader) (*zip.File, error) {
	var files []*zip.File
	for _, f := range z.File {
		if !f.FileInfo().IsDir() && !strings.HasPrefix(f.Name, "__MACOSX/") {
			files = append(files, f)
		}
	}
	const encrypted = 1 // among the flags
	switch {
	case len(files) == 0:
		return nil, errors.New("the zip archive contains no file")
	case len(files) > 1:
		return nil, fmt.Errorf("the zip archive contains %d files, such as %.100q and %.100q. Unpack it and pass the snapshot inside",
			len(files), files[0].Name, files[1].Name)
	case files[0].Flags&encrypted != 0:
		return nil, errors.New("the zip archive is encrypted. Unpack it and pass the snapshot inside")
	}
	return files[0], nil
}

// content writes a database, or with mayNest one that zstd has compressed. The header of a database states its size, so
// an archive that would unpack to too much is refused after its first bytes.
func (u *unpacker) content(from io.Reader, mayNest bool) error {
	r := bufio.NewReaderSize(from, headerBytes)
	head, err := r.Peek(headerBytes)
	switch k := kindOf(head); {
	case err != nil && !errors.Is(err, io.EOF):
		return unreadable(err)
	case k == kindZstd && mayNest:
		return u.unzstd(&reader{ctx: u.ctx, r: io.LimitReader(r, maxUnpackedBytes)}, false)
	case !k.isDatabase():
		return refuse(head)
	}
	stated := statedSize(head)
	limit, err := u.room(stated)
	if err != nil {
		return err
	}
	if limit < stated+spareBytes {
		return u.write(u.path(), r, limit, fmt.Errorf("%w: the snapshot unpacks to more than the %s that may be written to %s",
			ErrNoSpace, size(limit), u.dir))
	}
	return u.write(u.path(), r, stated+spareBytes,
		fmt.Errorf("the snapshot unpacks to more than the limit, which is the %s that its header states plus a margin of %s",
			size(stated), size(spareBytes)))
}

// room returns how many bytes may be written, or an error if that is less than need. A tenth of the free space is left,
// because the disk may be a member's.
func (u *unpacker) room(need int64) (int64, error) {
	if need > maxUnpackedBytes {
		return 0, fmt.Errorf("the snapshot would unpack to %s, but the limit is %s. "+
			"Unpack or download it manually, and pass the resulting file",
			size(need), size(maxUnpackedBytes))
	}
	free, err := space.Free(u.dir)
	if err != nil {
		return 0, err
	}
	room := min(free-free/10, maxUnpackedBytes+spareBytes)
	if need > room {
		return 0, fmt.Errorf("%w: the snapshot would unpack to %s, but the limit is 90%% of the %s that are free in %s",
			ErrNoSpace, size(need), size(free), u.dir)
	}
	return room, nil
}

// write writes a new file, and returns tooLong if r has more than limit bytes.
func (u *unpacker) write(path string, r io.Reader, limit int64, tooLong error) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return fileError(err)
	}
	n, err := io.Copy(f, &reader{ctx: u.ctx, r: io.LimitReader(r, limit+1)})
	var failed *os.PathError
	switch {
	case errors.As(err, &failed), u.ctx.Err() != nil:
		err = fileError(err)
	case err != nil:
		err = unreadable(err)
	case n > limit:
		err = tooLong
	}
	return errors.Join(err, fileError(f.Close()))
}

func size(bytes int64) string { return humanize.IBytes(uint64(bytes)) }
