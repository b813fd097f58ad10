// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	discoveryv2 "k8s.io/api/apidiscovery/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/version"

	"keelson.io/keelson/ctl/kube"
)

// verbs are those that are served.
var verbs = []string{"get", "list", "watch"}

// aggregated is the form of discovery that has all resources in one answer.
var aggregated = discoveryv2.SchemeGroupVersion.WithKind("APIGroupDiscoveryList")

// groups returns the groups of a catalog, each with its preferred version first.
func (c *catalog) groups() (all []discoveryv2.APIGroupDiscovery) {
	for _, r := range c.resources {
		g := slices.IndexFunc(all, func(g discoveryv2.APIGroupDiscovery) bool { return g.Name == r.kind.Group })
		if g < 0 {
			g = len(all)
			all = append(all, discoveryv2.APIGroupDiscovery{ObjectMeta: metav1.ObjectMeta{Name: r.kind.Group}})
		}
		group := &all[g]
		v, known := slices.BinarySearchFunc(group.Versions, r.kind.Version, func(v discoveryv2.APIVersionDiscovery, name string) int {
			return version.CompareKubeAwareVersionStrings(name, v.Version)
		})
		if !known {
			added := discoveryv2.APIVersionDiscovery{Version: r.kind.Version, Freshness: discoveryv2.DiscoveryFreshnessCurrent}
			group.Versions = slices.Insert(group.Versions, v, added)
		}
		scope := discoveryv2.ScopeCluster
		if r.Namespaced {
			scope = discoveryv2.ScopeNamespace
		}
		group.Versions[v].Resources = append(group.Versions[v].Resources, discoveryv2.APIResourceDiscovery{
			Resource: r.Plural, ResponseKind: (*metav1.GroupVersionKind)(&r.kind), Scope: scope, SingularResource: r.singular,
			Verbs: verbs, ShortNames: r.shortNames, Categories: r.categories,
		})
	}
	return all
}

// discover answers a request for /api, /apis, a group, or a version of one.
func (x *exchange) discover(c *catalog) error {
	parts := strings.Split(strings.Trim(x.info.Path, "/"), "/")
	core := parts[0] == "api"
	groups := slices.DeleteFunc(c.groups(), func(g discoveryv2.APIGroupDiscovery) bool { return core != (g.Name == "") })
	if c.incomplete != nil {
		x.warn("custom resources may be missing: " + c.incomplete.Error())
	}
	switch {
	case len(parts) == 1:
		return x.discoverGroups(groups, parts[0])
	case core && len(parts) == 2:
		return x.discoverVersion(c, schema.GroupVersion{Version: parts[1]})
	case len(parts) == 3:
		return x.discoverVersion(c, schema.GroupVersion{Group: parts[1], Version: parts[2]})
	}
	for _, g := range groups {
		if len(parts) == 2 && g.Name == parts[1] {
			group := groupOf(g)
			group.TypeMeta = metav1.TypeMeta{APIVersion: "v1", Kind: "APIGroup"}
			return x.send(http.StatusOK, group)
		}
	}
	return errNoPath
}

func (x *exchange) discoverGroups(groups []discoveryv2.APIGroupDiscovery, root string) error {
	as, err := negotiate(x.request, aggregated)
	switch {
	case err != nil:
		return err
	case as == aggregated:
		x.Header().Set("Content-Type", "application/json;g="+as.Group+";v="+as.Version+";as="+as.Kind)
		return x.send(http.StatusOK, discoveryv2.APIGroupDiscoveryList{TypeMeta: typeOf(as), Items: groups})
	case root == "api":
		return x.send(http.StatusOK, metav1.APIVersions{TypeMeta: metav1.TypeMeta{Kind: "APIVersions"}, Versions: []string{"v1"}})
	}
	list := metav1.APIGroupList{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "APIGroupList"}}
	for _, g := range groups {
		list.Groups = append(list.Groups, groupOf(g))
	}
	return x.send(http.StatusOK, list)
}

func groupOf(g discoveryv2.APIGroupDiscovery) metav1.APIGroup {
	group := metav1.APIGroup{Name: g.Name}
	for _, v := range g.Versions {
		group.Versions = append(group.Versions, metav1.GroupVersionForDiscovery{GroupVersion: g.Name + "/" + v.Version, Version: v.Version})
	}
	group.PreferredVersion = group.Versions[0]
	return group
}

func (x *exchange) discoverVersion(c *catalog, of schema.GroupVersion) error {
	list := metav1.APIResourceList{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "APIResourceList"}, GroupVersion: of.String()}
	for _, r := range c.resources {
		if r.kind.GroupVersion() == of {
			list.APIResources = append(list.APIResources, metav1.APIResource{
				Name: r.Plural, SingularName: r.singular, Namespaced: r.Namespaced, Kind: r.kind.Kind, Verbs: verbs,
				ShortNames: r.shortNames, Categories: r.categories,
			})
		}
	}
	if len(list.APIResources) == 0 {
		return errNoPath
	}
	return x.send(http.StatusOK, list)
}

// kubernetesVersion returns the release whose types keelsonctl has. A store does not say which one has written it.
func kubernetesVersion() version.Info {
	release := strings.TrimPrefix(cmp.Or(kube.Module(), "v0.0.0"), "v0.")
	minor, _, _ := strings.Cut(release, ".")
	return version.Info{Major: "1", Minor: minor, GitVersion: "v1." + release + "+keelson"}
}
