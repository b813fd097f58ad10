// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package quota

import (
	"strings"
	"testing"
)

const (
	twoFinalizers = `"finalizers":["a/b","c/d"]`
	oneFinalizer  = `"finalizers":["a/b"]`
	mark          = `,"deletionTimestamp":"2026-01-01T00:00:00Z"`
)

// encrypted hides an object but for its size.
func encrypted(object string) string {
	return "k8s:enc:aesgcm:v1:key:" + strings.Repeat("?", len(object))
}

func plain(object string) string { return object }

var forms = map[string]func(string) string{"plain": plain, "encrypted": encrypted}

func TestStepsOfADeletion(t *testing.T) {
	const grace = `,"deletionGracePeriodSeconds":30`
	for name, test := range map[string]struct {
		before, after string
		want          bool
	}{
		"a mark":                    {sized(9, oneFinalizer), sized(9, twoFinalizers+mark), true},
		"a finalizer goes":          {sized(9, twoFinalizers), sized(9, oneFinalizer), true},
		"the grace period ends":     {sized(9, oneFinalizer+mark+grace), sized(9, oneFinalizer+mark), true},
		"a status while it is due":  {sized(9, oneFinalizer+mark), sized(99, oneFinalizer+mark), true},
		"an update":                 {sized(9, oneFinalizer), sized(8, oneFinalizer), false},
		"a finalizer comes":         {sized(9, oneFinalizer), sized(9, twoFinalizers), false},
		"the mark goes":             {sized(9, twoFinalizers+mark), sized(9, oneFinalizer), false},
		"a mark with a load":        {sized(9, oneFinalizer), sized(2000, oneFinalizer+mark), false},
		"a load that is encrypted":  {encrypted(sized(9, "")), encrypted(sized(2000, "")), false},
		"a mark, encrypted at last": {sized(9, oneFinalizer), encrypted(sized(9, oneFinalizer+mark)), true},
		"a mark that is no object":  {sized(9, oneFinalizer), sized(9, oneFinalizer+mark) + "}", false},
	} {
		if _, got := stepOf([]byte(test.before), []byte(test.after)); got != test.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestALoopDoesNotPreventItsDeletion(t *testing.T) {
	for name, form := range forms {
		for _, limits := range []string{"", "widgets.example.com=500KiB"} {
			m := newModel(t, limits)
			for m.write(widgets+"hot", form(sized(2<<10, twoFinalizers))) {
				if m.space.used > modelQuota*102/100 {
					t.Fatalf("%s, %q: the loop goes on", name, limits)
				}
			}
			for _, metadata := range []string{twoFinalizers + mark, oneFinalizer + mark} {
				if !m.write(widgets+"hot", form(sized(2<<10, metadata))) {
					t.Errorf("%s, %q: %s is refused", name, limits, metadata)
				}
			}
			for i := 0; m.write(widgets+"hot", form(sized(2<<10+i%2*50, oneFinalizer+mark))); i++ {
				if i > 10 {
					t.Fatalf("%s, %q: a loop on the marked object goes on", name, limits)
				}
			}
			if m.write(widgets+"new", form(sized(2<<10, oneFinalizer+mark))) {
				t.Errorf("%s, %q: a marked object is created", name, limits)
			}
		}
	}
}

// All objects of a full store are marked and then deleted, which takes several compactions.
func TestCleaningUpLeavesHalfOfTheMargin(t *testing.T) {
	for name, form := range forms {
		m, objects := newModel(t, ""), 0
		for m.write(numbered(widgets+"%d", objects), form(sized(2<<10, oneFinalizer))) {
			objects++
		}
		for i := range objects { // a controller that rewrites all its objects
			m.write(numbered(widgets+"%d", i), form(sized(2<<10, oneFinalizer)))
		}
		for i := range objects {
			key, marked := numbered(widgets+"%d", i), form(sized(2<<10, oneFinalizer+mark))
			if !m.write(key, marked) {
				if room := m.room(m.space.used); room < m.margin()/2 || i < 20 {
					t.Fatalf("%s: %d objects are deleted, and %d bytes are left", name, i, room)
				}
				m.want(true, pods+"x")
				if m.compact(); !m.write(key, marked) {
					t.Fatalf("%s: a compaction does not help", name)
				}
			}
			m.apply(key, "")
		}
	}
}

func TestUpdatesOfOtherVersions(t *testing.T) {
	m := newModel(t, "")
	m.flood(widgets + "hot")
	if !m.accepts(replacing(widgets+"hot", sized(1, ""), 1)) {
		t.Error("kube-apiserver does not learn that its version is old")
	}
	if m.accepts(replacing(widgets+"hot", sized(1, ""), m.revision+1)) {
		t.Error("an update passes that may succeed later")
	}
	for range 100 { // clients that try again, or at the same time
		if !m.accepts(replacing(widgets+"hot", sized(2<<10, mark[1:]), m.revision)) {
			t.Fatal("attempts use up the steps")
		}
	}
}
