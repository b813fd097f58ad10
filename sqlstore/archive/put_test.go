// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"testing"
	"testing/iotest"
	"time"
)

// fullPlace runs out of space within each object.
type fullPlace struct{ Place }

func (p fullPlace) Put(ctx context.Context, name string, r io.Reader) error {
	return p.Place.Put(ctx, name, io.MultiReader(io.LimitReader(r, putLag), iotest.ErrReader(ErrNoSpace)))
}

// TestSurveyDuringPut stores a file so large that most of it is sent before it is admitted.
func TestSurveyDuringPut(t *testing.T) {
	f := newFixture(t)
	f.objects(40, strings.Repeat("v", putLag/10))
	accept := func(string) error { return nil }
	refuse := func(string) error { return ErrOtherStore }
	for name, test := range map[string]struct {
		place Place
		admit func(path string) error
		want  error
	}{
		"stored":               {openDir(t), accept, nil},
		"refused":              {openDir(t), refuse, ErrOtherStore},
		"full":                 {fullPlace{openDir(t)}, accept, ErrFull},
		"full, and refused":    {fullPlace{openDir(t)}, refuse, ErrOtherStore},
		"the copy was emptied": {openDir(t), func(path string) error { return os.Truncate(path, 0) }, errShrunk},
	} {
		t.Run(name, func(t *testing.T) {
			path := f.file(FormatEtcd)
			place := test.place
			m, err := save(t.Context(), place, path, origin(time.Now()), func(*Manifest) error { return test.admit(path) })
			if !errors.Is(err, test.want) {
				t.Fatalf("got %v, want %v", err, test.want)
			}
			if errors.Is(err, ErrOtherStore) && errors.Is(err, ErrNoSpace) {
				t.Errorf("the schedule would prune after this error: %v", err)
			}
			if err == nil {
				must(t, m.Verify(t.Context(), place, t.TempDir()))
			} else if left := filesOf(t, place); len(left) > 0 {
				t.Errorf("%v is left", left)
			}
		})
	}
}
