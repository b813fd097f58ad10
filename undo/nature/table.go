// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package nature

import "strings"

// Nature is what a resource or an object is.
type Nature int

// The natures. Only a resource is Custom, and only an object is Unproven.
const (
	Custom Nature = iota
	Declared
	Record
	Derived
	// Unproven is an object that may be a program's record: nothing shows that somebody has deployed it.
	Unproven
)

// table has the built-in resources that are stored, by their groups.
var table = map[Nature]map[string]string{
	Declared: {
		"": "configmaps limitranges namespaces persistentvolumeclaims pods podtemplates replicationcontrollers resourcequotas " +
			"secrets serviceaccounts services",
		"admissionregistration.k8s.io": "mutatingadmissionpolicies mutatingadmissionpolicybindings mutatingwebhookconfigurations " +
			"validatingadmissionpolicies validatingadmissionpolicybindings validatingwebhookconfigurations",
		"apiextensions.k8s.io":         "customresourcedefinitions",
		"apiregistration.k8s.io":       "apiservices",
		"apps":                         "daemonsets deployments replicasets statefulsets",
		"autoscaling":                  "horizontalpodautoscalers",
		"batch":                        "cronjobs jobs",
		"certificates.k8s.io":          "clustertrustbundles",
		"flowcontrol.apiserver.k8s.io": "flowschemas prioritylevelconfigurations",
		"networking.k8s.io":            "ingressclasses ingresses networkpolicies servicecidrs",
		"node.k8s.io":                  "runtimeclasses",
		"policy":                       "poddisruptionbudgets podsecuritypolicies",
		"rbac.authorization.k8s.io":    "clusterrolebindings clusterroles rolebindings roles",
		"resource.k8s.io":              "deviceclasses resourceclaims resourceclaimtemplates",
		"scheduling.k8s.io":            "priorityclasses workloads",
		"storage.k8s.io":               "csidrivers storageclasses volumeattributesclasses",
	},
	// Requests count, too: they were answered once, and would be acted on again.
	Record: {
		"":                          "events masterleases nodes peerserverleases persistentvolumes",
		"certificates.k8s.io":       "certificatesigningrequests podcertificaterequests",
		"coordination.k8s.io":       "leasecandidates leases",
		"events.k8s.io":             "events",
		"internal.apiserver.k8s.io": "storageversions",
		"lifecycle.k8s.io":          "evictionrequests evictions",
		"networking.k8s.io":         "ipaddresses",
		"resource.k8s.io":           "devicetaintrules podschedulingcontexts resourcepoolstatusrequests resourceslices",
		"storage.k8s.io":            "csinodes csistoragecapacities volumeattachments",
		"storagemigration.k8s.io":   "storageversionmigrations",
	},
	Derived: {
		"":                  "endpoints",
		"apps":              "controllerrevisions",
		"discovery.k8s.io":  "endpointslices",
		"scheduling.k8s.io": "compositepodgroups podgroups",
	},
}

var byResource = func() map[[2]string]Nature {
	all := map[[2]string]Nature{}
	for nature, groups := range table {
		for group, resources := range groups {
			for resource := range strings.FieldsSeq(resources) {
				all[[2]string{group, resource}] = nature
			}
		}
	}
	return all
}()

// OfResource returns the nature of a resource, which is named by its plural.
func OfResource(group, resource string) Nature { return byResource[[2]string{group, resource}] }
