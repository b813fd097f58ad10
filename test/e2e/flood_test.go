// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

const floodManager = "runaway-controller"

// floodKind says how a flood fills the store.
type floodKind struct {
	name  func(write int) string // of the object
	bytes int
}

var (
	newObjects = floodKind{func(write int) string { return fmt.Sprint("flood-", write) }, 150 << 10}
	hotLoop    = floodKind{func(int) string { return "flood" }, 300 << 10}
)

// flood is a controller that writes a custom resource without end. Its objects have a finalizer, which it removes when
// they are deleted.
type flood struct {
	operator
	path    string
	full    time.Time     // of the first refusal
	refused chan struct{} // a receiver gets the next refusal for want of space
	stop    func()        // ends the writes; finalizers are removed until the test ends
}

// startFlood returns when the store has refused a write.
func startFlood(o operator, kind string, how floodKind) *flood {
	o.Helper()
	f := &flood{operator: o, path: "/apis/undo.example.com/v1/namespaces/default/" + strings.ToLower(kind) + "s", refused: make(chan struct{})}
	ctx, cancel := context.WithCancel(o.Context())
	var writer, finalizer sync.WaitGroup
	writer.Go(func() { f.write(ctx, kind, how) })
	finalizer.Go(func() { f.finalize(o.Context()) })
	f.stop = func() { cancel(); writer.Wait() }
	o.Cleanup(func() { f.stop(); finalizer.Wait() })
	f.awaitRefusal()
	f.full = time.Now()
	return f
}

func (f *flood) awaitRefusal() {
	f.Helper()
	select {
	case <-f.refused:
	case <-time.After(stepTimeout):
		f.Fatal("the store refuses no write of the flood")
	}
}

func (f *flood) write(ctx context.Context, kind string, how floodKind) {
	client := f.cluster.Client().CoreV1().RESTClient()
	data := make([]byte, how.bytes)
	for n := 0; ctx.Err() == nil; {
		_, _ = rand.Read(data) // it never fails
		name := how.name(n)
		request := client.Patch(types.MergePatchType).AbsPath(f.path, name)
		object := map[string]any{"data": data}
		if n == 0 || name != how.name(0) {
			request = client.Post().AbsPath(f.path)
			object["apiVersion"] = "undo.example.com/v1"
			object["kind"] = kind
			object["metadata"] = map[string]any{"name": name, "finalizers": []string{"example.com/flood"}}
		}
		body, _ := json.Marshal(object) // it has only texts
		err := request.Param("fieldManager", floodManager).Body(body).Do(ctx).Error()
		if err == nil {
			n++
			continue
		}
		if n > 0 && strings.Contains(err.Error(), noSpace) { // the first write may still meet an earlier flood's alarm
			select {
			case f.refused <- struct{}{}:
			default:
			}
		}
		pause(ctx)
	}
}

// finalize removes the finalizers of the objects that are marked as deleted. Like a controller, it tries again after an
// error.
func (f *flood) finalize(ctx context.Context) {
	client := f.cluster.Client().CoreV1().RESTClient()
	for ; ctx.Err() == nil; pause(ctx) {
		var list metav1.PartialObjectMetadataList
		body, err := client.Get().AbsPath(f.path).Param("resourceVersion", "0").
			SetHeader("Accept", "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1").DoRaw(ctx)
		if err != nil || json.Unmarshal(body, &list) != nil {
			continue
		}
		for _, item := range list.Items {
			if item.DeletionTimestamp != nil {
				_, _ = client.Patch(types.MergePatchType).AbsPath(f.path, item.Name).Body([]byte(`{"metadata":{"finalizers":null}}`)).DoRaw(ctx)
			}
		}
	}
}

func pause(ctx context.Context) {
	select {
	case <-time.After(pollEvery):
	case <-ctx.Done():
	}
}
