// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ship

import (
	"context"
	"slices"
)

// rekey opens the location anew if a file of recipients has changed. It is called between the choice of entries and
// their packing. So no entry after the first snapshot for a new key is encrypted to the old one. While a file can't be
// read, the last keys stay, and the schedule reports the failure.
func (t *term) rekey(ctx context.Context) error {
	if now, err := t.Location.Recipients(ctx, t.Clock); err == nil && !slices.Equal(now, t.recipients) {
		t.recipients = now
		t.disconnect()
	}
	return t.connect(ctx)
}
