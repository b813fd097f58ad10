// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// What is saved can be listed, verified and fetched, in both formats, and the manifest says what the store does.
func TestSave(t *testing.T) {
	f := newFixture(t)
	f.fill()
	hash, err := f.store.HashKV(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, format := range []Format{FormatEtcd, FormatNative} {
		t.Run(string(format), func(t *testing.T) {
			place := openDir(t)
			made, err := Append(t.Context(), place, f.file(format), origin(time.Now()), 0)
			if err != nil {
				t.Fatal(err)
			}
			all, err := List(t.Context(), place)
			if err != nil || len(all) != 1 || all[0].Name != made.Name || all[0].Size != made.Size || all[0].Format != format {
				t.Fatalf("the list is %+v: %v", all, err)
			}
			m, err := ReadManifest(t.Context(), place, made.Name)
			if diff := cmp.Diff(made, m); err != nil || diff != "" {
				t.Errorf("the manifest was changed: %v\n%s", err, diff)
			}
			if _, _, err := verified(t, place, m.Name, OpenOptions{}); err != nil {
				t.Error(err)
			}
			want := Content{
				Revision: hash.Current, CompactRevision: hash.CompactRevision, HashKV: hash.Hash, RaftIndex: f.index, RaftTerm: 1,
				Resources: []Resource{
					{Resource: "other", Objects: 1, Bytes: 13}, {Resource: "pods", Objects: 28, Bytes: 14540}, {Resource: "secrets", Objects: 10, Bytes: 590},
					{Group: "apiregistration.k8s.io", Resource: "apiservices", Objects: 1, Bytes: 48},
				},
				Encryption: []Encryption{{"aescbc", "v1", "key0", 5}, {"aescbc", "v1", "key1", 5}},
			}
			if diff := cmp.Diff(want, m.Content); diff != "" {
				t.Error(diff)
			}
			path := filepath.Join(t.TempDir(), "db")
			if err := m.Fetch(t.Context(), place, path); err != nil {
				t.Fatal(err)
			}
			if info, err := os.Stat(path); err != nil || info.Size() != m.DatabaseSize {
				t.Errorf("the fetched file has %v: %v", info, err)
			}
			again, err := Append(t.Context(), place, path, made.Origin, 0)
			if err != nil || again.HashKV != m.HashKV || again.Format != format {
				t.Errorf("a fetched file saved again is %+v: %v", again, err)
			}
		})
	}
}
