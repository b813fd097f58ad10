// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package history

import (
	"context"
	"errors"
	"testing"

	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
)

// fixedPeriod is a source without versions.
type fixedPeriod struct {
	versions.Source
	period versions.Period
}

func (f fixedPeriod) Read(context.Context, versions.Query, func(versions.Version) error) (versions.Period, error) {
	return f.period, nil
}

// TestGroupWithShortResource covers a resource that has lost versions after it was put into a group. Its objects would
// look new, and a prune would delete them.
func TestGroupWithShortResource(t *testing.T) {
	q := versions.Query{Selection: versions.Selection{Group: []registry.Resource{{Plural: "pods"}, {Plural: "services"}}}}
	for _, test := range []struct {
		period versions.Period
		want   error
	}{
		{versions.Period{Since: 5, Oldest: 9, Crowded: "pods"}, versions.ErrDeleted},
		{versions.Period{Since: 5, Oldest: 9, Shorter: true}, versions.ErrDeleted},
		{versions.Period{Since: 9, Oldest: 9, Crowded: "pods"}, nil},
		{versions.Period{Since: 5, Oldest: 9}, nil},
	} {
		o := &Reader{Source: fixedPeriod{period: test.period}}
		if _, err := o.Read(t.Context(), q, nil); !errors.Is(err, test.want) {
			t.Errorf("%+v: %v, want %v", test.period, err, test.want)
		}
	}
}
