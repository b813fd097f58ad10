// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"context"
	"errors"
	"testing"

	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/versions"
)

// restarting is a member that masks a Secret with another key in each read.
type restarting struct {
	versions.Source
	starts uint64
}

func (r *restarting) Read(_ context.Context, _ versions.Query, fn func(versions.Version) error) (versions.Period, error) {
	r.starts++
	return versions.Period{MaskID: r.starts}, fn(versions.Version{Key: "secret", Revision: int64(r.starts), Value: []byte("mask"), StoredSize: 9})
}

func TestMasksOfTwoMembersAreNotCompared(t *testing.T) {
	reader := &history.Reader{Source: &restarting{}}
	c := comparison{Reader: reader, spool: reader.NewSpool(), objects: map[string]*sides{}}
	for side, want := range []error{nil, versions.ErrDeleted} {
		if _, err := c.read(t.Context(), []versions.Selection{{}}, versions.Newest, side); !errors.Is(err, want) {
			t.Errorf("side %d: %v, want %v", side, err, want)
		}
	}
}
