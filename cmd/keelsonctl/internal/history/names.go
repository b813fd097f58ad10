// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"keelson.io/keelson/cmd/keelsonctl/internal/cli"
	"keelson.io/keelson/cmd/keelsonctl/versions"
	"keelson.io/keelson/registry"
	metadata "keelson.io/keelson/registry/object"
	"keelson.io/keelson/registry/object/manifest"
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

// References reads arguments in the forms of kubectl: TYPE, TYPE NAME..., and TYPE/NAME...
func (o *Reader) References(ctx context.Context, args []string) ([]Reference, error) {
	var pairs [][2]string
	for i, arg := range args {
		kind, name, slash := strings.Cut(arg, "/")
		first := strings.Contains(args[0], "/")
		switch {
		case slash != first:
			return nil, fmt.Errorf("%s: give either TYPE/NAME for each object, or TYPE and names", arg)
		case slash && (kind == "" || name == "" || strings.Contains(name, "/")):
			return nil, fmt.Errorf("%q is not like TYPE/NAME", arg)
		case slash:
			pairs = append(pairs, [2]string{kind, name})
		case i == 0 && len(args) > 1:
		case i == 0:
			for kind := range strings.SplitSeq(arg, ",") {
				pairs = append(pairs, [2]string{kind})
			}
		default:
			pairs = append(pairs, [2]string{args[0], arg})
		}
	}
	all := make([]Reference, len(pairs))
	for i, pair := range pairs {
		r, err := o.Resource(ctx, pair[0])
		if err != nil {
			return nil, err
		}
		all[i] = Reference{r, pair[1]}
	}
	return all, nil
}

// Resource finds the resource that a user calls by name. Custom resources are found by their definitions, also by
// deleted ones. If several resources have the name, Resource takes the same one as kubectl: its group is the first in
// the alphabet.
func (o *Reader) Resource(ctx context.Context, name string) (manifest.Type, error) {
	builtin, ok := manifest.Find(name)
	if ok && !builtin.Unstable() {
		return builtin, nil
	}
	var found manifest.Type
	newest := int64(0)
	definitions := o.Selection(Reference{Type: manifest.Definitions})
	for _, since := range []versions.Moment{versions.Newest, {}} {
		_, err := o.Source.Read(ctx, versions.Query{Selection: definitions, Since: since}, func(v versions.Version) error {
			t, ok := defined(v)
			if ok && t.Called(name) && (newest == 0 || cmp.Or(cmp.Compare(t.Group, found.Group), cmp.Compare(newest, v.Revision)) < 0) {
				found, newest = t, v.Revision
			}
			return nil
		})
		if found.Plural != "" || err != nil && !errors.Is(err, versions.ErrNoHistory) {
			return found, err
		}
	}
	if ok {
		return builtin, nil
	}
	plural, group, ok := strings.Cut(name, ".")
	if !ok {
		return manifest.Type{}, fmt.Errorf("there is no resource type %q. "+
			"If its definition is gone, give the plural with the group, such as crontabs.stable.example.com", name)
	}
	return manifest.Type{Resource: registry.Resource{Group: group, Plural: plural, Namespaced: true}}, nil
}

// defined returns the type that a version of a definition defines. If only kube-apiserver can decrypt the definition,
// its name tells the resource, which is taken for a namespaced one.
func defined(v versions.Version) (t manifest.Type, ok bool) {
	definition, err := manifest.Decode(v.Value)
	if err == nil {
		return manifest.Defined(definition), true
	}
	t.Plural, t.Group, _ = strings.Cut(v.Object.Name, ".")
	t.Namespaced = true
	return t, errors.Is(err, metadata.ErrEncrypted)
}

// Selection returns a reference as a source finds it.
func (o *Reader) Selection(t Reference) versions.Selection {
	s := versions.Selection{Prefix: o.Prefix, Resource: &t.Resource, Namespace: o.Namespace, Name: t.Name}
	if !t.Namespaced {
		s.Namespace = ""
	}
	return s
}

// InNamespace selects everything in a namespace, and the Namespace itself. An empty namespace stands for all objects.
// It knows the custom resources that were defined since a moment.
func (o *Reader) InNamespace(ctx context.Context, namespace string, since versions.Moment) ([]versions.Selection, error) {
	all := map[string]registry.Resource{} // by name
	for _, r := range registry.Resources() {
		all[cli.ResourceName(r.Group, r.Plural)] = r
	}
	definitions := versions.Query{Selection: o.Selection(Reference{Type: manifest.Definitions}), Since: since}
	_, err := o.Source.Read(ctx, definitions, func(v versions.Version) error {
		// The versions of a definition may differ in the scope.
		if t, ok := defined(v); ok && !all[cli.ResourceName(t.Group, t.Plural)].Namespaced {
			all[cli.ResourceName(t.Group, t.Plural)] = t.Resource
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	delete(all, manifest.Namespaces.Plural)
	selections := []versions.Selection{{Prefix: o.Prefix, Resource: &manifest.Namespaces.Resource, Name: namespace}}
	for _, r := range all {
		if r.Namespaced || namespace == "" {
			selections = append(selections, versions.Selection{Prefix: o.Prefix, Resource: &r, Namespace: namespace})
		}
	}
	return selections, nil
}

// Lasting leaves out Events and Leases, which say little later.
func Lasting(selections []versions.Selection) []versions.Selection {
	return slices.DeleteFunc(selections, func(s versions.Selection) bool {
		return s.Resource != nil && slices.Contains([]string{"events", "leases", "leasecandidates"}, s.Resource.Plural)
	})
}

// Selections returns what arguments select. Without any, that is everything in the namespace since a moment.
func (o *Reader) Selections(ctx context.Context, args []string, since versions.Moment) ([]versions.Selection, error) {
	if len(args) == 0 {
		return o.InNamespace(ctx, o.Namespace, since)
	}
	references, err := o.References(ctx, args)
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
	return " in the namespace " + o.Namespace
}
