// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package history

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"

	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
)

// recorded returns the consecutive versions of an object that kube-apiserver and kube-controller-manager 1.34 have
// written, with the times of the writes. test/ui reads the same files.
func recorded(t *testing.T, name string, key registry.Key) (all []versions.Version) {
	t.Helper()
	lines, err := os.ReadFile("testdata/recorded/" + name + ".jsonl")
	if err != nil {
		t.Fatal(err)
	}
	for line := range bytes.Lines(lines) {
		var one struct {
			Time   time.Time
			Object json.RawMessage
		}
		if err := json.Unmarshal(line, &one); err != nil {
			t.Fatal(err)
		}
		typed, err := manifest.DecodeTyped(one.Object)
		if err != nil {
			t.Fatal(err)
		}
		value, err := runtime.Encode(protobuf.NewSerializer(nil, nil), typed)
		if err != nil {
			t.Fatal(err)
		}
		revision := int64(len(all) + 1)
		all = append(all, versions.Version{Key: name, Object: key, Revision: revision, Next: revision + 1, Time: one.Time, Value: value})
	}
	all[0].Earlier = true
	return all
}

// TestRecordedWriters covers writes that change no entry of the managed fields.
func TestRecordedWriters(t *testing.T) {
	const (
		routine = controllerManager + ", hidden"
		applied = "kubectl-client-side-apply"
	)
	deployment := registry.Key{Group: "apps", Resource: "deployments"}
	for _, c := range []struct {
		name string
		key  registry.Key
		want []string
	}{
		{"scale", deployment, []string{"kubectl", routine, routine, routine, "kubectl", routine, routine, routine, "kubectl"}},
		{"unowned-scale", deployment, []string{UnknownWriter}},
		// The fourth write sets the annotation with the Deployment's revision.
		{"apply", deployment, []string{applied, routine, controllerManager + " or (unknown), hidden", routine, routine, routine, applied}},
		{"binding", registry.Key{Resource: "pods"}, []string{"(unknown), hidden"}},
	} {
		all := recorded(t, c.name, c.key)
		var got []string
		p := newPairing(func(w Edit) {
			v := all[w.Revision-1]
			v.Before = all[w.Revision-2].Value
			if followed := WriteOf(v).Manager; followed != w.Manager {
				t.Errorf("%s: write %d is by %s, but by %s for a watcher", c.name, w.Revision, w.Manager, followed)
			}
			if w.ByController {
				w.Manager += ", hidden"
			}
			got = append(got, w.Manager)
		})
		p.Details = true
		for _, v := range all {
			if err := p.add(v); err != nil {
				t.Fatal(err)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s:\n got %q\nwant %q", c.name, got, c.want)
		}
	}
}

func TestOneVersionDoesNotRuleOutAScaler(t *testing.T) {
	all := recorded(t, "scale", registry.Key{})
	if got := WriteOf(all[len(all)-1]); !got.MayBeBy("kubectl") {
		t.Errorf("the last scaling is by %s", got.Manager)
	}
}

// TestRestoredManagerHasNotWritten covers the write with which an undo gives an object its old managers again.
func TestRestoredManagerHasNotWritten(t *testing.T) {
	object := func(manager string, at time.Time) []byte {
		return fmt.Appendf(nil, `{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"managedFields": [
			{"manager": %q, "time": %q, "fieldsV1": {"f:data": {}}}]}}`, manager, at.Format(time.RFC3339))
	}
	v := versions.Version{Time: noon, Before: object("keelsonctl-undelete", noon), Value: object("helm", noon.Add(-time.Hour))}
	if got := WriteOf(v).Manager; got != UnknownWriter {
		t.Errorf("the write is by %s", got)
	}
}
