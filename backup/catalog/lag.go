// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"time"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/walarchive"
)

// lagName is that of a Lag in a backup location.
const lagName = "not-shared.json"

// maxLagBytes is many times the size of a Lag.
const maxLagBytes = 64 << 10

// Lag is a follower's note in its backup location: the leader stores the backups elsewhere.
type Lag struct {
	// Member has written the note while Leader led.
	Member string `json:"member"`
	Leader string `json:"leader"`
	// Revision is that of the cluster at Time.
	Time     time.Time `json:"time"`
	Revision int64     `json:"revision"`

	unreadable error // the note exists, but its fields are not known
}

// Store replaces the note in a backup location.
func (l Lag) Store(ctx context.Context, place archive.Place) error {
	text, err := json.MarshalIndent(l, "", "  ")
	if err != nil {
		return err
	}
	return place.Put(ctx, lagName, bytes.NewReader(text))
}

// RemoveLag removes the note of a backup location, if there is one.
func RemoveLag(ctx context.Context, place archive.Place) error { return place.Remove(ctx, lagName) }

// ReadLag returns the note of a backup location, or nil if the location has no note.
func ReadLag(ctx context.Context, place archive.Place) *Lag {
	body, err := place.Open(ctx, lagName)
	if archive.IsUnreadable(err) {
		return &Lag{unreadable: err}
	}
	if err != nil { // S3 may answer "access denied" for an object that does not exist
		return nil
	}
	defer func() { _ = body.Close() }() // it was only read
	l := new(Lag)
	if err := json.NewDecoder(io.LimitReader(body, maxLagBytes)).Decode(l); err != nil {
		return &Lag{unreadable: err}
	}
	return l
}

// Check returns an error unless a state, usually the end of the backups, is later than the note. An equal revision is
// not enough, because the cluster may have gone on after the member wrote the note. l may be nil.
func (l *Lag) Check(end walarchive.Edge) error {
	if l == nil {
		return nil
	}
	if l.unreadable != nil {
		return fmt.Errorf("the file %s says that the members do not share this backup location, but its details cannot be read (%w). "+
			"If the members share the location now, remove that file", lagName, l.unreadable)
	}
	storedSince := end.Revision == l.Revision && end.Time.After(l.Time)
	if end.Revision > l.Revision || storedSince {
		return nil
	}
	return fmt.Errorf("the members do not share this backup location, so other nodes may have backups of writes after rev:%d. "+
		"At %s, the member %q had reached rev:%d, and did not find the backups of the leader %q here (see the file %s)",
		end.Revision, ShowTime(l.Time), l.Member, l.Revision, l.Leader, lagName)
}

// CheckShared returns an error if the members may have stored the end of a timeline in other backup locations. The note
// names no timeline, so it counts for all that have no successor.
func (c *Catalog) CheckShared(t *Timeline) error {
	if c.Lag == nil || !slices.Contains(c.Heads(), t) {
		return nil
	}
	return c.Lag.Check(t.End())
}

// withLagChoices adds to an error of Lag.Check where the later writes may be found.
func withLagChoices(err error) error {
	return fmt.Errorf("%w.\nRun 'keelsonctl snapshot ls' on each node, and use the node with the newest backups. "+
		"If the cluster is down but a member still has its data, run 'keelsonctl recover' on that member's node instead", err)
}
