// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package firststart

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"

	"keelson.io/keelson/internal/backup/catalog"
	"keelson.io/keelson/sqlstore/archive"
)

// The values of --snapshot-on-empty-start.
const (
	Refuse  = "refuse"
	Restore = "restore"
	Found   = "found"
)

// ErrBackups says that the place has backups of the cluster that was to be founded.
var ErrBackups = errors.New("this member has no data, and its place has backups of its cluster")

const (
	// lookTimeout bounds a look at the place, and warnTimeout one that can only lead to a warning.
	lookTimeout, warnTimeout = 30 * time.Second, 2 * time.Second
	// lookAgain is the time for which the result of a look holds.
	lookAgain = 2 * time.Second
)

// Guard decides for one start. One goroutine uses it.
type Guard struct {
	Clock    clockwork.Clock
	Logger   *zap.Logger
	Location archive.Location
	// Mode is Refuse, Restore or Found.
	Mode string
	// ClusterID, Token and Founders describe the cluster that would be founded. Name is this member's.
	ClusterID     archive.ID
	Token         string
	Founders      types.URLsMap
	Name, DataDir string

	looked time.Time
	last   error
}

// Check returns nil if the member may found its cluster. The error is ErrBackups, and says what to do; or it says that
// the place has not answered, and Check should be called again. With Found, both are only warnings.
func (g *Guard) Check(ctx context.Context) error {
	if g.Mode == Found {
		if err := g.look(ctx, warnTimeout); errors.Is(err, ErrBackups) {
			g.Logger.Warn("founding an empty cluster, although its place has its backups; if that is a mistake, stop the API servers and restore: see docs/restore.md", zap.Error(err))
		}
		return nil
	}
	if !g.looked.IsZero() && g.Clock.Since(g.looked) < lookAgain {
		return g.last
	}
	switch err := g.look(ctx, lookTimeout); {
	case errors.Is(err, ErrBackups):
		g.last = fmt.Errorf("%w. %s", err, g.advice())
	case err != nil:
		g.last = fmt.Errorf("the place of the backups must show that this cluster is new (--snapshot-on-empty-start=found does not wait for it): %w", err)
	default:
		g.last = nil
	}
	g.looked = g.Clock.Now()
	return g.last
}

func (g *Guard) advice() string {
	from := g.Location.Dir
	if s3 := g.Location.S3; from == "" {
		from = fmt.Sprintf("s3://%s --s3-endpoint %s", strings.TrimSuffix(s3.Bucket+"/"+strings.Trim(s3.Folder, "/"), "/"), s3.Endpoint)
	}
	if g.Location.EncryptTo != "" {
		from += " --identity KEY_FILE"
	}
	who := "To restore it, run"
	if len(g.Founders) > 1 {
		who = "If no member has data, stop them all, and run on each with its own name and directory"
	}
	return fmt.Sprintf("%s: keelsonctl snapshot restore %s --at latest --name %s --data-dir %s (docs/restore.md). "+
		"To found an empty cluster on purpose, give it a folder of its own, or start once with --snapshot-on-empty-start=found",
		who, from, g.Name, g.DataDir)
}

// look returns ErrBackups, an error of the place, or nil.
func (g *Guard) look(ctx context.Context, timeout time.Duration) error {
	ctx, cancel := clockwork.WithTimeout(ctx, g.Clock, timeout)
	defer cancel()
	result := make(chan error, 1)
	go func() { result <- g.search(ctx) }() // a call to a network file system whose server is gone can't be interrupted
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return fmt.Errorf("no answer within %v: %w", timeout, ctx.Err())
	}
}

func (g *Guard) search(ctx context.Context) error {
	place, err := g.Location.OpenContext(ctx, g.Clock)
	if err != nil {
		return err
	}
	c, err := catalog.ReadRecent(ctx, archive.Scheduled(place), g.Clock.Now())
	if archive.IsNoBucket(err) {
		return nil
	} else if err != nil {
		return err
	}
	for _, t := range slices.Backward(c.Timelines) {
		if !t.IsEmpty() && slices.ContainsFunc(t.Snapshots, g.owns) {
			return fmt.Errorf("%w: %s has the snapshot %s", ErrBackups, place, t.Newest().Name)
		}
	}
	for i, s := range c.Unread {
		if err := c.Unusable[i]; !errors.Is(err, archive.ErrDamaged) && !errors.Is(err, archive.ErrNewer) && !errors.Is(err, archive.ErrCold) {
			return err
		} else if s.ClusterID == g.ClusterID { // the data may be whole
			return fmt.Errorf("%w: %s has the snapshot %s", ErrBackups, place, s.Name)
		}
	}
	return nil
}

// owns says whether a snapshot is of the cluster that would be founded.
func (g *Guard) owns(m *archive.Manifest) bool {
	founder := func(member archive.Member) bool {
		return g.Founders[member.Name] != nil ||
			slices.ContainsFunc(g.Founders.URLs(), func(url string) bool { return slices.Contains(member.PeerURLs, url) })
	}
	return m.ClusterID == g.ClusterID || (m.ClusterName == "" || m.ClusterName == g.Token) && slices.ContainsFunc(m.Members, founder)
}
