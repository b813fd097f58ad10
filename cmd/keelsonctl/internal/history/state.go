// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package history

import (
	"context"
	"maps"
	"slices"

	"keelson.io/keelson/cmd/keelsonctl/internal/cli"
	"keelson.io/keelson/cmd/keelsonctl/versions"
)

// State returns the selected objects at a point in time by their keys. short are the resources that are left out, since
// their versions of that time are missing.
func (o *Reader) State(ctx context.Context, selections []versions.Selection, at versions.Moment) (all map[string]versions.Version, short []string, err error) {
	all = map[string]versions.Version{}
	for _, s := range selections {
		_, err := o.Read(ctx, versions.Query{Selection: s, Since: at, Until: at}, func(v versions.Version) error {
			all[v.Key] = v
			return nil
		})
		if err != nil {
			return nil, nil, err
		}
	}
	short, err = o.CheckHistory(ctx, at)
	o.WarnOfShort(short)
	maps.DeleteFunc(all, func(_ string, v versions.Version) bool {
		return slices.Contains(short, cli.ResourceName(v.Object.Group, v.Object.Resource))
	})
	return all, short, err
}
