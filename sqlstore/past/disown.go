// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"context"
	"database/sql"
	"errors"
	"io/fs"
	"os"
)

// Disown lets a file that is not open stay with its store, which is about to get a new id. Errors: those of the file,
// if there is one.
func Disown(ctx context.Context, path string) error { return setOwnerOfFile(ctx, path, unnamed) }

func setOwnerOfFile(ctx context.Context, path string, owner string) error {
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	db, err := openFile(ctx, path)
	if err != nil {
		return err
	}
	return errors.Join(transact(ctx, db, func(tx *sql.Tx) error { return setOwner(ctx, tx, owner) }), db.Close())
}
