// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"sync"
)

// put stores the body of a database, which has size bytes, and notes the size and the hash of the data.
func (m *Manifest) put(ctx context.Context, place Place, body io.Reader, size int64) error {
	out, in := io.Pipe()
	var encoding sync.WaitGroup
	encoding.Go(func() {
		in.CloseWithError(place.keys.through(in, func(w io.Writer) error { return m.Format.encode(w, body) }))
	})
	sent := &digest{r: out, sum: sha256.New()}
	err := place.Put(ctx, m.dataName(), sent)
	_ = out.Close() // ends encode; never fails
	encoding.Wait()
	m.Size, m.SHA256 = sent.n, sent.String()
	m.DatabaseSize = size
	if m.Format == FormatEtcd {
		m.DatabaseSize += sha256.Size
	}
	if errors.Is(err, ErrNoSpace) {
		return fmt.Errorf("%w (%s): %w", ErrFull, place, err)
	}
	return err
}

// gate is a body that ends in io.EOF only if atEnd agrees. Until then, no place finishes the object.
//
// The place only learns that the body has failed. It would report the cause as a failure of its own, or take a cause
// that wraps io.EOF for the end of the data.
type gate struct {
	r     io.Reader
	atEnd func() error
	ended bool
	err   error // of r or of atEnd
}

var errBodyFailed = errors.New("the snapshot was given up before it was stored")

// Read implements io.Reader.
func (g *gate) Read(p []byte) (n int, err error) {
	if !g.ended {
		if n, err = g.r.Read(p); err == nil {
			return n, nil
		}
		if err == io.EOF { //nolint:errorlint // only a bare io.EOF is the end of the data
			err = g.atEnd()
		}
		g.ended, g.err = true, err
	}
	if g.err != nil {
		return 0, errBodyFailed
	}
	return n, io.EOF
}
