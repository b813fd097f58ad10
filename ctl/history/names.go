// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package history

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object/manifest"
	"keelson.io/keelson/undo/nature"
)

// completeTypes suggests the built-in types to a shell.
func completeTypes(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	var names []string
	for _, r := range registry.Resources() {
		names = append(names, r.Plural)
	}
	slices.Sort(names)
	return names, cobra.ShellCompDirectiveNoFileComp
}

// Reference is what an argument names: one object, or all of a resource.
type Reference struct {
	manifest.Type
	Name string
}

// String returns the reference as kubectl does.
func (t Reference) String() string {
	return strings.TrimSuffix(cli.ResourceName(t.Group, t.Plural)+"/"+t.Name, "/")
}

// References reads arguments in the forms of kubectl: TYPE[,TYPE...] [NAME...], and TYPE/NAME... In the first form, a
// type can be a category, such as "all". The result has nothing twice.
func (o *Reader) References(ctx context.Context, args []string) ([]Reference, error) {
	if len(args) == 0 {
		return nil, nil
	}
	pairs := strings.Contains(args[0], "/")
	for _, arg := range args {
		kind, name, slash := strings.Cut(arg, "/")
		oneType := kind != "" && !strings.Contains(kind, ",")
		oneName := name != "" && !strings.Contains(name, "/")
		wellFormed := oneType && oneName
		switch {
		case arg == "":
			return nil, errors.New("an argument is empty. Pass a resource type or an object name")
		case slash != pairs:
			return nil, fmt.Errorf("the argument %q mixes two ways of naming objects. "+
				"Pass either TYPE/NAME for each object, or one TYPE followed by names", arg)
		case slash && !wellFormed:
			return nil, fmt.Errorf("the argument %q does not have the form TYPE/NAME, such as deployment/web", arg)
		}
	}
	find := o.listed
	if pairs {
		find = o.paired
	}
	all, err := find(ctx, args)
	seen := map[string]bool{}
	return slices.DeleteFunc(all, func(r Reference) bool {
		again := seen[r.String()]
		seen[r.String()] = true
		return again
	}), err
}

// paired reads arguments like TYPE/NAME...
func (o *Reader) paired(ctx context.Context, args []string) (all []Reference, err error) {
	types := map[string]manifest.Type{}
	for _, arg := range args {
		kind, name, _ := strings.Cut(arg, "/")
		if _, ok := types[kind]; !ok {
			if types[kind], err = o.Resource(ctx, kind); err != nil {
				return nil, err
			}
		}
		all = append(all, Reference{types[kind], name})
	}
	return all, nil
}

// listed reads arguments like TYPE[,TYPE...] [NAME...].
func (o *Reader) listed(ctx context.Context, args []string) (all []Reference, err error) {
	names := args[1:]
	if len(names) == 0 {
		names = []string{""}
	}
	for kind := range strings.SplitSeq(strings.TrimSuffix(args[0], ","), ",") {
		types, err := o.types(ctx, strings.TrimSpace(kind))
		if err != nil {
			return nil, err
		}
		for _, t := range types {
			for _, name := range names {
				all = append(all, Reference{t, name})
			}
		}
	}
	return all, nil
}

// Selection returns a reference as a source finds it.
func (o *Reader) Selection(t Reference) versions.Selection {
	s := versions.Selection{Prefix: o.Prefix, Resource: &t.Resource, Namespace: o.Namespace, Name: t.Name}
	if !t.Namespaced {
		s.Namespace = ""
	}
	return s
}

// IsEventOrLease says whether a resource has Events or Leases. A custom resource may have such a plural, too.
func IsEventOrLease(group, plural string) bool {
	isRecord := nature.OfResource(group, plural) == nature.Record
	return isRecord && slices.Contains([]string{"events", "leases", "leasecandidates", "masterleases", "peerserverleases"}, plural)
}

// Selections returns what arguments select. Without any, that is everything in the namespace since a point in time. A
// name that no object has had is an error.
func (o *Reader) Selections(ctx context.Context, args []string, since versions.Moment) ([]versions.Selection, error) {
	if len(args) == 0 {
		return o.InNamespace(ctx, o.Namespace, since)
	}
	references, err := o.References(ctx, args)
	if err == nil && since != versions.Newest { // then an object may be still to come
		err = o.checkNames(ctx, references, since)
	}
	all := make([]versions.Selection, len(references))
	for i, r := range references {
		all[i] = o.Selection(r)
	}
	return all, err
}

// Where returns the namespace in which an object was looked for, as the end of a message.
func (o *Reader) Where(t Reference) string {
	if o.Namespace == "" || !t.Namespaced {
		return ""
	}
	return fmt.Sprintf(" in namespace %q", o.Namespace)
}
