// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"slices"
	"strings"
)

// crds is the resource of the CustomResourceDefinitions.
var crds = groupResource{"apiextensions.k8s.io", "customresourcedefinitions"}

// builtinNames has all resources that kube-apiserver serves itself, also the two whose keys have the API group.
var builtinNames = func() map[groupResource]bool {
	names := map[groupResource]bool{crds: true, {"apiregistration.k8s.io", "apiservices"}: true}
	for _, b := range builtins {
		names[groupResource{b.group, b.resource}] = true
	}
	return names
}()

// builtinResources has the result of Builtins.
var builtinResources = slices.SortedFunc(slices.Values(append(Resources(),
	Resource{Group: crds.group, Plural: crds.resource},
	Resource{Group: "apiregistration.k8s.io", Plural: "apiservices"},
)), func(a, b Resource) int { return strings.Compare(a.Plural, b.Plural) })

// Builtins returns Resources and the two built-in resources whose keys have the API group, in the order of their
// plurals.
func Builtins() []Resource { return slices.Clone(builtinResources) }

// shortNames are those of kube-apiserver's discovery.
var shortNames = map[string][]string{
	"certificatesigningrequests": {"csr"}, "configmaps": {"cm"}, "cronjobs": {"cj"},
	"customresourcedefinitions": {"crd", "crds"}, "daemonsets": {"ds"}, "deployments": {"deploy"}, "endpoints": {"ep"},
	"events": {"ev"}, "horizontalpodautoscalers": {"hpa"}, "ingresses": {"ing"}, "ipaddresses": {"ip"},
	"limitranges": {"limits"}, "namespaces": {"ns"}, "networkpolicies": {"netpol"}, "nodes": {"no"},
	"persistentvolumeclaims": {"pvc"}, "persistentvolumes": {"pv"}, "poddisruptionbudgets": {"pdb"}, "pods": {"po"},
	"podsecuritypolicies": {"psp"}, "priorityclasses": {"pc"}, "replicasets": {"rs"}, "replicationcontrollers": {"rc"},
	"resourcequotas": {"quota"}, "serviceaccounts": {"sa"}, "services": {"svc"}, "statefulsets": {"sts"},
	"storageclasses": {"sc"}, "volumeattributesclasses": {"vac"},
}

// Singular returns the singular of the resource's name, by the rules of English.
func (r Resource) Singular() string {
	switch stem := strings.TrimSuffix(r.Plural, "s"); {
	case r.Plural == "endpoints":
		return r.Plural
	case strings.HasSuffix(stem, "sse"): // such as ingresses
		return strings.TrimSuffix(stem, "e")
	case strings.HasSuffix(stem, "ie"): // such as policies
		return strings.TrimSuffix(stem, "ie") + "y"
	default:
		return stem
	}
}

// Names returns the names besides the plural by which kubectl finds a built-in resource.
func (r Resource) Names() []string { return append([]string{r.Singular()}, shortNames[r.Plural]...) }
