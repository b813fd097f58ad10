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
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// receiptName is that of the Receipt in a location. A bucket that refuses to replace it has amendments, too.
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

// Store replaces the receipt in a location, or amends it in a locked bucket. Errors: those of the location.
func (r *Receipt) Store(ctx context.Context, place Place) error {
	err := putJSON(ctx, place, receiptName, r)
	if IsDenied(err) {
		return r.amend(ctx, place, err)
	}
	if err == nil && place.dir != "" { // root may rehearse, and the members must read the result
		return fileError(os.Chmod(filepath.Join(place.dir, receiptName), 0o644))
	}
	return err
}

// ReadReceipt returns the last receipt in a location. Errors: fs.ErrNotExist, ErrDamaged, or one of the location.
func ReadReceipt(ctx context.Context, place Place) (*Receipt, error) {
	first, err := readReceipt(ctx, place, receiptName)
	if err != nil && !isLost(err) {
		return nil, err
	}
	if place.dir == "" { // only a bucket can be locked
		last, failed := lastAmendment(ctx, place)
		if failed != nil {
			return nil, failed
		}
		if last != nil && last.supersedes(first) {
			return &last.Receipt, nil
		}
	}
	if err != nil {
		return nil, err
	}
	return &first.Receipt, nil
}

// storedReceipt is the content of receiptName, or of an amendment.
type storedReceipt struct {
	Receipt
	// Amends is the Time of the receipt that the bucket has refused to replace.
	Amends time.Time `json:"amends,omitzero"`
}

// supersedes says whether an amendment is later than the receipt of receiptName, which is nil if it is lost. The times
// only name receipts: in a locked bucket, one from a wrong clock would hide all that follow.
func (s *storedReceipt) supersedes(first *storedReceipt) bool {
	return first == nil || first.Time.Equal(s.Amends)
}

// isLost says whether a receipt is missing or corrupt.
func isLost(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, ErrDamaged) }

func putJSON(ctx context.Context, place Place, name string, value any) error {
	text, err := json.MarshalIndent(value, "", "  ")
	if err != nil {
		return fmt.Errorf("archive: %w", err)
	}
	return place.Put(ctx, name, bytes.NewReader(text))
}

func readReceipt(ctx context.Context, place Place, name string) (*storedReceipt, error) {
	body, err := place.Open(ctx, name)
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(io.LimitReader(body, maxManifestBytes))
	if err := errors.Join(err, body.Close()); err != nil {
		return nil, err
	}
	r := new(storedReceipt)
	if json.Unmarshal(text, r) != nil || r.Time.IsZero() {
		return nil, fmt.Errorf("%w: the file %s in %s is not a valid rehearsal result", ErrDamaged, name, place)
	}
	return r, nil
}
