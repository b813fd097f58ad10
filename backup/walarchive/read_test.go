// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package walarchive

import "testing"

// TestCursorHoldsFewFiles counts the files that are looked at on the way through a long log.
func TestCursorHoldsFewFiles(t *testing.T) {
	const count = 5000
	var all Files
	for i := range uint64(count) { // each entry is in two files
		all = append(all, File{Before: Position{Index: i}, After: Position{Index: i + 2}})
	}
	c := cursor{later: all}
	looked := 0
	for i := range uint64(count) {
		before := len(c.current) + len(c.later)
		c.advance(i)
		looked += before - len(c.later)
		if len(c.current) == 0 || c.current[0] != all[i] {
			t.Fatalf("after entry %d, the files are %v", i, c.current)
		}
	}
	if looked > 3*count {
		t.Errorf("%d files were looked at, on the way through %d", looked, count)
	}
}

// TestExpectedFilesAreStale changes the log after the listing that a reader is given.
func TestExpectedFilesAreStale(t *testing.T) {
	for name, change := range map[string]func(m machine, listed Files){
		"grown":  func(machine, Files) {},
		"merged": func(m machine, listed Files) { m.merge(listed...) },
		"stored again after corruption": func(m machine, listed Files) {
			m.write(listed[1], nil)
			m.put(11, 25)
		},
	} {
		m := newMachine(t)
		listed := Files{m.put(1, 10), m.put(11, 20)}
		m.Expect(listed)
		change(m, listed)
		m.put(21, 30)
		if last, err := m.read(0, nil); last != 30 || err != nil {
			t.Errorf("%s: read up to %d: %v", name, last, err)
		}
	}
}
