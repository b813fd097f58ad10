// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package explain

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/ctl/apply"
	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/render"
	"keelson.io/keelson/undo"
	"keelson.io/keelson/undo/fields"
)

// InReadingOrder begins with the steps that can do most harm, which are deletions and changes of RBAC. The steps that
// need the user's attention come last, beside the error.
func InReadingOrder(steps []*undo.Step) []*undo.Step {
	rank := func(s *undo.Step) int {
		isWritten := s.IsOpen() || s.Result == s.Action.Done() || apply.IsHalted(s)
		switch {
		case isWritten && s.Action == undo.Prune:
			return 0
		case isWritten && s.Object.Group == undo.RBACGroup:
			return 1
		case isWritten:
			return 2
		case s.Result != undo.Failed && !s.Unmet:
			return 3
		}
		return 4
	}
	return slices.SortedFunc(slices.Values(steps), func(a, b *undo.Step) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Object.Namespace, b.Object.Namespace), cmp.Compare(a.Key, b.Key))
	})
}

// Reason returns the reason of a step, after the fields that the step reverts.
func Reason(s *undo.Step) string {
	if s.Result != undo.Reverted {
		return s.Reason
	}
	return strings.Trim(fields.Few(render.Fields(s.Changes))+"; "+s.Reason, "; ")
}

// Groups counts the objects that are left to controllers and programs. Those that somebody may have deployed after
// all get their names.
func Groups(steps []*undo.Step) (lines []string) {
	for _, group := range []undo.Group{undo.ToControllers, undo.Records, undo.Unproven} {
		names := map[string][]string{} // by resource
		for _, s := range steps {
			if s.Group == group {
				names[s.Resource()] = append(names[s.Resource()], path.Join(s.Object.Namespace, s.Object.Name))
			}
		}
		if len(names) > 0 {
			lines = append(lines, fmt.Sprintf("Left out, because %s:", group))
		}
		for _, resource := range slices.Sorted(maps.Keys(names)) {
			line := fmt.Sprintf("  %d %s", len(names[resource]), resource)
			if group != undo.ToControllers {
				line += fmt.Sprintf(" (to include them, pass --include %s)", resource)
			}
			if group == undo.Unproven {
				line += ": " + undo.Few(names[resource])
			}
			lines = append(lines, line)
		}
	}
	return lines
}

// Difference returns what a step would write. Secrets are masked, unless the Reader reveals them.
func Difference(r *history.Reader, s *undo.Step) (_ string, err error) {
	var both [2]*unstructured.Unstructured
	if s.Action != undo.Create {
		if both[0], err = s.Now(); err != nil {
			return "", err
		}
	}
	if both[1], err = s.Wanted(); err != nil {
		return "", err
	}
	names := [2]string{fmt.Sprintf("%s\trevision %d", s.Key, s.Last().Revision), s.Key + "\treverted"}
	for k, o := range both {
		if o == nil {
			names[k] = "/dev/null"
			continue
		}
		delete(o.Object, "status")
		for _, field := range []string{"managedFields", "resourceVersion", "generation"} {
			unstructured.RemoveNestedField(o.Object, "metadata", field)
		}
	}
	return r.Compare(both, names)
}
