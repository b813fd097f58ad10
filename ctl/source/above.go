// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"errors"
	"fmt"
	"strconv"

	"keelson.io/keelson/backup/restore"
)

// AboveNumber reads the value of --above. If that is no number, it names a store.
func AboveNumber(text string) (revision int64, isNumber bool, err error) {
	revision, err = strconv.ParseInt(text, 10, 64)
	if errors.Is(err, strconv.ErrSyntax) {
		return 0, false, nil
	}
	if revision < 0 || revision > restore.MaxFloor {
		return 0, true, fmt.Errorf("--above %s is out of range. The revision must be between 0 and %d", text, int64(restore.MaxFloor))
	}
	return revision, true, nil
}
