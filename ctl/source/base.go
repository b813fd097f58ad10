// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"
	"time"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/ctl/etcdwal"
	"keelson.io/keelson/internal/cmdline"
	"keelson.io/keelson/internal/fsutil"
	"keelson.io/keelson/repair"
	"keelson.io/keelson/repair/salvage"
	"keelson.io/keelson/sqlstore/boltfile"
)

// Base names the state from which the replay of a WAL begins.
type Base struct {
	Reading
	// Arg is a snapshot, or etcd's own file. It is empty for a WAL that begins with its cluster.
	Arg string
	WAL *etcdwal.WAL
	// NamesEnd says that the user has named a point in the WAL, so a file beyond the WAL can't be taken whole.
	NamesEnd bool
}

// WithBase is WithSnapshot for a replay. A file of etcd without a hash is compared with the WAL, and salvaged if it is
// corrupt.
func (p *Locations) WithBase(ctx context.Context, b Base, fn func(*Snapshot) error) error {
	b.hasWAL = true
	choice := &baseChoice{Base: b, locations: p, fn: fn}
	if b.Arg == "" {
		return choice.useEmpty(ctx)
	}
	if isEtcdsOwn(b.Arg) { // bbolt must not see it before it is checked
		return choice.useFile(ctx, b.Arg, func() error { return p.WithSnapshot(ctx, b.Arg, b.Reading, choice.use) })
	}
	return p.WithSnapshot(ctx, b.Arg, b.Reading, func(s *Snapshot) error {
		if s.Manifest != nil {
			return fn(s)
		}
		file, err := s.Database(ctx)
		if err != nil {
			return err
		}
		if file.Format == archive.FormatEtcd && file.Hash == archive.HashNone { // it was compressed
			return choice.useFile(ctx, file.Path, func() error { return choice.use(s) })
		}
		return fn(s)
	})
}

// isEtcdsOwn says whether a path is a plain bbolt file without a hash, or what is left of etcd's file in its place.
func isEtcdsOwn(path string) bool {
	const sector = 512
	isInPlace := strings.HasSuffix(cmdline.Absolute(path), "/snap/db")
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		_, err = os.Stat(filepath.Dir(path))
		return isInPlace && err == nil
	}
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	isBolt, _ := boltfile.IsBackend(path) // whoever reads it gets the error
	return isInPlace || (isBolt && info.Size()%sector == 0)
}

type baseChoice struct {
	Base
	locations *Locations
	fn        func(*Snapshot) error
	unchecked []string // of the file or the rows that were chosen
}

func (c *baseChoice) use(s *Snapshot) error {
	s.Unchecked = c.unchecked
	return c.fn(s)
}

func (c *baseChoice) useEmpty(ctx context.Context) error {
	span, err := c.WAL.Scan(ctx, 0, math.MaxUint64)
	if err != nil {
		return err
	}
	if !span.Whole {
		return fmt.Errorf("the WAL in %s can't be replayed without a snapshot, because its first entries are missing or its cluster was "+
			"created by a restore. Pass a snapshot, or the file that 'keelsonctl doctor --data-dir' recommends", c.WAL.Dir)
	}
	return c.useSalvaged(ctx, new(salvage.Base), nil)
}

