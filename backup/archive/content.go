// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"keelson.io/keelson/registry"
	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/sqldb"
)

// Content is what a snapshot's data contains, as Survey finds it.
type Content struct {
	// Revision and CompactRevision of the store; CompactRevision is 0 if nothing was ever compacted.
	Revision        int64 `json:"revision"`
	CompactRevision int64 `json:"compact_revision,omitempty"`
	// RaftIndex and RaftTerm of the last applied entry.
	RaftIndex uint64 `json:"raft_index"`
	RaftTerm  uint64 `json:"raft_term"`
	// HashKV is the hash that etcd's HashKV gives for Revision, for as long as nothing more is compacted.
	HashKV uint32 `json:"hash_kv"`
	// ClusterVersion is the version that the members had agreed on.
	ClusterVersion string   `json:"cluster_version,omitempty"`
	Members        []Member `json:"members,omitempty"`
	// Resources in the order of Group and Resource.
	Resources []Resource `json:"resources,omitempty"`
	// Encryption has the keys by which kube-apiserver has encrypted objects, in the order of Provider and Key.
	Encryption []Encryption `json:"encryption,omitempty"`
}

// Objects returns the number of all objects.
func (c *Content) Objects() (n int64) {
	for _, r := range c.Resources {
		n += r.Objects
	}
	return n
}

// Member is a member of the cluster.
type Member struct {
	ID         ID       `json:"id"`
	Name       string   `json:"name,omitempty"`
	PeerURLs   []string `json:"peer_urls,omitempty"`
	ClientURLs []string `json:"client_urls,omitempty"`
	Learner    bool     `json:"learner,omitempty"`
}

// Resource counts the objects of a Kubernetes resource. Keys that are not Kubernetes' count as the resource "other".
type Resource struct {
	Group    string `json:"group,omitempty"`
	Resource string `json:"resource"`
	Objects  int64  `json:"objects"`
	// Bytes of the objects' keys and values.
	Bytes int64 `json:"bytes"`
}

// Encryption counts the objects that kube-apiserver has encrypted by one key: those whose values begin with
// "k8s:enc:PROVIDER:VERSION:KEY:". Key is the name that its EncryptionConfiguration gives to the key or the KMS
// plugin.
type Encryption struct {
	Provider string `json:"provider"`
	Version  string `json:"version"`
	Key      string `json:"key"`
	Objects  int64  `json:"objects"`
}

// CutMark ends an Encryption's Key of which only the beginning is known.
const CutMark = ":..."

// cutAtColon returns the counts as the manifests of 0.1.0 have them, in which each name ends at its first colon.
func cutAtColon(whole []Encryption) (cut []Encryption) {
	for _, e := range whole {
		e.Key, _, _ = strings.Cut(e.Key, ":")
		cut = append(cut, e)
	}
	return mergeCounts(cut)
}

// mergeCounts sorts counts, and adds up those of one name. A name that may go on does not if another object has it
// whole.
func mergeCounts(all []Encryption) (merged []Encryption) {
	order := func(a, b Encryption) int {
		return cmp.Or(cmp.Compare(a.Provider, b.Provider), cmp.Compare(a.Version, b.Version), cmp.Compare(a.Key, b.Key))
	}
	for i, e := range all {
		e.Key = strings.TrimSuffix(e.Key, CutMark)
		if slices.ContainsFunc(all, func(other Encryption) bool { return order(other, e) == 0 }) {
			all[i] = e
		}
	}
	slices.SortFunc(all, order)
	for _, e := range all {
		if n := len(merged) - 1; n >= 0 && order(merged[n], e) == 0 {
			merged[n].Objects += e.Objects
		} else {
			merged = append(merged, e)
		}
	}
	return merged
}

// Bounds of the lists in a manifest: what is beyond them is counted as "other".
const (
	maxNames     = registry.DefaultMaxResources
	maxNameBytes = 253
	other        = "other"
)

// Scan passes the rows of a database file to fn, in the order of revisions. The file is a keelson database or an etcd
// backend file, with or without a SHA-256 at its end, as Fetch writes it. fn must not keep the rows. Scan changes
// nothing. Errors: ErrDamaged, those of ctx and fn, and those of the file system.
func Scan(ctx context.Context, path string, fn func(r sqldb.Row) error) error {
	etcd, err := boltfile.IsBackend(path)
	switch {
	case err != nil:
		return fileError(err)
	case etcd:
		return damaged(boltfile.Scan(ctx, path, fn))
	}
	return damaged(sqldb.ScanFile(ctx, path, fn))
}

// Inspect returns what a database file contains besides its rows. Errors are Scan's.
func Inspect(ctx context.Context, path string) (sqldb.State, error) {
	etcd, err := boltfile.IsBackend(path)
	switch {
	case err != nil:
		return sqldb.State{}, fileError(err)
	case etcd:
		content, err := boltfile.Inspect(path)
		return content.State, damaged(err)
	}
	state, err := sqldb.Inspect(ctx, path)
	return state, damaged(err)
}

// damaged adds ErrDamaged to the errors of files that no database can be read from.
func damaged(err error) error {
	if errors.Is(err, boltfile.ErrDamaged) || errors.Is(err, sqldb.ErrCorrupt) || errors.Is(err, sqldb.ErrForeignFile) {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return err
}
