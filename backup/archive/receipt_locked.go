// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
)

// An amendment is a receipt that a locked bucket takes as a new object. The numbers in the names count down, so that a
// listing of one name finds the last one, however many there are.
const (
	amendmentPrefix = "rehearsals/receipt-"
	amendmentName   = amendmentPrefix + "%09d.json"
	amendmentsAbove = 1_000_000_000
)

// amend stores a receipt under a new name. refusal is the bucket's answer to the usual one.
func (r *Receipt) amend(ctx context.Context, place Place, refusal error) error {
	amendment := storedReceipt{Receipt: *r}
	switch first, err := readReceipt(ctx, place, receiptName); {
	case err == nil:
		amendment.Amends = first.Time
	case errors.Is(err, fs.ErrNotExist): // no lock is the cause
		return refusal
	case !errors.Is(err, ErrDamaged):
		return err
	}
	last, err := lastAmendmentName(ctx, place)
	if err != nil {
		return err
	}
	number := amendmentsAbove
	if last != "" {
		if _, err := fmt.Sscanf(last, amendmentPrefix+"%d", &number); err != nil {
			return fmt.Errorf("the object %s in %s is not numbered like a rehearsal result. Remove the object", last, place)
		}
	}
	for range attempts { // a rehearsal on another machine may have taken the name
		number--
		if err = putJSON(ctx, place, fmt.Sprintf(amendmentName, number), amendment); !IsDenied(err) {
			break
		}
	}
	return err
}

// lastAmendment returns nil if there is none, or if the bucket may not be listed.
func lastAmendment(ctx context.Context, place Place) (*storedReceipt, error) {
	name, err := lastAmendmentName(ctx, place)
	switch {
	case IsDenied(err), errors.Is(err, errDirectoryBucket):
		return nil, nil
	case err != nil, name == "":
		return nil, err
	}
	return readReceipt(ctx, place, name)
}

// lastAmendmentName returns "" if there is none.
func lastAmendmentName(ctx context.Context, place Place) (string, error) {
	first, err := place.Select(ctx, Query{Prefix: amendmentPrefix, Limit: 1})
	if err != nil || len(first) == 0 {
		return "", err
	}
	return first[0].Name, nil
}
