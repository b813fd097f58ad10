// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"

	"keelson.io/keelson/ctl/service"
	"keelson.io/keelson/ctl/versions"
)

// Source has versions of objects, and knows below which prefixes they are.
type Source interface {
	versions.Source
	// Prefixes is as that of versions.Member.
	Prefixes(ctx context.Context, expected string) ([]string, error)
}

// Kind says what an open source reads.
type Kind int

// The kinds of source.
const (
	Member       Kind = iota + 1 // a running keelson or etcd
	DataDir                      // the data directory of a stopped member
	SnapshotFile                 // one snapshot
	Location                     // any point in time of a backup location
	EtcdWAL                      // a snapshot that was rolled forward with etcd's WAL
	Continued                    // a SnapshotFile or an EtcdWAL, and then the running cluster
	Service                      // the history service, which reads a running keelson
)

// Opened is an open source, with what was learned while it was opened.
type Opened struct {
	// Source has the versions. The caller closes it, which also removes its temporary files.
	Source Source
	Kind   Kind
	// Name is the data directory, the snapshot or the backup location as the user has typed it, or says where the
	// Service is. A Member has none.
	Name string
	// HasWALArchive says that the source is a backup location with a WAL archive, or has the WAL of an etcd.
	HasWALArchive bool
	// Keys are those of --encryption-config.
	Keys Keys
	// Access says what the Service keeps from the user. It limits nothing for the other kinds.
	Access service.Access
	// HistoryService is set for the kind Service. It answers questions about what is hidden.
	HistoryService *service.Source

	member  *runningMember // of the kinds Member and Continued
	relayed *relayed       // of a Member that the Service may replace
	opener  *opener
}

// Runs says whether the source ends with a running member.
func (o *Opened) Runs() bool { return o.member != nil || o.HistoryService != nil }

// IsBackup says that the source does not tell what exists at present.
func (o *Opened) IsBackup() bool {
	return o.Kind == SnapshotFile || o.Kind == Location || o.Kind == EtcdWAL
}

// Reopen opens the same source once more, because a source stays at the revision of its first answer. The caller
// closes both.
func (o *Opened) Reopen(ctx context.Context) (Opened, error) { return o.opener.open(ctx) }

// ReopenAsStored is Reopen for a caller that decrypts and masks the values itself.
func (o *Opened) ReopenAsStored(ctx context.Context) (Opened, error) {
	plain := *o.opener
	plain.Options = Options{AsStored: true}
	return plain.open(ctx)
}

// ReopenForPlan is Reopen for a command that masks Secrets, and wants to show the plan of an undo. The planner must
// compare the content of Secrets, so the new source does not mask them.
func (o *Opened) ReopenForPlan(ctx context.Context) (Opened, error) {
	unmasked := *o.opener
	unmasked.MasksSecrets = false
	return unmasked.open(ctx)
}

// Renew lets the source know the writes since it was opened, if it is a running member.
func (o *Opened) Renew(ctx context.Context) error {
	if o.member == nil {
		return nil
	}
	return o.member.Renew(ctx, o.opener.env.Connection.CommandTimeout)
}

// StopCopying tells the source that the command needs only current objects. The source then no longer downloads a
// snapshot of a running etcd just to search for names.
func (o *Opened) StopCopying() {
	if o.member != nil {
		o.member.onlyPresent = true
	}
}

// CopyEtcd makes the copy of a running etcd without waiting for a query that needs it.
func (o *Opened) CopyEtcd(ctx context.Context, prefix string) error {
	if o.member == nil || o.member.copied != nil || !o.member.isEtcd(ctx, versions.Selection{Prefix: prefix}) {
		return nil
	}
	if err := o.member.copyStore(ctx); err != nil {
		return noCopyError{err}
	}
	return nil
}

// RescueEtcd saves a snapshot and the WAL of the running etcd for an undo, unless files of this incident have a
// revision already. A failure is only a warning.
func (o *Opened) RescueEtcd(ctx context.Context, revision int64) {
	if o.member != nil && o.member.neededCopy {
		o.opener.rescuer.rescue(ctx, revision)
	}
}

// EtcdAdvice says how to reach what an etcd has compacted. It is empty unless old versions were read from an etcd.
func (o *Opened) EtcdAdvice() string {
	hasEtcdFiles := o.Kind == EtcdWAL || o.Kind == Continued
	copiesEtcd := o.member != nil && o.member.neededCopy
	if hasEtcdFiles || copiesEtcd {
		return etcdAdvice
	}
	return ""
}
