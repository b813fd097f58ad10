// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"context"
	"database/sql"
	"errors"
)

// errOversized ends the trial of SkipOversized.
var errOversized = errors.New("past: the versions exceed the size of the history")

// SkipOversized gives a resource up if its versions alone exceed the size of the history. They would push the versions
// of other resources out, and then be deleted themselves. Nothing but compressing them tells whether they fit, so each
// must pass all of them to add, and return add's error. If each fails, the resource is not given up.
func (r *Run) SkipOversized(ctx context.Context, resource string, each func(add func(*Version) error) error) {
	trial := newPacker()
	var data []byte
	var size int64
	err := each(func(v *Version) error {
		if trial.add(v); trial.full() {
			data = trial.pack(data[:0])
			size += int64(len(data))
		}
		if size > r.s.opts.Retention.Bytes {
			return errOversized
		}
		return nil
	})
	if !errors.Is(err, errOversized) {
		return
	}
	lost := losses{}
	lost.addEarly(resource, crowdedSuffix, r.revision)
	if r.s.write(ctx, "record what does not fit", func(tx *sql.Tx) error { return lost.record(ctx, tx) }) {
		r.leave(lost)
	}
}
