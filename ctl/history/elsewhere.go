// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package history

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/internal/cmdline"
	"keelson.io/keelson/undo"
)

// If a command finds nothing, the likeliest cause is a misspelt or forgotten -n. This file looks into the other
// namespaces. It only adds to another error, so it reports none of its own.

// HintOnNamespaces returns the end of a message that names the other namespaces in which an object has existed, or "".
func (o *Reader) HintOnNamespaces(ctx context.Context, r Reference) string {
	if !r.Namespaced {
		return ""
	}
	q := versions.Query{Selection: o.Selection(r)}
	return o.hint(ctx, "It was found", q, func(versions.Version) bool { return true })
}

// HintOnDeletions is HintOnNamespaces for the namespaces in which selected objects were deleted in a period.
func (o *Reader) HintOnDeletions(ctx context.Context, q versions.Query) string {
	lead := "Objects were deleted"
	if q.Name != "" {
		lead = "It was deleted"
	}
	q.Changed = true
	q.OnlyDeletions = true
	return o.hint(ctx, lead, q, func(v versions.Version) bool { return v.Deleted })
}

func (o *Reader) hint(ctx context.Context, lead string, q versions.Query, counts func(versions.Version) bool) string {
	if o.Namespace == "" {
		return ""
	}
	q.Namespace = ""
	q.Withheld = true
	q.Detail = versions.NoValue
	found := map[string]bool{}
	// The source as it was opened, because a search in all backups would take minutes.
	_, _ = o.From.Source.Read(ctx, q, func(v versions.Version) error {
		if namespace := v.Object.Namespace; namespace != "" && namespace != o.Namespace && counts(v) {
			found[namespace] = true
		}
		return nil
	})
	names := slices.Sorted(maps.Keys(found))
	switch len(names) {
	case 0:
		return ""
	case 1:
		return fmt.Sprintf(". %s in namespace %q. If you mean that namespace, pass -n %s", lead, names[0], cmdline.Quote(names[0]))
	}
	if likely := nearest(o.Namespace, names); likely != "" { // it must be among the few that are shown
		names = slices.Insert(slices.DeleteFunc(names, func(name string) bool { return name == likely }), 0, likely)
	}
	for i, name := range names {
		names[i] = strconv.Quote(name)
	}
	return fmt.Sprintf(". %s in the namespaces %s. If you mean one of those, pass it with -n", lead, undo.Few(names))
}
