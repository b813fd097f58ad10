// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package object

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"sync"
)

const (
	magic       = "\x00k8s"
	methodAt    = len(magic)
	sumAt       = methodAt + 1
	headerBytes = sumAt + crc32.Size

	methodStored   = 0
	methodDeflated = 1

	// maxContentBytes bounds the memory that a frame can claim. kube-apiserver compresses at most 1472 KiB; the rest is
	// room for later releases.
	maxContentBytes = 16 << 20
)

var (
	errCorrupt = errors.New("the compressed value is corrupt")
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	// inflaters are kept because each has a window of 32 KiB, which is more than most objects have.
	inflaters = sync.Pool{New: func() any { return flate.NewReader(nil) }}
)

// IsFrame reports whether a value begins as a frame does.
func IsFrame(value []byte) bool { return bytes.HasPrefix(value, []byte(magic)) }

// FrameContent returns what a frame contains. Any other value is returned as it is.
func FrameContent(value []byte) ([]byte, error) {
	if !IsFrame(value) {
		return value, nil
	}
	if len(value) < headerBytes {
		return nil, errCorrupt
	}
	body := value[headerBytes:]
	if crc32.Update(crc32.Checksum(value[:sumAt], castagnoli), castagnoli, body) != binary.LittleEndian.Uint32(value[sumAt:]) {
		return nil, errCorrupt
	}
	switch method := value[methodAt]; method {
	case methodStored:
		return body, nil
	case methodDeflated:
		return inflate(body)
	default:
		return nil, fmt.Errorf("the value is compressed with algorithm %d, which needs a newer release of keelson", method)
	}
}

// inflate returns the content of a compressed body.
func inflate(body []byte) ([]byte, error) {
	size, n := binary.Uvarint(body)
	if n <= 0 {
		return nil, errCorrupt
	}
	if size > maxContentBytes {
		return nil, fmt.Errorf("the value would decompress to %d bytes, which exceeds the limit of %d", size, maxContentBytes)
	}
	stream := bytes.NewReader(body[n:])
	inflater := inflaters.Get().(io.Reader)
	defer inflaters.Put(inflater)
	if err := inflater.(flate.Resetter).Reset(stream, nil); err != nil {
		return nil, err
	}
	content := make([]byte, size)
	if _, err := io.ReadFull(inflater, content); err != nil {
		return nil, errCorrupt
	}
	if more, err := inflater.Read(make([]byte, 1)); more > 0 || !errors.Is(err, io.EOF) || stream.Len() > 0 {
		return nil, errCorrupt
	}
	return content, nil
}
