// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package quota

import (
	"slices"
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
	live := sized(9, oneFinalizer)
	marked := sized(9, oneFinalizer+mark)
	ending := sized(0, mark[1:])
	for name, test := range map[string]struct {
		before, after, namespace string
		want                     []step
	}{
		"a mark":                    {live, sized(9, twoFinalizers+mark), "", []step{advances, accompanies}},
		"a finalizer goes":          {sized(9, twoFinalizers), live, "", []step{advances}},
		"the grace period ends":     {sized(9, oneFinalizer+mark+grace), marked, "", []step{advances, accompanies}},
		"a status while it is due":  {marked, sized(2000, oneFinalizer+mark), "", []step{accompanies}},
		"an update":                 {live, sized(8, oneFinalizer), sized(0, ""), nil},
		"its namespace ends":        {live, sized(20_000, oneFinalizer), ending, []step{accompanies}},
		"its namespace is hidden":   {live, live, encrypted(ending), []step{doubtful}},
		"a finalizer comes":         {live, sized(9, twoFinalizers), "", nil},
		"the mark goes":             {sized(9, twoFinalizers+mark), live, ending, nil},
		"a mark with a load":        {live, sized(40_000, oneFinalizer+mark), ending, nil},
		"a load that is encrypted":  {encrypted(live), encrypted(sized(40_000, "")), ending, nil},
		"encrypted in a namespace":  {encrypted(live), encrypted(live), ending, []step{accompanies}},
		"a mark, encrypted at last": {live, encrypted(marked), "", []step{advances, doubtful}},
		"a mark that is no object":  {live, marked + "}", ending, nil},
	} {
		if got := stepsOf([]byte(test.before), []byte(test.after), []byte(test.namespace)); !slices.Equal(got, test.want) {
			t.Errorf("%s: %v, want %v", name, got, test.want)
		}
	}
}

const (
	namespaceA = "/registry/namespaces/a"
	elsewhere  = "/registry/example.com/widgets/b/w"
)

// eachBound runs a test on a store that the widgets of the namespace "a" have filled, up to the quota or to a limit.
// room returns what is left of the margin.
func eachBound(t *testing.T, test func(t *testing.T, m *model, form func(string) string, margin int64, room func() int64)) {
	for name, form := range forms {
		for limits, bytes := range map[string]int64{"": modelQuota, "/registry/=800KiB": 800 << 10} {
			t.Run(name+","+limits, func(t *testing.T) {
				m := newModel(t, limits)
				m.want(true, namespaceA, "/registry/namespaces/b", elsewhere, "/registry/events/a/e")
				for i := 0; m.write(numbered(widgets+"%d", i), form(sized(2<<10, oneFinalizer))); i++ {
					if i > 1000 {
						t.Fatal("the widgets are never refused")
					}
				}
				m.apply(widgets+"last", sized(4<<10, ""))
				margin := bytes / marginShare
				test(t, m, form, margin, func() int64 { return bytes + margin - m.space.used })
			})
		}
	}
}

// No compaction is needed.
func TestANamespaceIsDeleted(t *testing.T) {
	eachBound(t, func(t *testing.T, m *model, form func(string) string, _ int64, _ func() int64) {
		const owner, pod = widgets + "0", widgets + "1"
		pass := func(what, key, value string) {
			t.Helper()
			if !m.write(key, value) {
				t.Fatalf("%s is refused", what)
			}
		}
		for i := 0; m.write(owner, form(sized(2<<10, oneFinalizer))); i++ {
			if i > 3 {
				t.Fatal("updates pass while nothing is deleted")
			}
		}
		pass("the namespace's mark", namespaceA, sized(10, mark[1:]))
		pass("a Pod's mark", pod, form(sized(2<<10, oneFinalizer+mark)))
		for i := range 4 {
			pass("the namespace's conditions", namespaceA, sized(1500+i, mark[1:]))
			pass("the Pod's status", pod, form(sized(3500, oneFinalizer+mark)))
		}
		for range 2 {
			pass("its owner's status", owner, form(sized(4<<10, oneFinalizer)))
		}
		pass("the removal of a finalizer", pod, form(sized(3500, mark[1:])))
		m.want(false, widgets+"new", elsewhere, "/registry/events/a/e")
	})
}

// A tenant keeps a namespace from ending, and enlarges its objects after each compaction.
func TestAnEndingNamespaceIsBounded(t *testing.T) {
	eachBound(t, func(t *testing.T, m *model, form func(string) string, margin int64, room func() int64) {
		m.apply(namespaceA, sized(10, mark[1:]))
		payloads := map[int]int{}
		for round := range 30 {
			for i := range 20 {
				for m.write(numbered(widgets+"%d", i), form(sized(payloads[i]+6<<10, oneFinalizer))) {
					payloads[i] += 4 << 10
					halfGoneAtOnce := round == 0 && room() < margin/2
					if room() < margin/lastShare || halfGoneAtOnce {
						t.Fatalf("%d of %d bytes are left in round %d", room(), margin, round)
					}
				}
			}
			m.compact()
		}
		if room() > margin/4 {
			t.Errorf("the tenant has not come near the end: %d of %d bytes are left", room(), margin)
		}
		if !m.write(widgets+"30", form(sized(2<<10, oneFinalizer+mark))) {
			t.Error("a mark is refused")
		}
	})
}

// A tenant lets each update look like the removal of a finalizer, which may use the whole margin.
func TestFalseStepsEndWithTheMargin(t *testing.T) {
	eachBound(t, func(t *testing.T, m *model, form func(string) string, _ int64, room func() int64) {
		m.apply(namespaceA, sized(10, mark[1:]))
		for round, passed := 0, true; passed; round++ {
			passed = false
			for i := range 20 {
				key := numbered(widgets+"%d", i)
				payload := len(m.key(key).value) - len(form(sized(0, oneFinalizer)))
				m.write(key, form(sized(payload-10, twoFinalizers)))
				passed = m.write(key, form(sized(payload+900, oneFinalizer))) || passed
			}
			m.compact()
			if room() < 0 || round > 1000 {
				t.Fatalf("%d bytes are left in round %d", room(), round)
			}
		}
	})
}

func TestALoopLeavesSpaceForItsNamespace(t *testing.T) {
	eachBound(t, func(t *testing.T, m *model, form func(string) string, margin int64, room func() int64) {
		m.apply(namespaceA, sized(10, mark[1:]))
		for m.write(widgets+"0", form(sized(2<<10, oneFinalizer))) {
			if room() < margin*3/4 {
				t.Fatal("the loop goes on")
			}
		}
		if !m.write(widgets+"1", form(sized(2<<10, oneFinalizer))) || !m.write(widgets+"0", form(sized(2<<10, oneFinalizer+mark))) {
			t.Error("the status of another object or the loop's mark is refused")
		}
	})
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
				if i > 20 {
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
		m := newModel(t, "")
		objects := 0
		for m.write(numbered(widgets+"%d", objects), form(sized(2<<10, oneFinalizer))) {
			objects++
		}
		for i := range objects { // a controller that rewrites all its objects
			m.write(numbered(widgets+"%d", i), form(sized(2<<10, oneFinalizer)))
		}
		for i := range objects {
			key := numbered(widgets+"%d", i)
			marked := form(sized(2<<10, oneFinalizer+mark))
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