// useFile calls useWhole for a sound file.
func (c *baseChoice) useFile(ctx context.Context, path string, useWhole func() error) error {
	if c.needsHash && !c.skipHashCheck {
		return fmt.Errorf("the snapshot %s has no hash, which is normal for etcd's member/snap/db. "+
			"Pass --skip-hash-check to check the file against the WAL instead", c.Arg)
	}
	file, err := salvage.Open(ctx, path)
	if err != nil {
		return err
	}
	defer file.Close()
	wal, err := file.ReadWAL(ctx, c.WAL.Reader)
	if err != nil {
		return err
	}
	sound, fault := file.Check(ctx, wal)
	switch {
	case fault == nil && sound.IsAhead && c.NamesEnd:
		fault = fmt.Errorf("the bbolt file's last applied entry, %d, is missing from the WAL", sound.Index)
	case fault == nil:
		if err := c.judge(sound.Doubts, wal.Damage); err != nil {
			return err
		}
		c.unchecked = sound.Unchecked
		return useWhole()
	case !salvage.IsDamage(fault):
		return fault
	}
	base, err := file.FindBase(ctx, wal)
	if salvage.IsDamage(err) && c.AllowUnchecked {
		if alone, err := file.Check(ctx, nil); err == nil {
			c.unchecked = alone.Unchecked
			c.locations.env.Warn(fmt.Sprintf("the file %s failed its check but is used as it is (--allow-unchecked), so objects may be "+
				"missing or wrong: %v", c.Arg, fault))
			return useWhole()
		}
	}
	if salvage.IsDamage(err) {
		return fmt.Errorf("the file %s is corrupt, or does not belong to this WAL: %w. "+
			"Its rows can't be salvaged: %w.\n%s\nPass a snapshot instead of this file. See %s for where to find one",
			c.Arg, fault, err, repair.First, repair.Runbook)
	} else if err != nil {
		return err
	}
	c.locations.env.Warn(fmt.Sprintf("the file %s can't be used as it is, so only the rows that can be salvaged are used: %v",
		c.Arg, fault))
	if err := c.judge(base.Doubts, fault); err != nil {
		return err
	}
	c.unchecked = base.Unchecked
	return c.useSalvaged(ctx, base, &Salvaged{Revision: base.Revision, Index: base.Index, Uncompared: base.Uncompared, Highest: file.Highest})
}

// judge leaves doubts to a person, if a fault shows that the disk has lost blocks.
func (c *baseChoice) judge(doubts salvage.Doubts, fault error) error {
	switch {
	case len(doubts) == 0:
	case fault == nil, c.AllowUnchecked:
		c.locations.env.Warn(fmt.Sprint(doubts, ". If there was a power cut, reapply these objects from their original manifests"))
	default:
		return fmt.Errorf("in the file %s, %s.\n%s\nPass a snapshot instead of this file (see %s). "+
			"If you have no snapshot, add --allow-unchecked, and then reapply these objects from their original manifests",
			c.Arg, doubts, repair.First, repair.Runbook)
	}
	return nil
}

// Salvaged describes the rows that were taken from a corrupt file.
type Salvaged struct {
	// Revision and Index are those of the last row. They are 0 if the WAL needs none.
	Revision int64  `json:"revision"`
	Index    uint64 `json:"index"`
	// Uncompared counts the values that are older than the WAL.
	Uncompared int `json:"uncompared_values"`
	// Highest is the highest revision on any page of the file.
	Highest int64 `json:"highest_revision"`
}

// HasRows is false for nil.
func (s *Salvaged) HasRows() bool { return s != nil && s.Index > 0 }

func (c *baseChoice) useSalvaged(ctx context.Context, base *salvage.Base, salvaged *Salvaged) (err error) {
	scratch, err := fsutil.NewScratch(c.TempDir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, scratch.Remove()) }()
	path := filepath.Join(scratch.Dir(), "base")
	if err := base.Write(ctx, path); err != nil {
		return SpaceError(err)
	}
	return c.locations.WithSnapshot(ctx, path, c.Reading, func(s *Snapshot) error {
		m, err := s.Describe(ctx)
		if err != nil {
			return err
		}
		m.ClusterID = archive.ID(c.WAL.ClusterID)
		m.Time = time.Time{} // that of the temporary file
		m.Name = "none: the WAL begins at entry 1"
		if base.Index > 0 {
			m.Name = fmt.Sprintf("the rows of %s up to revision %d", c.Arg, base.Revision)
		}
		s.Arg = "the base of the replay"
		s.Salvaged = salvaged
		return c.use(s)
	})
}

// checkPages checks a file of etcd that has neither a hash nor its WAL. Commands that only read go on with a warning.
func (s *Snapshot) checkPages(ctx context.Context, path string) error {
	file, err := salvage.Open(ctx, path)
	if err != nil {
		return err
	}
	defer file.Close()
	sound, err := file.Check(ctx, nil)
	if err == nil {
		s.Unchecked = sound.Unchecked
	}
	if !salvage.IsDamage(err) {
		return err
	}
	if !s.needsHash || s.AllowUnchecked {
		s.env.Warn(fmt.Sprintf("%s is corrupt, so objects may be missing or wrong: %v", s.Arg, err))
		return nil
	}
	return fmt.Errorf("%w: %w.\n%s\nIf the file is etcd's member/snap/db, run the restore again and pass etcd's data directory with "+
		"--etcd-wal, as described in %s",
		archive.ErrDamaged, err, repair.First, repair.Runbook)
}
