// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"keelson.io/keelson/cmd/keelsonctl/versions"
)

// guard holds back the steps that could delete a disk, or an older object.
func (v *reverser) guard(ctx context.Context, changes []*change, deleted []*item) error {
	open := slices.DeleteFunc(slices.Clone(changes), func(c *change) bool { return c.result != "" })
	if len(open) == 0 {
		return guardCreations(ctx, v.now, &v.wishes, deleted)
	}
	d, err := readDisks(ctx, v.now, &v.wishes, v.moment)
	if err != nil {
		return errUnchecked(err)
	}
	for _, c := range open {
		both, err := v.sides(c)
		if err != nil {
			return err
		}
		danger, err := d.danger(ctx, c.life, both[0], both[1])
		if err != nil {
			return err
		}
		if danger != "" {
			c.holdBack(danger)
		}
	}
	v.guardAdopted(changes)
	return guardCreations(ctx, v.now, &v.wishes, deleted)
}

// guardAdopted holds back the deletion of a new owner that would take an object of the moment with it.
func (v *reverser) guardAdopted(changes []*change) {
	doomed, freed := map[types.UID]*change{}, map[*life]bool{}
	for _, c := range changes {
		if c.result == "" && c.planned == pruned {
			doomed[c.last().uid] = c
		}
		freed[c.life] = c.result == ""
	}
	for _, l := range v.lives {
		then := l.at(l.then)
		if then == nil || then.uid != l.last().uid || freed[l] {
			continue
		}
		for _, uid := range l.last().owners {
			if owner := doomed[uid]; owner != nil {
				owner.holdBack(fmt.Sprintf("it has adopted the older %s, which would go with it: to take that back, give --include %[1]s", l.name()))
			}
		}
	}
}

// guardCreations holds back a StatefulSet that would delete claims which have outlived it.
func guardCreations(ctx context.Context, now *stored, w *wishes, all []*item) (err error) {
	var d *disks
	for _, i := range all {
		if i.result != "" || !i.is(statefulSets) || i.existsAgain() || now.From.Snapshot != "" {
			continue
		}
		if d == nil {
			if d, err = readDisks(ctx, now, w, versions.Newest); err != nil {
				return errUnchecked(err)
			}
		}
		set, err := now.decode(i.life, i.known)
		if err != nil {
			return err
		}
		danger, err := d.danger(ctx, i.life, nil, set)
		if err != nil {
			return err
		}
		if danger != "" {
			i.holdBack(danger)
		}
	}
	return nil
}

func errUnchecked(err error) error {
	return fmt.Errorf("nothing is changed, because the claims can't be checked for a loss of data: %w", err)
}
