// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package history

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"keelson.io/keelson/ctl/versions"
)

var noon = time.Date(2026, 12, 19, 12, 0, 0, 0, time.UTC)

// TestCheckClocks covers writes that members with different clocks got.
func TestCheckClocks(t *testing.T) {
	for _, test := range []struct {
		seconds []int // after noon; -1: unknown
		etcd    bool  // the writes came through an etcd, and have the time at which a member applied them
		want    string
	}{
		{[]int{0, 300, 0, 301, -1, 2}, false, "the clocks of the members differ by 5m0s"},
		{[]int{0, 300, 0, 301, -1, 2}, true, ""},
		{[]int{0, 300, -1, 299, 301}, false, ""}, // a write waited for a second
	} {
		var writes []Edit
		for _, s := range test.seconds {
			w := Edit{Approximate: test.etcd}
			if s >= 0 {
				w.Time = noon.Add(time.Duration(s) * time.Second)
			}
			writes = append(writes, w)
		}
		var errs strings.Builder
		CheckClocks(func(text string) { errs.WriteString(text) }, writes)
		if !strings.Contains(errs.String(), test.want) || (errs.Len() > 0) != (test.want != "") {
			t.Errorf("%v: %q, want %q", test.seconds, errs.String(), test.want)
		}
	}
}

// TestPairing covers that the order in which versions come does not matter. The store has the newest ones, and sends
// them first.
func TestPairing(t *testing.T) {
	var all []versions.Version
	for i, image := range []string{"a", "b", "", "b", "c"} {
		v := versions.Version{Key: "/registry/deployments/shop/web", Revision: int64(i + 1), Next: int64(i + 2), Time: noon, Deleted: image == ""}
		if v.Created = i == 0 || all[i-1].Deleted; !v.Deleted {
			v.Value = fmt.Appendf(nil, `{"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"resourceVersion": "%d", "managedFields": [
				{"manager": "kubectl-%s", "time": "2026-12-19T12:00:00Z", "fieldsV1": {"f:%s": {}}}]}, "spec": {"image": %q}}`, i, image, image, image)
		}
		all = append(all, v)
	}
	all[len(all)-1].Next = 0
	want := []string{"create kubectl-a []", "update kubectl-b [spec.image]", "delete (deletion) []", "create kubectl-b []", "update kubectl-c [spec.image]"}
	rng := rand.New(rand.NewPCG(1, 1))
	for range 100 {
		got := make([]string, len(all))
		p := newPairing(func(w Edit) { got[w.Revision-1] = fmt.Sprint(w.Operation, " ", w.Manager, " ", w.Fields) })
		p.fields = true
		for _, i := range rng.Perm(len(all)) {
			if err := p.add(all[i]); err != nil {
				t.Fatal(err)
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("%q, want %q", got, want)
		}
	}
}

// TestMarkedAsDeleted checks that a deletion is not ascribed to the manager that wrote the object right before it. The
// history may lack the version before the deletion.
func TestMarkedAsDeleted(t *testing.T) {
	object := func(deletion string) []byte {
		return fmt.Appendf(nil, `{"apiVersion": "v1", "kind": "Pod", "metadata": {%s"managedFields": [
			{"manager": "kubelet", "time": "2026-12-19T12:00:00Z", "fieldsV1": {"f:status": {}}}]}}`, deletion)
	}
	before := versions.Version{Key: "/registry/pods/shop/web", Revision: 1, Next: 2, Created: true, Time: noon, Value: object("")}
	marked := versions.Version{
		Key: before.Key, Revision: 2, Time: noon.Add(2 * time.Second),
		Value: object(`"deletionTimestamp": "2026-12-19T12:00:32Z", "deletionGracePeriodSeconds": 30, `),
	}
	for _, all := range [][]versions.Version{{before, marked}, {marked}} {
		for _, fields := range []bool{true, false} {
			var got Edit
			p := newPairing(func(w Edit) { got = w })
			p.fields = fields
			for _, v := range all {
				if err := p.add(v); err != nil {
					t.Fatal(err)
				}
			}
			p.finish()
			if got.Revision != 2 || got.Manager != UnknownWriter {
				t.Errorf("%d versions, with fields: %v: %+v, want %s", len(all), fields, got, UnknownWriter)
			}
		}
	}
}
