// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/versions"
)

// counted is a source whose reads all show in one line of progress.
type counted struct {
	Source
	status *cli.Status
}

// Read implements versions.Source.
func (c *counted) Read(ctx context.Context, q versions.Query, fn func(versions.Version) error) (versions.Period, error) {
	defer c.status.Show()()
	return c.Source.Read(ctx, q, func(v versions.Version) error {
		c.status.Add(1)
		return fn(v)
	})
}
