// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package restore

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/past"
	"keelson.io/keelson/sqlstore/wire"
)

// Notes say where a restored store may not agree with the world outside it. They are advice, so no restore fails for
// their sake: they name what could not be read.
type Notes struct {
	// Changed are the nodes, volumes and CronJobs that were written after the moment.
	Changed []Change `json:"changed"`
	// Incomplete says why Changed may lack objects. It is empty only if the rest of the timeline was read.
	Incomplete string `json:"incomplete,omitempty"`
	// Terminating are the namespaces whose deletion had begun. Kubernetes will finish it.
	Terminating []Terminating `json:"terminating"`
	// Unchecked says why Terminating may lack namespaces. It is empty if all were read.
	Unchecked string `json:"unchecked,omitempty"`

	later *future // nil if the store could not be read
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

// chunkBytes bounds the keys that the notes read at a time.
const chunkBytes = 1 << 20

// objects is what the notes read of a store.
type objects interface {
	RangeStream(context.Context, *pb.RangeRequest, int, sqlstore.Admit, func(*wire.RangeResponse) error) error
	Versions(context.Context, past.Query, sqlstore.Admit, func(past.Version) error) error
}

// notesOf reads the store of a moment. readLater completes its result.
func notesOf(ctx context.Context, store objects, revision int64) *Notes {
	n := &Notes{Changed: []Change{}, Terminating: []Terminating{}}
	later := &future{moment: revision, objects: map[string]*fate{}}
	namespaces, err := later.begin(ctx, store)
	if err != nil {
		n.Incomplete, n.Unchecked = err.Error(), err.Error()
		return n
	}
	for _, key := range namespaces {
		if err := n.addNamespace(ctx, store, key); err != nil {
			n.Unchecked = cmp.Or(n.Unchecked, fmt.Sprintf("%q: %v", key, err))
		}
	}
	n.later = later
	return n
}

// addNamespace notes a namespace if its deletion has begun.
func (n *Notes) addNamespace(ctx context.Context, store objects, key string) error {
	var whole, next, newest int64 // the last version without a mark, the revision that replaced it, and the last one
	// The versions that were compacted before the snapshot are missing. Any that are left will do.
	q := past.Query{Key: []byte(key), Until: math.MaxInt64, Oldest: math.MaxInt64}
	err := store.Versions(ctx, q, nil, func(v past.Version) error {
		newest = max(newest, v.Revision)
		if d, err := object.DeletionOf(v.Value); (err != nil || !d.Marked) && v.Revision > whole {
			whole = v.Revision
			next = v.End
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

// begin finds the objects to follow in the store of the moment. It returns the keys of the namespaces.
func (f *future) begin(ctx context.Context, store objects) (namespaces []string, err error) {
	all := &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, KeysOnly: true}
	err = store.RangeStream(ctx, all, chunkBytes, nil, func(chunk *wire.RangeResponse) error {
		for _, encoded := range chunk.KVs {
			kv, err := wire.ParseKeyValue(encoded)
			if err != nil {
				return err
			}
			key := string(kv.Key)
			if k, ok := registry.Parse(key); ok && k.Group == "" && k.Resource == "namespaces" {
				namespaces = append(namespaces, key)
			} else if o := f.of(key); o != nil {
				o.then = kv.ModRevision
				o.exists = true
			}
		}
		return nil
	})
	return namespaces, err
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

func (f *future) add(e *raftpb.Entry) {
	r := new(pb.InternalRaftRequest)
	if e.GetType() != raftpb.EntryNormal || proto.Unmarshal(e.GetData(), r) != nil {
		return
	}
	f.write(r.Put, r.DeleteRange)
	if !slices.ContainsFunc(r.GetTxn().GetCompare(), f.fails) {
		for _, op := range r.GetTxn().GetSuccess() {
			f.write(op.GetRequestPut(), op.GetRequestDeleteRange())
		}
	}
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
		o.exists = true
		o.written = true
	}
	first, end := string(deletion.GetKey()), string(deletion.GetRangeEnd())
	if o := f.objects[first]; o != nil && o.exists {
		o.exists = false
		o.written = true
	}
	if end == "" {
		return
	}
	for key, o := range f.objects {
		if o.exists && key >= first && (key < end || end == "\x00") {
			o.exists = false
			o.written = true
		}
	}
}

func (f *future) changes() (all []Change) {
	for _, key := range slices.Sorted(maps.Keys(f.objects)) {
		o := f.objects[key]
		what := "changed"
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
