// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package replay

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"

	"github.com/jonboulle/clockwork"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/archive/timeline"
	"keelson.io/keelson/sqlstore/past"
	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/sqlstore/wire"
)

// Notes say where a restored store may not agree with the world outside it.
type Notes struct {
	// Changed are the nodes, volumes and CronJobs that were written after the moment.
	Changed []Change `json:"changed"`
	// Incomplete says why Changed may lack objects. It is empty if the rest of the timeline was read.
	Incomplete string `json:"incomplete,omitempty"`
	// Terminating are the namespaces whose deletion had begun. Kubernetes will finish it.
	Terminating []Terminating `json:"terminating"`
}

// Change is what became of an object after the moment.
type Change struct {
	Resource  string `json:"resource"`
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name"`
	// What is "created", "changed", "deleted", or "created and deleted".
	What string `json:"what"`
}

// Terminating is a namespace whose deletion has begun.
type Terminating struct {
	Name string `json:"name"`
	// Before is the last revision before that. It is 0 if the history does not reach so far.
	Before int64 `json:"before,omitempty"`
}

// outside has the resources that stand for something outside the store, with their groups.
var outside = map[string]string{
	"nodes": "", "persistentvolumes": "", "persistentvolumeclaims": "", "volumeattachments": "storage.k8s.io", "cronjobs": "batch",
}

// notes reads the store that Build has written to path, and the log after it.
func (p *Plan) notes(ctx context.Context, path string, built *Result) (n *Notes, err error) {
	store, err := sqlstore.Open(ctx, sqlstore.Options{
		DB: sqldb.Options{Path: path, Clock: clockwork.NewRealClock()}, History: past.KeepAll, NoCompaction: true, CacheBytes: cacheBytes,
	})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, store.Close(ctx)) }()
	n = &Notes{Changed: []Change{}, Terminating: []Terminating{}}
	later := &future{moment: built.Revision, objects: map[string]*fate{}}
	var namespaces []string
	all := &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, KeysOnly: true}
	err = store.RangeStream(ctx, all, batchBytes, nil, func(chunk *wire.RangeResponse) error {
		for _, encoded := range chunk.KVs {
			kv, err := wire.ParseKeyValue(encoded)
			if err != nil {
				return err
			}
			key := string(kv.Key)
			if k, ok := registry.Parse(key); ok && k.Group == "" && k.Resource == "namespaces" {
				namespaces = append(namespaces, key)
			} else if f := later.of(key); f != nil {
				f.then, f.exists = kv.ModRevision, true
			}
		}
		return nil
	})
	for _, key := range namespaces {
		if err == nil {
			err = n.addNamespace(ctx, store, key)
		}
	}
	if err != nil {
		return nil, err
	}
	reader := timeline.Reader{Log: p.backups.Log, At: built.Position.Position, Entry: later.add}
	if p.Timeline != 0 {
		if err := reader.Read(ctx); err != nil {
			n.Incomplete = err.Error()
		}
	}
	for i := range p.backups.periods {
		o := &p.backups.periods[i]
		if o != p.period && o.To().Time.After(p.period.To().Time) && (o.Timeline() != p.Timeline || o.To().Index > reader.At.Index) {
			n.Incomplete = cmp.Or(n.Incomplete, "the place has later backups that this log does not lead to")
		}
	}
	n.Changed = append(n.Changed, later.changes()...)
	return n, ctx.Err()
}

func (n *Notes) addNamespace(ctx context.Context, store *sqlstore.Store, key string) error {
	var whole, next, newest int64 // the last version without a mark, the revision that replaced it, and the last one
	q := past.Query{Key: []byte(key), Until: math.MaxInt64}
	err := store.Versions(ctx, q, nil, func(v past.Version) error {
		newest = max(newest, v.Revision)
		if d, err := object.DeletionOf(v.Value); (err != nil || !d.Marked) && v.Revision > whole {
			whole, next = v.Revision, v.End
		}
		return nil
	})
	if k, _ := registry.Parse(key); err == nil && whole != newest {
		n.Terminating = append(n.Terminating, Terminating{Name: k.Name, Before: max(next-1, 0)})
	}
	return err
}

// future follows a few objects through the entries after a moment, without applying them.
type future struct {
	moment  int64
	objects map[string]*fate
}

type fate struct {
	then            int64 // the revision of its version at the moment; 0 if there was none
	exists, written bool
}

// of returns the fate of an object, or nil if it is not followed.
func (f *future) of(key string) *fate {
	if found := f.objects[key]; found != nil {
		return found
	}
	k, ok := registry.Parse(key)
	if group, followed := outside[k.Resource]; !ok || !followed || group != k.Group {
		return nil
	}
	f.objects[key] = new(fate)
	return f.objects[key]
}

func (f *future) add(e *raftpb.Entry, _ *timeline.File) error {
	r := new(pb.InternalRaftRequest)
	if e.GetType() != raftpb.EntryNormal || proto.Unmarshal(e.GetData(), r) != nil {
		return nil
	}
	f.write(r.Put, r.DeleteRange)
	if !slices.ContainsFunc(r.GetTxn().GetCompare(), f.fails) {
		for _, op := range r.GetTxn().GetSuccess() {
			f.write(op.GetRequestPut(), op.GetRequestDeleteRange())
		}
	}
	return nil
}

// fails says whether a comparison of kube-apiserver is known to fail. In doubt, an object counts as written.
func (f *future) fails(c *pb.Compare) bool {
	o := f.of(string(c.Key))
	switch revision := c.GetModRevision(); {
	case o == nil || c.Target != pb.Compare_MOD || c.Result != pb.Compare_EQUAL:
		return false
	case !o.written:
		return revision != o.then
	case o.exists:
		return revision <= f.moment
	default:
		return revision != 0
	}
}

func (f *future) write(put *pb.PutRequest, deletion *pb.DeleteRangeRequest) {
	if o := f.of(string(put.GetKey())); o != nil {
		o.exists, o.written = true, true
	}
	first, end := string(deletion.GetKey()), string(deletion.GetRangeEnd())
	if o := f.objects[first]; o != nil && o.exists {
		o.exists, o.written = false, true
	}
	if end == "" {
		return
	}
	for key, o := range f.objects {
		if o.exists && key >= first && (key < end || end == "\x00") {
			o.exists, o.written = false, true
		}
	}
}

func (f *future) changes() (all []Change) {
	for _, key := range slices.Sorted(maps.Keys(f.objects)) {
		o, what := f.objects[key], "changed"
		switch {
		case !o.written:
			continue
		case o.then == 0 && o.exists:
			what = "created"
		case o.then == 0:
			what = "created and deleted"
		case !o.exists:
			what = "deleted"
		}
		k, _ := registry.Parse(key)
		all = append(all, Change{Resource: k.Resource, Namespace: k.Namespace, Name: k.Name, What: what})
	}
	return all
}
