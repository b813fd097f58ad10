// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package history

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"keelson.io/keelson/ctl/versions"
)

// TestWritesByLabels covers that a write counts by the labels before and after it, in whatever order versions come.
func TestWritesByLabels(t *testing.T) {
	var all []versions.Version
	for i, app := range []string{"db", "web", "db", "db", "", "web", "", "sealed", ""} {
		v := versions.Version{Key: "/registry/pods/shop/p", Revision: int64(i + 1), Next: int64(i + 2), Deleted: app == ""}
		v.Created = i == 0 || all[i-1].Deleted
		if app == "sealed" {
			v.Value = []byte("k8s:enc:aescbc:v1:key:x")
		} else if !v.Deleted {
			v.Value = fmt.Appendf(nil, `{"apiVersion": "v1", "kind": "Pod", "metadata": {"labels": {"app": %q}}}`, app)
		}
		all = append(all, v)
	}
	labels, err := ParseLabels("app=web")
	if err != nil {
		t.Fatal(err)
	}
	rng := rand.New(rand.NewPCG(1, 1))
	for range 50 {
		var got []int64
		p := newPairing(func(w Edit) { got = append(got, w.Revision) })
		p.Labels = labels
		for _, i := range rng.Perm(len(all)) {
			if err := p.add(all[i]); err != nil {
				t.Fatal(err)
			}
		}
		p.finish()
		if slices.Sort(got); !slices.Equal(got, []int64{2, 3, 6, 7}) || p.undecided != 2 {
			t.Fatalf("revisions %v, and %d undecided", got, p.undecided)
		}
	}
	if !labels.Selects(versions.Version{Deleted: true, Before: all[1].Value}) || labels.Selects(versions.Version{Deleted: true, Before: all[0].Value}) {
		t.Error("a watched deletion does not count by the labels before it")
	}
}
