// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"keelson.io/keelson/ctl/etcdwal"
	"keelson.io/keelson/ctl/versions"
)

// copyLife is how long a command that runs for long keeps its copy of an etcd, so that requests can't make etcd send
// one snapshot after another.
const copyLife = time.Minute

// runningMember is a member that runs. An etcd only tells the state at a revision, so other queries go to a temporary
// copy of its store. A watch would need no copy, but etcd blocks writes while it reads the old events for one.
type runningMember struct {
	*versions.Member
	opener *opener

	onlyPresent bool // see Opened.StopCopying
	neededCopy  bool // it is an etcd, and old versions were asked for

	copied   Source // once it is needed
	timed    Source // the same, with times
	copiedAt time.Time
}

// isEtcd says whether no member of the cluster has a history of some objects.
func (m *runningMember) isEtcd(ctx context.Context, s versions.Selection) bool {
	// A period that ends before it begins selects nothing.
	q := versions.Query{Selection: s, Since: versions.Newest, Until: versions.Moment{Revision: 1}, Changed: true}
	_, err := m.Member.Read(ctx, q, func(versions.Version) error { return nil })
	return errors.Is(err, versions.ErrNoHistory)
}

// Read implements Source.
func (m *runningMember) Read(ctx context.Context, q versions.Query, fn func(versions.Version) error) (versions.Period, error) {
	if m.copied == nil {
		p, err := m.Member.Read(ctx, q, fn)
		if errors.Is(err, rpctypes.ErrCompacted) {
			return p, fmt.Errorf("%w. To read compacted versions, %s", err, etcdAdvice)
		}
		isUnanswered := errors.Is(err, versions.ErrNoHistory) || errors.Is(err, versions.ErrNoTimes)
		if !isUnanswered || m.onlyPresent || !m.isEtcd(ctx, q.Selection) {
			return p, err
		}
		if err := m.copyStore(ctx); err != nil {
			return p, noCopyError{err}
		}
	}
	return m.timed.Read(ctx, q, fn)
}

// noCopyError is a versions.ErrNoHistory, so that a search for names goes on with the present objects.
type noCopyError struct{ cause error }

func (e noCopyError) Error() string {
	return fmt.Sprint("reading old versions from etcd requires a temporary snapshot, which could not be taken: ", e.cause)
}

func (e noCopyError) Unwrap() error { return versions.ErrNoHistory }

const etcdAdvice = "pass --snapshot with a snapshot from before that time, and --etcd-wal with the WAL since then (" + etcdwal.Guide + ")"

// copyStore makes the copy. For an undo, it first saves what etcd is about to drop.
func (m *runningMember) copyStore(ctx context.Context) error {
	o := m.opener
	m.neededCopy = true
	client, status, err := o.connectToOne(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = client.Close() }() // it has only read
	write := func(_, path string) error { return DownloadStore(ctx, o.env, client, path) }
	need := 2 * status.DbSize
	if saved := o.rescuer.rescue(ctx, 0); saved != "" {
		write = func(dir, path string) error { return o.copySnapshot(ctx, saved, dir, path) }
		need = status.DbSize
	}
	dir, err := o.dirForCopy(need)
	if err != nil {
		return err
	}
	file, err := temporaryStore(ctx, dir, write)
	if err != nil {
		return err
	}
	store, err := file.versions(ctx)
	if err != nil {
		return err
	}
	m.copied = store
	m.timed = o.withLeaseTimes(store, true)
	m.copiedAt = time.Now()
	return nil
}

// Renew is that of the Member.
func (m *runningMember) Renew(ctx context.Context, timeout time.Duration) (err error) {
	if time.Since(m.copiedAt) > copyLife {
		err = m.dropCopy()
	}
	return errors.Join(err, m.Member.Renew(ctx, timeout))
}

func (m *runningMember) dropCopy() (err error) {
	if m.copied != nil {
		err = m.copied.Close()
	}
	m.copied = nil
	return err
}

// Close implements Source.
func (m *runningMember) Close() error { return errors.Join(m.dropCopy(), m.Member.Close()) }

// wrapped is a Source whose versions come through another reader.
type wrapped struct {
	versions.Source
	inner Source
}

// Prefixes implements Source.
func (w wrapped) Prefixes(ctx context.Context, expected string) ([]string, error) {
	return w.inner.Prefixes(ctx, expected)
}

// withLeaseTimes gives times to a store of etcd. current says that it ends at the present.
func (o *opener) withLeaseTimes(s Source, current bool) Source {
	return wrapped{&etcdwal.DatedSource{Source: s, Decrypt: o.keys.Decrypt, Current: current, Warn: o.env.Warn}, s}
}
