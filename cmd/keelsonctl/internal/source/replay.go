// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"fmt"
	"os"
	"strings"

	"keelson.io/keelson/internal/backup/restore"
	"keelson.io/keelson/sqlstore/archive"
)

// Survey lists the snapshots and the log of the place that an argument names.
func (p *Places) Survey(ctx context.Context, arg string) (*restore.Backups, error) {
	if info, err := os.Stat(arg); err == nil && !info.IsDir() {
		return nil, fmt.Errorf("%s is a file, and has one moment: name the place that has the snapshots and the log", arg)
	} else if err != nil {
		arg = strings.TrimSuffix(arg, "/"+archive.LatestName)
	}
	place, err := p.OpenExisting(ctx, arg)
	if err != nil {
		return nil, err
	}
	return restore.Survey(ctx, place)
}
