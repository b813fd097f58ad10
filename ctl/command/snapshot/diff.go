// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/sqlstore/sqldb"
)

func (a *app) snapshotDiff(p *source.Locations) *cobra.Command {
	dir := ""
	cmd := &cobra.Command{
		Use:   "diff SNAPSHOT SNAPSHOT",
		Short: "Count the objects that differ between two snapshots",
		Long: `The output counts, by resource, the objects that were added, changed and removed from the first
snapshot to the second.

The exit code is 0 if the snapshots have the same objects, 1 if they differ, and 2 after an error.`,
		Example: `  # Compare an older snapshot with the newest one
  keelsonctl snapshot diff /backups/20261218T120000Z-cdf818194e3a8c32-9f3a01bc /backups/latest`,
		Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			changes, err := a.diffSnapshots(cmd.Context(), p, dir, args[0], args[1])
			if err == nil {
				err = a.printDiff(changes)
			}
			if err == nil && len(changes) > 0 {
				err = cli.ErrDifferent
			}
			return cli.ComparisonError(err)
		},
	}
	source.AddTempDir(cmd, &dir)
	a.Needs(cmd).Compares = true
	return cmd
}

// change counts the objects of a resource that differ.
type change struct {
	Resource string `json:"resource"`
	Added    int64  `json:"added"`
	Changed  int64  `json:"changed"`
	Removed  int64  `json:"removed"`
}

func (a *app) printDiff(changes []change) error {
	if len(changes) == 0 && a.Output == cli.FormatTable {
		_, err := fmt.Fprintln(a.Err, "no differences")
		return err
	}
	t := cli.Table{Header: []string{"RESOURCE", "ADDED", "CHANGED", "REMOVED"}}
	for _, c := range changes {
		t.Rows = append(t.Rows, []string{
			c.Resource, strconv.FormatInt(c.Added, 10), strconv.FormatInt(c.Changed, 10), strconv.FormatInt(c.Removed, 10),
		})
	}
	return a.Print(changes, t)
}

// diffSnapshots compares two snapshots. It holds about 50 bytes of memory for each object.
func (a *app) diffSnapshots(ctx context.Context, p *source.Locations, dir, first, second string) ([]change, error) {
	seed := maphash.MakeSeed()
	var sides []map[uint64]object
	for _, arg := range []string{first, second} {
		err := p.WithSnapshot(ctx, arg, source.Reading{TempDir: dir}, func(s *source.Snapshot) error {
			objects, err := readObjects(ctx, s, seed)
			sides = append(sides, objects)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return compareObjects(sides[0], sides[1]), nil
}

// object is an object of a snapshot: its resource, and a hash of its value.
type object struct {
	resource *string // shared by the objects of a resource
	value    uint64
}

// readObjects returns the objects of a snapshot by hashes of their keys.
func readObjects(ctx context.Context, s *source.Snapshot, seed maphash.Seed) (map[uint64]object, error) {
	file, err := s.Database(ctx)
	if err != nil {
		return nil, err
	}
	objects, names := map[uint64]object{}, map[string]*string{}
	err = archive.Scan(ctx, file.Path, func(r sqldb.Row) error {
		key := maphash.Bytes(seed, r.Key)
		if r.Tombstone {
			delete(objects, key)
			return nil
		}
		name := "other"
		if k, ok := registry.Parse(string(r.Key)); ok {
			name = cli.ResourceName(k.Group, k.Resource)
		}
		if names[name] == nil {
			names[name] = &name
		}
		objects[key] = object{names[name], maphash.Bytes(seed, r.Value)}
		return nil
	})
	return objects, s.Failed(err)
}

func compareObjects(before, after map[uint64]object) []change {
	changes := map[string]*change{}
	of := func(o object) *change {
		if changes[*o.resource] == nil {
			changes[*o.resource] = &change{Resource: *o.resource}
		}
		return changes[*o.resource]
	}
	for key, o := range after {
		switch old, ok := before[key]; {
		case !ok:
			of(o).Added++
		case old.value != o.value:
			of(o).Changed++
		}
	}
	for key, o := range before {
		if _, ok := after[key]; !ok {
			of(o).Removed++
		}
	}
	all := make([]change, 0, len(changes))
	for c := range maps.Values(changes) {
		all = append(all, *c)
	}
	slices.SortFunc(all, func(a, b change) int { return cmp.Compare(a.Resource, b.Resource) })
	return all
}
