// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	"keelson.io/keelson/backup/archive"
)

// lagName is that of a Lag in a directory.
const lagName = "not-shared.json"

// maxLagBytes is many times the size of a Lag.
const maxLagBytes = 64 << 10

// Lag is a follower's note in its backup directory: the leader stores the backups elsewhere.
type Lag struct {
	// Member has written the note while Leader led.
	Member string `json:"member"`
	Leader string `json:"leader"`
	// Revision is that of the cluster at Time.
	Time     time.Time `json:"time"`
	Revision int64     `json:"revision"`
}

// Store replaces the note in a directory.
func (l Lag) Store(ctx context.Context, place archive.Place) error {
	text, err := json.MarshalIndent(l, "", "  ")
	if err != nil {
		return err
	}
	return place.Put(ctx, lagName, bytes.NewReader(text))
}

// RemoveLag removes the note of a directory, if there is one.
func RemoveLag(ctx context.Context, place archive.Place) error { return place.Remove(ctx, lagName) }

// ReadLag returns the note of a directory. It is the zero value if there is none that can be read.
func ReadLag(ctx context.Context, place archive.Place) Lag {
	if strings.HasPrefix(place.String(), "s3://") {
		return Lag{}
	}
	body, err := place.Open(ctx, lagName)
	if err != nil {
		return Lag{}
	}
	defer func() { _ = body.Close() }() // it was only read
	var l Lag
	if json.NewDecoder(io.LimitReader(body, maxLagBytes)).Decode(&l) != nil {
		return Lag{}
	}
	return l
}

// Check returns an error if the cluster had got beyond the latest revision of the directory.
func (l Lag) Check(latest int64) error {
	if l.Revision <= latest {
		return nil
	}
	return fmt.Errorf("the members do not share this backup directory. The backups here end at rev:%d, "+
		"but the cluster had reached rev:%d. The member %q did not find the backups of the leader %q here (reported at %s in the file "+
		"%s). Look for later backups on the other nodes",
		latest, l.Revision, l.Member, l.Leader, ShowTime(l.Time), lagName)
}
