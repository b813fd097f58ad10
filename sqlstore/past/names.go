// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"keelson.io/keelson/registry"
)

// resourceName is RESOURCE[.VERSION][.GROUP], as kubectl takes it.
var resourceName = regexp.MustCompile(`^([a-z](?:[a-z0-9-]*[a-z0-9])?)(?:\.v\d+(?:(?:alpha|beta)\d+)?)?((?:\.[a-z0-9-]+)*)\.?$`)

// resourceCalled returns the key in Retention.Resources for the name that a user has given. A name that matches nothing
// would keep what the user wants gone. So a name is an error if no resource can have it, or if it is nearly that of a
// built-in resource.
func resourceCalled(given string) (string, error) {
	given = strings.TrimSpace(given)
	parts := resourceName.FindStringSubmatch(strings.ToLower(given))
	if parts == nil || parts[1] == "all" {
		return "", fmt.Errorf("%q is not the name of a resource, such as secrets or crontabs.stable.example.com", given)
	}
	name, group := parts[1], strings.TrimPrefix(parts[2], ".")
	if group == "events.k8s.io" { // its Events are stored as those of the core group
		group = ""
	}
	meant := ""
	for _, r := range builtinResources() {
		full := nameOf(registry.Key{Group: r.Group, Resource: r.Plural})
		switch called := name == r.Plural || slices.Contains(r.Names(), name); {
		case called && group == "":
			return r.Plural, nil
		case called && group == r.Group:
			return full, nil
		case called && (!isCustomGroup(group) || nearly(group, r.Group)),
			(group == "" || group == r.Group) && (nearly(name, r.Plural) || nearly(name, r.Singular())):
			meant = cmp.Or(meant, full)
		}
	}
	switch {
	case meant != "":
		return "", fmt.Errorf("%q is not a built-in resource: write %s, or a custom resource with its whole API group", given, meant)
	case group != "" && !isCustomGroup(group):
		return "", fmt.Errorf("%q is not a built-in resource, and no custom resource can have the API group %q", given, group)
	}
	return nameOf(registry.Key{Group: group, Resource: name}), nil
}

// builtinResources returns the built-in resources in a fixed order, with the two whose keys have the API group.
func builtinResources() []registry.Resource {
	all := append(registry.Resources(),
		registry.Resource{Group: "apiextensions.k8s.io", Plural: "customresourcedefinitions"},
		registry.Resource{Group: "apiregistration.k8s.io", Plural: "apiservices"})
	slices.SortFunc(all, func(a, b registry.Resource) int { return cmp.Compare(a.Plural, b.Plural) })
	return all
}

func isCustomGroup(group string) bool {
	return strings.Contains(group, ".") && group != "k8s.io" && group != "core.k8s.io"
}

// nearly says whether one slip of the fingers turns a into b: a letter more, less or different, or two letters swapped.
func nearly(a, b string) bool {
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	return len(a) <= 1 && len(b) <= 1 || len(a) == 2 && len(b) == 2 && a[0] == b[1] && a[1] == b[0]
}
