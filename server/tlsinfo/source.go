// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package tlsinfo

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"os"
	"strings"
)

// source holds the contents of one file, or of several files that are only valid together.
type source[T any] struct {
	flags string // the flags that name the files, for messages
	paths []string
	parse func(contents [][]byte) (T, error)

	value    T // parsed from the contents whose sum is loaded
	loaded   digest
	seen     digest // sum of the contents at the last refresh; zero if they could not be read
	rejected digest // sum of contents that can't be used
	fault    string // the last error that was returned
}

type digest [sha256.Size]byte

// refresh reads the files and updates value if they have changed. If they can't be used, value stays and the error says
// why. The same error is returned only once.
func (s *source[T]) refresh() (changed bool, err error) {
	contents, sum, err := readFiles(s.paths)
	s.seen = sum
	if err == nil {
		switch sum {
		case s.loaded:
			s.fault = ""
			return false, nil
		case s.rejected:
			return false, nil
		}
		var value T
		if value, err = s.parse(contents); err == nil {
			s.value, s.loaded, s.rejected, s.fault = value, sum, digest{}, ""
			return true, nil
		}
		s.rejected = sum
	}
	err = fmt.Errorf("%s=%s: %w", s.flags, strings.Join(s.paths, ","), err)
	if err.Error() == s.fault {
		return false, nil
	}
	s.fault = err.Error()
	return false, err
}

// readFiles returns the contents of the files and a checksum over all of them.
func readFiles(paths []string) (contents [][]byte, sum digest, err error) {
	h := sha256.New()
	for _, path := range paths {
		content, err := os.ReadFile(path)
		if err != nil {
			return nil, sum, err
		}
		var size [8]byte
		binary.BigEndian.PutUint64(size[:], uint64(len(content)))
		h.Write(size[:])
		h.Write(content)
		contents = append(contents, content)
	}
	h.Sum(sum[:0])
	return contents, sum, nil
}
