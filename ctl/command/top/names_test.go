// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package top

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/mattn/go-runewidth"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// TestSameManager covers that the command names the manager that package history names in its own test.
func TestSameManager(t *testing.T) {
	before, err := os.ReadFile("../../history/testdata/before.json")
	if err != nil {
		t.Fatal(err)
	}
	after, err := os.ReadFile("../../history/testdata/after.json")
	if err != nil {
		t.Fatal(err)
	}
	top := count()
	top.traffic = traffic{}
	top.traffic.begin(noon)
	top.traffic.add(noon, []*clientv3.Event{{Kv: &mvccpb.KeyValue{CreateRevision: 2, ModRevision: 3, Value: after}, PrevKv: &mvccpb.KeyValue{Value: before}}})
	if got := top.result(noon).Rows; !slices.ContainsFunc(got, func(r *usageRow) bool { return slices.Equal(r.Managers, []string{"kubectl"}) }) {
		t.Errorf("top does not name kubectl: %+v", got)
	}
}

// TestWideNames covers a name whose characters take two columns each. The next column must begin at one place in all
// rows, and no line may be broken.
func TestWideNames(t *testing.T) {
	for width := 40; width < 120; width++ {
		top := count(byNamespace)
		top.answers["a"].spaces[subject{"", "pods", strings.Repeat("命名空间", 5)}] = space{objects: 1}
		lines := top.frame(noon, width, 20)
		starts := map[int]bool{}
		for _, line := range lines[slices.Index(lines, "")+1:] {
			_, rest, _ := strings.Cut(line, " ")
			starts[runewidth.StringWidth(strings.TrimSuffix(line, strings.TrimLeft(rest, " ")))] = true
			if runewidth.StringWidth(line) > width {
				t.Errorf("too wide for %d columns: %s", width, line)
			}
		}
		if len(starts) != 1 {
			t.Errorf("the rows are not aligned in %d columns:\n%s", width, strings.Join(lines, "\n"))
		}
	}
}
