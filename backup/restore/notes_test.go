// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/past"
	"keelson.io/keelson/sqlstore/wire"
)

// putNamespace writes a Namespace, and returns the revision.
func (c *cluster) putNamespace(name, metadata string) int64 {
	value := fmt.Appendf(nil, `{"apiVersion":"v1","kind":"Namespace","metadata":{"name":%q%s}}`, name, metadata)
	c.propose(wire.KindPut, &pb.PutRequest{Key: []byte("/registry/namespaces/" + name), Value: value})
	return c.store.Revision()
}

const deleting = `,"deletionTimestamp":"2026-01-01T00:00:00Z"`

// TestNotesAfterCompactions begins with a snapshot that lacks old versions, as all but a cluster's first one do.
func TestNotesAfterCompactions(t *testing.T) {
	t.Parallel()
	c := newCluster(t, t.TempDir(), 1)
	for _, name := range []string{"early", "kept", "late"} {
		c.putNamespace(name, "")
	}
	c.putNamespace("early", deleting)
	c.fill()
	marked := c.putNamespace("late", deleting)
	c.puts(3)
	c.compact(0)
	c.ship()

	r, err := c.restore(catalog.Moment{}, 0)
	c.check(err)
	want := []Terminating{{Name: "early"}, {Name: "late", Before: marked - 1}}
	if n := r.Notes; !slices.Equal(n.Terminating, want) || n.Unchecked != "" || n.Incomplete != "" {
		t.Errorf("the notes are %+v, want the namespaces %+v", n, want)
	}
}

// broken is a store that can't list its keys, or can't read the versions of one.
type broken struct {
	*sqlstore.Store
	key string // empty: the list
}

var errBroken = errors.New("broken")

func (b broken) RangeStream(ctx context.Context, r *pb.RangeRequest, size int, admit sqlstore.Admit, fn func(*wire.RangeResponse) error) error {
	if b.key == "" {
		return errBroken
	}
	return b.Store.RangeStream(ctx, r, size, admit, fn)
}

func (b broken) Versions(ctx context.Context, q past.Query, admit sqlstore.Admit, fn func(past.Version) error) error {
	if string(q.Key) == b.key {
		return errBroken
	}
	return b.Store.Versions(ctx, q, admit, fn)
}

func TestNotesSayWhatTheyLack(t *testing.T) {
	t.Parallel()
	c := newCluster(t, t.TempDir(), 1)
	c.putNamespace("a", deleting)
	c.putNamespace("b", deleting)
	c.fill()

	n := notesOf(t.Context(), broken{c.store, "/registry/namespaces/a"}, c.store.Revision())
	if !slices.Equal(n.Terminating, []Terminating{{Name: "b"}}) || !strings.Contains(n.Unchecked, `namespaces/a": broken`) || n.Incomplete != "" {
		t.Errorf("without one namespace, the notes are %+v", n)
	}
	n = notesOf(t.Context(), broken{Store: c.store}, c.store.Revision())
	if n.Unchecked != "broken" || n.Incomplete != "broken" || n.Changed == nil || n.Terminating == nil {
		t.Errorf("without the keys, the notes are %+v", n)
	}
}
