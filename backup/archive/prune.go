// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/jonboulle/clockwork"
)

// PruneOptions say what Prune removes.
type PruneOptions struct {
	// ClusterID of the cluster whose snapshots count. Those of others stay.
	ClusterID ID
	Policy    Policy
	// Verified is the name of a snapshot that was just saved or verified. Others are read back when it matters.
	Verified string
	// Clock tells which snapshots are from the future.
	Clock clockwork.Clock
	// DryRun makes all checks and returns the same snapshots, but removes nothing.
	DryRun bool
	// Log names snapshots that stay whatever the policy says. It is nil only for a location without a LogFolder.
	Log LogNeeds
}

// LogNeeds tells which snapshots the WAL archive needs. walarchive.Retention implements it.
type LogNeeds interface {
	// Needs returns the names of some of a cluster's snapshots, which are given the oldest first.
	Needs(ctx context.Context, place Place, snapshots []*Manifest) ([]string, error)
}

// Prune removes the snapshots of a cluster that the policy does not keep, and returns them. It removes a manifest and
// the one object that the manifest names, and nothing else. It first reads the newest snapshot back, and removes
// nothing if that is corrupt, or if it does not supersede one of the others: it is of another store, or empty. If a
// restore with a bump lies between the two, only the other one stays.
//
// left says of each snapshot that the policy does not count why it stays. Others has the objects that belong to no
// snapshot. Errors: ErrDamaged, ErrOtherStore, ctx's, or one of the location.
func Prune(ctx context.Context, place Place, o PruneOptions) (removed []Snapshot, left []string, err error) {
	found, err := list(ctx, place)
	if err != nil {
		return nil, nil, err
	}
	now := o.Clock.Now()
	ours := slices.DeleteFunc(found.snapshots, func(s Snapshot) bool { return s.ClusterID != o.ClusterID || s.Time.After(now) })
	var counted []Snapshot
	var manifests []*Manifest // of counted
	for i, s := range ours {
		data := found.data[s.Name]
		m, err := ReadManifest(ctx, place, s.Name)
		if err == nil {
			err = m.names(s, data)
		}
		switch {
		case err == nil:
			counted = append(counted, s)
			manifests = append(manifests, m)
		case errors.Is(err, fs.ErrNotExist): // pruned since
		case unusable(err) && i == len(ours)-1 && slices.Contains(o.Policy.keep(ours), false):
			return nil, left, fmt.Errorf(unverified, err)
		case unusable(err), errors.Is(err, errRenamed):
			left = append(left, fmt.Sprintf("%s is kept: %v", data.Name, err))
		default:
			return nil, left, err
		}
	}
	counted, manifests = o.ownSide(counted, manifests)
	old, stay, err := o.choose(ctx, place, counted, manifests)
	left = append(left, stay...)
	if err != nil || o.DryRun {
		return old, left, err
	}
	for i, s := range old {
		if err := Remove(ctx, place, s); err != nil {
			return old[:i], left, err
		}
	}
	return old, left, nil
}

// ownSide leaves out the snapshots of a cluster that has run beside that of the verified one, or else of the newest.
// It also leaves out the last one of each other timeline, by which its members know that they were left behind.
func (o *PruneOptions) ownSide(all []Snapshot, manifests []*Manifest) (own []Snapshot, described []*Manifest) {
	last := map[ID]*Manifest{}
	var side *Manifest
	for _, m := range manifests {
		last[m.Timeline] = m
		if side == nil || side.Name != o.Verified {
			side = m
		}
	}
	for i, m := range manifests {
		otherTimeline := side.Timeline != 0 && m.Timeline != 0 && m.Timeline != side.Timeline
		isLastTrace := otherTimeline && m == last[m.Timeline]
		if !isLastTrace && !m.RanBeside(side.Timeline, side.Descent) {
			own = append(own, all[i])
			described = append(described, m)
		}
	}
	return own, described
}

const unverified = "nothing was pruned, because the newest snapshot cannot be verified: %w"

var errRenamed = errors.New("its manifest refers to a different file")

// names returns an error unless the manifest is that of a listed snapshot and of its data.
func (m *Manifest) names(s Snapshot, data Object) error {
	switch {
	case m.ClusterID != s.ClusterID:
		return fmt.Errorf("%w: the manifest of %s belongs to the cluster %s", ErrDamaged, s.Name, m.ClusterID)
	case data.Name != m.dataName():
		return fmt.Errorf("%w, %s", errRenamed, m.dataName())
	case data.Size != m.Size:
		return fmt.Errorf("%w or was compressed later: %s has %d bytes, but its manifest records %d",
			ErrDamaged, data.Name, data.Size, m.Size)
	}
	return nil
}

// choose returns the snapshots that the policy does not keep, if the newest one can stand for them, and says which
// others stay.
func (o *PruneOptions) choose(ctx context.Context, place Place, all []Snapshot, manifests []*Manifest) (old []Snapshot, left []string, err error) {
	keep := o.Policy.keep(all)
	if !slices.Contains(keep, false) {
		return nil, nil, nil
	}
	var needed []string
	if o.Log != nil {
		if needed, err = o.Log.Needs(ctx, place, manifests); err != nil {
			return nil, nil, fmt.Errorf("nothing was pruned, because the WAL archive cannot be listed: %w", err)
		}
	}
	newest := manifests[len(manifests)-1]
	for i, m := range manifests {
		switch {
		case keep[i] || m.Name == o.Verified:
		case slices.Contains(needed, m.Name):
			left = append(left, m.dataName()+" is kept, because the WAL archive needs it")
		case newest.Supersedes(m):
			old = append(old, all[i])
		case newest.bumpedAbove(m):
			left = append(left, m.dataName()+" is kept, because the cluster has since been restored to data that does not "+
				"descend from this snapshot")
		default:
			return nil, nil, fmt.Errorf("nothing was pruned in %s, because the newest snapshot %s does not supersede the snapshot %s: %w",
				place, newest.summary(), m.summary(), ErrOtherStore)
		}
	}
	if len(old) > 0 && newest.Name != o.Verified {
		if err := newest.ReadBack(ctx, place); err != nil {
			return nil, nil, fmt.Errorf(unverified, err)
		}
	}
	return old, left, nil
}
