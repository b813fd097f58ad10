// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/registry"
)

// Type is a resource with the names by which kubectl's users call it. The names lack the group.
type Type struct {
	registry.Resource
	names []string
}

// builtinType returns the type of a built-in resource.
func builtinType(r registry.Resource) Type { return Type{r, r.Names()} }

// Definitions are the definitions of custom resources.
var Definitions = builtinType(registry.Resource{Group: definitionsGroup, Plural: "customresourcedefinitions"})

// Namespaces are the namespaces.
var Namespaces = builtinType(registry.Resource{Plural: "namespaces"})

// builtins are all built-in resources.
var builtins = func() []Type {
	all := []Type{Definitions, builtinType(registry.Resource{Group: "apiregistration.k8s.io", Plural: "apiservices"})}
	for _, r := range registry.Resources() {
		all = append(all, builtinType(r))
	}
	return all
}()

// unstable are the built-in resources without a stable version. kube-apiserver does not serve them by default.
var unstable = []string{
	"compositepodgroups", "evictionrequests", "evictions", "leasecandidates", "podgroups", "resourcepoolstatusrequests",
	"storageversions", "workloads",
}

// Unstable says whether a built-in type has no stable version. A custom resource of the same name, such as Kueue's
// workloads, is then what kubectl finds.
func (t Type) Unstable() bool { return slices.Contains(unstable, t.Plural) }

// Find returns the built-in type that a user calls name: by its plural, singular or short name, in any case, and
// with or without the group, such as "deploy", "Deployment" or "deployments.apps".
func Find(name string) (Type, bool) {
	for _, r := range builtins {
		if r.Called(name) {
			return r, true
		}
	}
	return Type{}, false
}

// versioned finds the version in a name such as "deployments.v1.apps".
var versioned = regexp.MustCompile(`\.v[0-9]+((alpha|beta)[0-9]+)?(\.|$)`)

// Called says whether a user can mean this type by name.
func (t Type) Called(name string) bool {
	name = strings.ToLower(versioned.ReplaceAllString(name, "$3"))
	name, group, _ := strings.Cut(name, ".")
	return (group == "" || group == t.Group) && (name == t.Plural || slices.Contains(t.names, name))
}

// Defined returns the type that a definition defines.
func Defined(definition *unstructured.Unstructured) Type {
	text := func(field ...string) string {
		s, _, _ := unstructured.NestedString(definition.Object, append([]string{"spec"}, field...)...)
		return s
	}
	names, _, _ := unstructured.NestedStringSlice(definition.Object, "spec", "names", "shortNames")
	return Type{
		registry.Resource{Group: text("group"), Plural: text("names", "plural"), Namespaced: text("scope") == "Namespaced"},
		append(names, text("names", "singular"), strings.ToLower(text("names", "kind"))),
	}
}
