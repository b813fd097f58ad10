// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"
)

// receiptName is that of the only Receipt in a place. A fixed name costs its readers no listing.
const receiptName = "rehearsal.json"

// Receipt is the result of the last rehearsal of a restore. It has no key or value of the store.
type Receipt struct {
	Time time.Time `json:"time"`
	// Error is empty if the rehearsal has passed.
	Error string `json:"error,omitempty"`
	// Revision is that of the latest moment, and Seconds the time that its restore has taken.
	Revision int64   `json:"revision,omitempty"`
	Seconds  float64 `json:"seconds,omitempty"`
}

// Store replaces the receipt in a place. Errors: those of the place.
func (r *Receipt) Store(ctx context.Context, place Place) error {
	text, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return fmt.Errorf("archive: %w", err)
	}
	if err := place.Put(ctx, receiptName, bytes.NewReader(text)); err != nil {
		return err
	}
	if f, ok := place.(*folder); ok { // root may rehearse, and the members must read the result
		return fileError(os.Chmod(filepath.Join(f.dir, receiptName), 0o644))
	}
	return nil
}

// ReadReceipt returns the receipt in a place. Errors: fs.ErrNotExist, ErrDamaged, or one of the place.
func ReadReceipt(ctx context.Context, place Place) (*Receipt, error) {
	body, err := place.Open(ctx, receiptName)
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(io.LimitReader(body, maxManifestBytes))
	if err := errors.Join(err, body.Close()); err != nil {
		return nil, err
	}
	r := new(Receipt)
	if json.Unmarshal(text, r) != nil || r.Time.IsZero() {
		return nil, fmt.Errorf("%w: %s in %s is no receipt of a rehearsal", ErrDamaged, receiptName, place)
	}
	return r, nil
}
