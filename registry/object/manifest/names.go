// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/registry"
)

// Type is a resource with the names by which kubectl's users call it. The names lack the group.
type Type struct {
	registry.Resource
	names, categories []string
}

// builtinType returns the type of a built-in resource.
func builtinType(r registry.Resource) Type { return Type{Resource: r, names: r.Names()} }

// Definitions are the definitions of custom resources.
var Definitions = builtinType(registry.Resource{Group: definitionsGroup, Plural: "customresourcedefinitions"})

// APIServices name the versions of groups that kube-apiserver serves.
var APIServices = builtinType(registry.Resource{Group: "apiregistration.k8s.io", Plural: "apiservices"})

// Namespaces are the namespaces.
var Namespaces = builtinType(registry.Resource{Plural: "namespaces"})

// Builtins returns the built-in types, in the order of their plurals.
func Builtins() (all []Type) {
	for _, r := range registry.Builtins() {
		all = append(all, builtinType(r))
	}
	return all
}

// categories are those of kube-apiserver's discovery, each in the order in which kubectl lists it.
var categories = map[string][]string{
	"all": {
		"pods", "replicationcontrollers", "services", "daemonsets", "deployments", "replicasets", "statefulsets",
		"horizontalpodautoscalers", "cronjobs", "jobs",
	},
	"api-extensions": {
		"mutatingadmissionpolicies", "mutatingadmissionpolicybindings", "mutatingwebhookconfigurations",
		"validatingadmissionpolicies", "validatingadmissionpolicybindings", "validatingwebhookconfigurations",
		"customresourcedefinitions", "apiservices",
	},
}

// Category returns the built-in types of a category, such as "all".
func Category(name string) (types []Type) {
	for _, plural := range categories[name] {
		t, _ := Find(plural)
		types = append(types, t)
	}
	return types
}

// Categories returns the categories of a built-in type.
func (t Type) Categories() (names []string) {
	for name, plurals := range categories {
		if slices.Contains(plurals, t.Plural) {
			names = append(names, name)
		}
	}
	return names
}

// In says whether the definition of a custom resource puts it into a category.
func (t Type) In(category string) bool { return slices.Contains(t.categories, category) }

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
	if r, ok := registry.SplitName(name).Builtin(); ok {
		return builtinType(r), true
	}
	return Type{}, false
}

// SplitName returns the resource and the group in a name such as "Deployments.v1.apps", in lower case.
func SplitName(name string) (resource, group string) {
	n := registry.SplitName(name)
	return n.Word, n.Group
}

// Spellings returns the names of the type, without the group.
func (t Type) Spellings() []string { return append([]string{t.Plural}, t.names...) }

// Called says whether a user can mean this type by name. As with kubectl, the beginning of the group is enough.
func (t Type) Called(name string) bool { return registry.SplitName(name).Calls(t.Resource, t.names) }

// Defined returns the type that a definition defines.
func Defined(definition *unstructured.Unstructured) Type {
	text := func(field ...string) string {
		s, _, _ := unstructured.NestedString(definition.Object, append([]string{"spec"}, field...)...)
		return s
	}
	names, _, _ := unstructured.NestedStringSlice(definition.Object, "spec", "names", "shortNames")
	categories, _, _ := unstructured.NestedStringSlice(definition.Object, "spec", "names", "categories")
	return Type{
		registry.Resource{Group: text("group"), Plural: text("names", "plural"), Namespaced: text("scope") == "Namespaced"},
		append(names, text("names", "singular"), strings.ToLower(text("names", "kind"))),
		categories,
	}
}
