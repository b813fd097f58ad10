// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"database/sql"
	"errors"
	"testing"
)

// TestCrowded reads the rows that pruning may leave in the table complete.
func TestCrowded(t *testing.T) {
	const pods, all = "/registry/pods/", "/registry/"
	type rows = map[string]int64
	for name, test := range map[string]struct {
		rows           rows
		key, resource  string
		others, oldest int64
	}{
		"the resource":       {rows{"": 10, "nodes": 20, "pods": 50, "pods/crowded": 50}, pods, "pods", 20, 50},
		"one of its objects": {rows{"pods": 50, "pods/crowded": 50}, pods + "shop/web", "pods", 0, 50},
		"another resource":   {rows{"pods": 50, "pods/crowded": 50}, "/registry/configmaps/", "", 0, 0},
		"all resources":      {rows{"pods": 50, "pods/crowded": 50, "nodes": 60, "nodes/crowded": 60}, all, "nodes", 0, 60},
		"Secrets among all":  {rows{"secrets": 50, "secrets/crowded": 50}, all, "", 0, 0},
		"a shorter age":      {rows{"events": 50, "events/crowded": 50}, "/registry/events/", "events", 0, 50},
		"later lost by age":  {rows{"pods": 60, "pods/crowded": 50}, pods, "", 60, 60},
		"all lost as much":   {rows{"": 50, "pods": 50, "pods/crowded": 50}, pods, "", 50, 50},
		"others have aged":   {rows{"nodes": 70, "pods": 50, "pods/crowded": 50}, pods, "", 70, 50},
		"protected":          {rows{"": 50, "namespaces": 20, "namespaces/crowded": 50}, "/registry/namespaces/", "", 50, 50},
		"no longer kept":     {rows{"leases.coordination.k8s.io": 50, "leases.coordination.k8s.io/crowded": 50}, "/registry/leases/", "", 0, -1},
	} {
		f := newFixture(t, "24h,1GiB,events=1h,leases=0")
		f.write(t.Context(), "test", func(tx *sql.Tx) (err error) {
			for row, revision := range test.rows {
				err = errors.Join(err, complete(t.Context(), tx, row, revision))
			}
			return err
		})
		resource, others, err := f.Crowded(t.Context(), []byte(test.key))
		oldest, errOldest := f.OldestOfRange(t.Context(), []byte(test.key))
		if resource != test.resource || others != test.others || oldest != test.oldest || errors.Join(err, errOldest) != nil {
			t.Errorf("%s: %q is crowded, the others begin at %d, and the range at %d (%v, %v)", name, resource, others, oldest, err, errOldest)
		}
	}
}
