// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/sqldb"
)

// fixture is a store whose log is the test.
type fixture struct {
	*testing.T
	store *sqlstore.Store
	index uint64
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	s, err := sqlstore.Open(t.Context(), sqlstore.Options{
		DB: sqldb.Options{Path: filepath.Join(t.TempDir(), "keelson.db"), Clock: clockwork.NewRealClock()},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return &fixture{T: t, store: s}
}

// apply applies a request as the next entry of the log.
func (f *fixture) apply(r *pb.InternalRaftRequest) any {
	f.Helper()
	f.index++
	r.Header = &pb.RequestHeader{ID: f.index}
	data, err := proto.Marshal(r)
	if err != nil {
		f.Fatal(err)
	}
	out, err := f.store.Apply([]sqlstore.Entry{{Index: f.index, Term: 1, Data: data}}, nil)
	if err := errors.Join(err, out[0].Err); err != nil {
		f.Fatal(err)
	}
	return out[0].Response
}

func (f *fixture) put(key, value string) {
	f.Helper()
	f.apply(&pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte(key), Value: []byte(value)}})
}

func (f *fixture) remove(key, end string) {
	f.Helper()
	f.apply(&pb.InternalRaftRequest{DeleteRange: &pb.DeleteRangeRequest{Key: []byte(key), RangeEnd: []byte(end)}})
}

func (f *fixture) compact(revision int64) {
	f.Helper()
	done := f.apply(&pb.InternalRaftRequest{Compaction: &pb.CompactionRequest{Revision: revision, Physical: true}})
	<-done.(*sqlstore.CompactionResult).Done
}

// fill writes Kubernetes objects, of which some are updated, deleted and compacted.
func (f *fixture) fill() {
	f.Helper()
	for i := range 40 {
		f.put(fmt.Sprintf("/registry/pods/default/pod-%d", i), strings.Repeat("pod ", 100+i))
		f.put(fmt.Sprintf("/registry/secrets/default/secret-%d", i%10), fmt.Sprintf("k8s:enc:aescbc:v1:key%d:%d", i%2, i))
	}
	f.compact(f.store.Revision() - 30)
	f.remove("/registry/pods/default/pod-0", "/registry/pods/default/pod-2")
	f.put("/registry/apiregistration.k8s.io/apiservices/v1.", "")
	f.put("greeting", "hello")
}

// file writes a database file of the store.
func (f *fixture) file(format Format) string {
	f.Helper()
	open := f.store.OpenSnapshot
	if format == FormatEtcd {
		open = f.store.OpenBackend
	}
	snapshot, err := open(f.Context())
	if err != nil {
		f.Fatal(err)
	}
	out, err := os.Create(filepath.Join(f.TempDir(), string(format)))
	if err != nil {
		f.Fatal(err)
	}
	_, err = io.Copy(out, snapshot.Body)
	if err := errors.Join(err, snapshot.Body.Close(), out.Close()); err != nil {
		f.Fatal(err)
	}
	return out.Name()
}

// origin is that of the tests' snapshots.
func origin(taken time.Time) Origin {
	return Origin{Time: taken.UTC().Truncate(time.Second), ClusterID: 0xcdf818194e3a8c32, MemberID: 0x8e9e05c52164694d, EtcdVersion: "3.7.3"}
}

// saveUnchecked stores a snapshot that Append might refuse, as a key does that may not list the place.
func saveUnchecked(ctx context.Context, place Place, path string, o Origin) (*Manifest, error) {
	return save(ctx, place, path, o, func(*Manifest) error { return nil })
}

// openDir returns an empty folder as a place.
func openDir(t *testing.T) Place {
	t.Helper()
	place, err := Location{Dir: filepath.Join(t.TempDir(), "new")}.Open(t.Context(), clockwork.NewRealClock())
	if err != nil {
		t.Fatal(err)
	}
	return place
}
