// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package schedule

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"keelson.io/keelson/test/agekey"
)

func TestOtherRecipientsLeadToASnapshot(t *testing.T) {
	f := newFixture(t)
	file := filepath.Join(t.TempDir(), "recipients")
	newKey := func() {
		key, err := agekey.Generate()
		if err == nil {
			err = os.WriteFile(file, []byte(key.Recipient().String()), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	settle := func(snapshots int) {
		t.Helper()
		f.clock.Advance(time.Second)
		for range 3 {
			f.step(t.Context())
		}
		f.want(snapshots)
	}
	restart := func(to string) {
		f.runner = &runner{Options: f.Options}
		f.Location.EncryptTo = to
	}
	settle(1)
	newKey()
	restart(file)
	settle(2)
	restart(file)
	settle(2)

	newKey()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	go func() {
		if f.clock.BlockUntilContext(ctx, 1) == nil {
			f.clock.Advance(time.Minute)
		}
	}()
	if f.wait(ctx, nil, time.Hour); ctx.Err() != nil {
		t.Fatal("the schedule does not notice the new file")
	}
	settle(3)

	restart(file + ".missing")
	if _, err := f.try(t.Context()); err == nil {
		t.Error("a missing file of recipients is no error")
	}
	restart("")
	settle(4)
}
