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
	// Changed are the nodes, volumes and CronJobs that were written after the restored point.
	Changed []Change `json:"changed"`
	// Incomplete says why Changed may lack objects. It is empty only if the rest of the timeline was read.
	Incomplete string `json:"incomplete,omitempty"`
	// Terminating are the namespaces whose deletion had begun. Kubernetes will finish it.
	Terminating []Terminating `json:"terminating"`
	// Unchecked says why Terminating may lack namespaces. It is empty if all were read.
	Unchecked string `json:"unchecked,omitempty"`

	later *laterWrites // nil if the store could not be read
}

// Change is what became of an object after the restored point.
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

// externalResources has the resources that stand for something outside the store, with their groups.
var externalResources = map[string]string{
	"nodes": "", "persistentvolumes": "", "persistentvolumeclaims": "", "volumeattachments": "storage.k8s.io", "cronjobs": "batch",
}

// chunkBytes bounds the keys that the notes read at a time.
const chunkBytes = 1 << 20

// objects is what the notes read of a store.
type objects interface {
	RangeStream(context.Context, *pb.RangeRequest, int, sqlstore.Admit, func(*wire.RangeResponse) error) error
	Versions(context.Context, past.Query, sqlstore.Admit, func(past.Version) error) error
}

// notesOf reads the restored store. readLater completes its result.
func notesOf(ctx context.Context, store objects, revision int64) *Notes {
	n := &Notes{Changed: []Change{}, Terminating: []Terminating{}}
	later := &laterWrites{restored: revision, objects: map[string]*objectState{}}
	namespaces, err := later.begin(ctx, store)
	if err != nil {
		n.Incomplete = err.Error()
		n.Unchecked = err.Error()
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
	var (
		unmarked   int64 // the last version without a deletion timestamp
		replacedAt int64 // the revision that replaced it
		newest     int64 // the last version
	)
	// The versions that were compacted before the snapshot are missing. Any that are left will do.
	q := past.Query{Key: []byte(key), Until: math.MaxInt64, Oldest: math.MaxInt64}
	err := store.Versions(ctx, q, nil, func(v past.Version) error {
		newest = max(newest, v.Revision)
		deletion, err := object.DeletionOf(v.Value)
		marked := err == nil && deletion.Marked
		if !marked && v.Revision > unmarked {
			unmarked = v.Revision
			replacedAt = v.End
		}
		return nil
	})
	if k, _ := registry.Parse(key); err == nil && unmarked != newest {
		n.Terminating = append(n.Terminating, Terminating{Name: k.Name, Before: max(replacedAt-1, 0)})
	}
	return err
}

// laterWrites follows a few objects through the entries after the restored point, without applying them.
type laterWrites struct {
	restored int64 // the revision of the restored store
	objects  map[string]*objectState
}

// objectState is what is known of a followed object.
type objectState struct {
	modRevision     int64 // in the restored store; 0 if it did not exist
	exists, written bool
}

// begin finds the objects to follow in the restored store. It returns the keys of the namespaces.
func (w *laterWrites) begin(ctx context.Context, store objects) (namespaces []string, err error) {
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
			} else if o := w.of(key); o != nil {
				o.modRevision = kv.ModRevision
				o.exists = true
			}
		}
		return nil
	})
	return namespaces, err
}

// of returns the state of an object, or nil if it is not followed.
func (w *laterWrites) of(key string) *objectState {
	if found := w.objects[key]; found != nil {
		return found
	}
	k, ok := registry.Parse(key)
	if group, followed := externalResources[k.Resource]; !ok || !followed || group != k.Group {
		return nil
	}
	w.objects[key] = new(objectState)
	return w.objects[key]
}

func (w *laterWrites) add(e *raftpb.Entry) {
	r := new(pb.InternalRaftRequest)
	if e.GetType() != raftpb.EntryNormal || proto.Unmarshal(e.GetData(), r) != nil {
		return
	}
	w.write(r.Put, r.DeleteRange)
	if !slices.ContainsFunc(r.GetTxn().GetCompare(), w.fails) {
		for _, op := range r.GetTxn().GetSuccess() {
			w.write(op.GetRequestPut(), op.GetRequestDeleteRange())
		}
	}
}

// fails says whether a comparison of kube-apiserver is known to fail. In doubt, an object counts as written.
func (w *laterWrites) fails(c *pb.Compare) bool {
	o := w.of(string(c.Key))
	switch revision := c.GetModRevision(); {
	case o == nil || c.Target != pb.Compare_MOD || c.Result != pb.Compare_EQUAL:
		return false
	case !o.written:
		return revision != o.modRevision
	case o.exists:
		return revision <= w.restored
	default:
		return revision != 0
	}
}

func (w *laterWrites) write(put *pb.PutRequest, deletion *pb.DeleteRangeRequest) {
	if o := w.of(string(put.GetKey())); o != nil {
		o.exists = true
		o.written = true
	}
	first := string(deletion.GetKey())
	end := string(deletion.GetRangeEnd())
	if o := w.objects[first]; o != nil && o.exists {
		o.exists = false
		o.written = true
	}
	if end == "" {
		return
	}
	for key, o := range w.objects {
		beforeEnd := key < end || end == "\x00" // this end stands for all keys from the first on
		if o.exists && key >= first && beforeEnd {
			o.exists = false
			o.written = true
		}
	}
}

func (w *laterWrites) changes() (all []Change) {
	for _, key := range slices.Sorted(maps.Keys(w.objects)) {
		o := w.objects[key]
		what := "changed"
		switch {
		case !o.written:
			continue
		case o.modRevision == 0 && o.exists:
			what = "created"
		case o.modRevision == 0:
			what = "created and deleted"
		case !o.exists:
			what = "deleted"
		}
		k, _ := registry.Parse(key)
		all = append(all, Change{Resource: k.Resource, Namespace: k.Namespace, Name: k.Name, What: what})
	}
	return all
}
