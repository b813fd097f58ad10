// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry/object/manifest"
)

// This file continues the files of an etcd with the running cluster, so that an undo knows the present.

// errNoPresent refuses a snapshot for a command that compares the past with the present.
var errNoPresent = errors.New("a snapshot does not contain the current state of the objects. " +
	"Connect to a running member, and pass the backups with --fallback instead of --snapshot")

// openSnapshotWithPresent continues a snapshot with the running etcd. A keelson has --fallback for that.
func (o *opener) openSnapshotWithPresent(ctx context.Context) (Opened, error) {
	o.env.FindMember(ctx)
	member, err := o.connect(ctx)
	if err != nil {
		return Opened{}, fmt.Errorf("%w. Connecting to a member failed: %w", errNoPresent, err)
	}
	isEtcd := member.isEtcd(ctx, versions.Selection{})
	if err := member.Close(); err != nil || !isEtcd {
		return Opened{}, errors.Join(errNoPresent, err)
	}
	store, err := o.openFile(ctx)
	if err != nil {
		return Opened{}, err
	}
	joined, err := o.withPresent(ctx, store)
	if err != nil {
		return Opened{}, errors.Join(err, store.Close())
	}
	return joined, nil
}

// continued is a running member whose history begins with older files.
type continued struct {
	*Joined
	files, member Source
}

// Close implements Source.
func (c continued) Close() error { return errors.Join(c.files.Close(), c.member.Close()) }

// withPresent continues files with the running member. After an error, the files are still open.
func (o *opener) withPresent(ctx context.Context, files Source) (_ Opened, err error) {
	member, err := o.connect(ctx)
	if err != nil {
		return Opened{}, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, member.Close())
		}
	}()
	var present Source = member
	if member.isEtcd(ctx, versions.Selection{}) {
		if err := member.copyStore(ctx); err != nil {
			return Opened{}, err
		}
		present = member.copied
	}
	end, err := o.checkContinues(ctx, files, present)
	if err != nil {
		return Opened{}, err
	}
	earlier := func(_ context.Context, q versions.Query, has versions.Period) (versions.Source, versions.Moment, error) {
		endsInGap := end < q.Until.Revision && q.Until.Revision < has.Oldest
		if q.Since.Revision > end || endsInGap {
			return nil, versions.Moment{}, nil
		}
		return files, versions.Moment{}, nil
	}
	joined := continued{&Joined{Source: present, Earlier: earlier}, files, member}
	return Opened{Source: o.withLeaseTimes(wrapped{joined, present}, true), Kind: Continued, member: member}, nil
}

// checkContinues returns the last revision of files, and warns of a gap after it. No hash can be compared across a gap,
// so the namespaces show that both are of one cluster: those that have not changed since are equal.
func (o *opener) checkContinues(ctx context.Context, files, present Source) (end int64, err error) {
	q := versions.Query{Selection: versions.Selection{Resource: &manifest.Namespaces.Resource}, Since: versions.Newest}
	prefixes, err := present.Prefixes(ctx, "/registry")
	if err != nil {
		return 0, err
	}
	if len(prefixes) > 0 {
		q.Prefix = prefixes[0]
	}
	old := map[string][]byte{}
	then, err := files.Read(ctx, q, func(v versions.Version) error {
		old[v.Key] = v.Value
		return nil
	})
	if err != nil {
		return 0, err
	}
	now, err := present.Read(ctx, q, func(v versions.Version) error {
		if v.Revision <= then.Until && !bytes.Equal(old[v.Key], v.Value) {
			return fmt.Errorf("the backup files belong to another cluster (their value of the key %s differs from the value in the "+
				"running cluster)",
				v.Key)
		}
		return nil
	})
	switch {
	case err != nil:
		return 0, err
	case now.Until < then.Until:
		return 0, fmt.Errorf("the backup files reach revision %d, but the running cluster is only at revision %d", then.Until, now.Until)
	case now.Oldest > then.Until:
		o.env.Warn(fmt.Sprintf("the backup files end at revision %[1]d, and etcd has compacted the writes up to revision %[2]d. "+
			"If the mistake was after revision %[1]d, pass a newer WAL with --etcd-wal", then.Until, now.Oldest))
	}
	return then.Until, nil
}
