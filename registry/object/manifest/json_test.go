// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"reflect"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/json"
)

// FuzzJSON compares the decoding of JSON with that of Kubernetes.
func FuzzJSON(f *testing.F) {
	for _, seed := range []string{
		`{"a": [1, -0, 1.0, 1e3, 9223372036854775808, null, true, false, [], {}], "b": "\u00fc\ud800\n", "b": "` + "\xff" + `"}`,
		`{"apiVersion": "v1", "kind": "Pod", "Metadata": {"name": "other"}, "metadata": {"name": "p", "labels": {"a": "b"}, "generation": 2,
			"deletionTimestamp": "2026-01-01T00:00:00Z", "creationTimestamp": null, "ownerReferences": [{"controller": true}],
			"managedFields": [{"manager": "m", "time": "2026-01-01T00:00:00Z", "fieldsV1": {"f:spec":{}}}]}}`,
		`{"a": 1e999}`, `{"a": [1,}`, `{"a"`, `{} {}`, `[1]`, `null`, ``,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, value []byte) {
		var want map[string]any
		if json.Unmarshal(value, &want) != nil {
			want = nil
		}
		got, err := decodeJSON(value, true)
		if err != nil {
			got = nil
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("got %#v (%v), want %#v", got, err, want)
		}
		// The two decoders merge repeated fields in other ways, but kube-apiserver stores none.
		stored, err := json.Marshal(want)
		var wantMetadata metav1.PartialObjectMetadata
		if err != nil || json.Unmarshal(stored, &wantMetadata) != nil || wantMetadata.Kind == "" || wantMetadata.APIVersion == "" {
			return
		}
		if got, err := Metadata(stored); err != nil || !reflect.DeepEqual(*got, wantMetadata) {
			t.Errorf("the metadata is %+v (%v), want %+v", got, err, wantMetadata)
		}
	})
}

func TestContentKeepsInnerManagedFields(t *testing.T) {
	o, err := DecodeContent([]byte(`{"apiVersion": "v1", "kind": "Some", "metadata": {"managedFields": [1]}, "spec": {"metadata": {"managedFields": "x"}}}`))
	if err != nil || text(o, "spec", "metadata", "managedFields") != "x" {
		t.Errorf("got %v, %v", o, err)
	}
}
