// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package object

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"hash/crc32"
	"slices"
	"strings"
	"testing"
)

// framed returns a frame with a right checksum.
func framed(method byte, body []byte) []byte {
	head := append([]byte(magic), method)
	sum := crc32.Checksum(slices.Concat(head, body), castagnoli)
	return append(binary.LittleEndian.AppendUint32(head, sum), body...)
}

// compressed returns the body for a content, which claims to have size bytes.
func compressed(t testing.TB, content []byte, size int) []byte {
	t.Helper()
	body := bytes.NewBuffer(binary.AppendUvarint(nil, uint64(size)))
	w, err := flate.NewWriter(body, flate.BestSpeed)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Write(content); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return body.Bytes()
}

func TestContent(t *testing.T) {
	content := bytes.Repeat([]byte("a Pod, "), 20000)
	body := compressed(t, content, len(content))
	for name, test := range map[string]struct {
		value []byte
		err   string
	}{
		"no frame":            {value: content},
		"stored":              {value: framed(methodStored, content)},
		"compressed":          {value: framed(methodDeflated, body)},
		"only the magic":      {[]byte(magic), "corrupt"},
		"no size":             {framed(methodDeflated, nil), "corrupt"},
		"a cut stream":        {framed(methodDeflated, body[:len(body)-1]), "corrupt"},
		"bytes after it":      {framed(methodDeflated, append(slices.Clone(body), 0)), "corrupt"},
		"more than it claims": {framed(methodDeflated, compressed(t, content, 10)), "corrupt"},
		"less than it claims": {framed(methodDeflated, compressed(t, content, len(content)+1)), "corrupt"},
		"a terabyte":          {framed(methodDeflated, compressed(t, content, 1<<40)), "exceeds the limit"},
		"another algorithm":   {framed(2, body), "needs a newer release"},
	} {
		got, err := FrameContent(test.value)
		unpacked := err == nil && bytes.Equal(got, content)
		if test.err == "" && !unpacked {
			t.Errorf("%s: %d bytes, %v; want the content", name, len(got), err)
		}
		refused := got == nil && err != nil && strings.Contains(err.Error(), test.err)
		if test.err != "" && !refused {
			t.Errorf("%s: %d bytes, %v; want an error with %q", name, len(got), err, test.err)
		}
	}
}

func TestEveryChangedByteIsNoticed(t *testing.T) {
	value := framed(methodDeflated, compressed(t, []byte("replicas: 3"), 11))
	for i := len(magic); i < len(value); i++ {
		changed := slices.Clone(value)
		changed[i] ^= 1
		if got, err := FrameContent(changed); err == nil {
			t.Errorf("with byte %d changed, the content is %q", i, got)
		}
	}
}

// FuzzContent sets the checksum right, so that the bytes reach the decoder.
func FuzzContent(f *testing.F) {
	f.Add(compressed(f, []byte("a Pod"), 5))
	f.Fuzz(func(t *testing.T, body []byte) {
		content, err := FrameContent(framed(methodDeflated, body))
		if err != nil {
			return
		}
		size, _ := binary.Uvarint(body)
		if uint64(len(content)) != size || size > maxContentBytes {
			t.Errorf("%d bytes from a frame that claims %d", len(content), size)
		}
	})
}
