// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"slices"
	"strings"
	"sync"

	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	admissionregistrationv1alpha1 "k8s.io/api/admissionregistration/v1alpha1"
	admissionregistrationv1beta1 "k8s.io/api/admissionregistration/v1beta1"
	internalv1alpha1 "k8s.io/api/apiserverinternal/v1alpha1"
	appsv1 "k8s.io/api/apps/v1"
	appsv1beta1 "k8s.io/api/apps/v1beta1"
	appsv1beta2 "k8s.io/api/apps/v1beta2"
	authenticationv1 "k8s.io/api/authentication/v1"
	authenticationv1alpha1 "k8s.io/api/authentication/v1alpha1"
	authenticationv1beta1 "k8s.io/api/authentication/v1beta1"
	authorizationv1 "k8s.io/api/authorization/v1"
	authorizationv1alpha1 "k8s.io/api/authorization/v1alpha1"
	authorizationv1beta1 "k8s.io/api/authorization/v1beta1"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	batchv1 "k8s.io/api/batch/v1"
	batchv1beta1 "k8s.io/api/batch/v1beta1"
	certificatesv1 "k8s.io/api/certificates/v1"
	certificatesv1alpha1 "k8s.io/api/certificates/v1alpha1"
	certificatesv1beta1 "k8s.io/api/certificates/v1beta1"
	coordinationv1 "k8s.io/api/coordination/v1"
	coordinationv1alpha2 "k8s.io/api/coordination/v1alpha2"
	coordinationv1beta1 "k8s.io/api/coordination/v1beta1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	discoveryv1beta1 "k8s.io/api/discovery/v1beta1"
	eventsv1 "k8s.io/api/events/v1"
	eventsv1beta1 "k8s.io/api/events/v1beta1"
	extensionsv1beta1 "k8s.io/api/extensions/v1beta1"
	flowcontrolv1 "k8s.io/api/flowcontrol/v1"
	flowcontrolv1beta1 "k8s.io/api/flowcontrol/v1beta1"
	flowcontrolv1beta2 "k8s.io/api/flowcontrol/v1beta2"
	flowcontrolv1beta3 "k8s.io/api/flowcontrol/v1beta3"
	lifecyclev1alpha1 "k8s.io/api/lifecycle/v1alpha1"
	networkingv1 "k8s.io/api/networking/v1"
	networkingv1beta1 "k8s.io/api/networking/v1beta1"
	nodev1 "k8s.io/api/node/v1"
	nodev1alpha1 "k8s.io/api/node/v1alpha1"
	nodev1beta1 "k8s.io/api/node/v1beta1"
	policyv1 "k8s.io/api/policy/v1"
	policyv1beta1 "k8s.io/api/policy/v1beta1"
	rbacv1 "k8s.io/api/rbac/v1"
	rbacv1alpha1 "k8s.io/api/rbac/v1alpha1"
	rbacv1beta1 "k8s.io/api/rbac/v1beta1"
	resourcev1 "k8s.io/api/resource/v1"
	resourcev1alpha3 "k8s.io/api/resource/v1alpha3"
	resourcev1beta1 "k8s.io/api/resource/v1beta1"
	resourcev1beta2 "k8s.io/api/resource/v1beta2"
	schedulingv1 "k8s.io/api/scheduling/v1"
	schedulingv1alpha3 "k8s.io/api/scheduling/v1alpha3"
	schedulingv1beta1 "k8s.io/api/scheduling/v1beta1"
	storagev1 "k8s.io/api/storage/v1"
	storagev1alpha1 "k8s.io/api/storage/v1alpha1"
	storagev1beta1 "k8s.io/api/storage/v1beta1"
	storagemigrationv1 "k8s.io/api/storagemigration/v1"
	storagemigrationv1beta1 "k8s.io/api/storagemigration/v1beta1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/version"
)

// groups are the types of the built-in resources, by group and version. The types of a group are registered when its
// first object is decoded, since it takes several milliseconds to register all.
type groups struct {
	mu     sync.Mutex
	known  *runtime.Scheme
	others map[schema.GroupVersion]func(*runtime.Scheme) error // those that are not in known yet
}

// New implements runtime.ObjectCreater.
func (g *groups) New(kind schema.GroupVersionKind) (runtime.Object, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := g.register(kind.GroupVersion()); err != nil {
		return nil, err
	}
	return g.known.New(kind)
}

// register makes the types of a version known. The caller holds mu.
func (g *groups) register(gv schema.GroupVersion) error {
	if add := g.others[gv]; add != nil {
		if err := add(g.known); err != nil {
			return err
		}
		delete(g.others, gv)
	}
	return nil
}

// Kinds returns the kind of a built-in type in each version that has it, from the most stable and newest. The API does
// not serve a type without one.
func (t Type) Kinds() (kinds []schema.GroupVersionKind, err error) {
	switch t.Resource {
	case Definitions.Resource:
		return []schema.GroupVersionKind{{Group: t.Group, Version: "v1", Kind: "CustomResourceDefinition"}}, nil
	case APIServices.Resource:
		return []schema.GroupVersionKind{{Group: t.Group, Version: "v1", Kind: "APIService"}}, nil
	}
	g := builtinGroups
	g.mu.Lock()
	defer g.mu.Unlock()
	for other := range g.others {
		if err := g.register(other); err != nil {
			return nil, err
		}
	}
	singular := t.Singular()
	for kind := range g.known.AllKnownTypes() {
		if kind.Group == t.Group && strings.EqualFold(kind.Kind, singular) {
			kinds = append(kinds, kind)
		}
	}
	slices.SortFunc(kinds, func(a, b schema.GroupVersionKind) int {
		return version.CompareKubeAwareVersionStrings(b.Version, a.Version)
	})
	return kinds, nil
}

var builtinGroups = &groups{known: runtime.NewScheme(), others: map[schema.GroupVersion]func(*runtime.Scheme) error{
	admissionregistrationv1.SchemeGroupVersion:       admissionregistrationv1.AddToScheme,
	admissionregistrationv1alpha1.SchemeGroupVersion: admissionregistrationv1alpha1.AddToScheme,
	admissionregistrationv1beta1.SchemeGroupVersion:  admissionregistrationv1beta1.AddToScheme,
	internalv1alpha1.SchemeGroupVersion:              internalv1alpha1.AddToScheme,
	appsv1.SchemeGroupVersion:                        appsv1.AddToScheme,
	appsv1beta1.SchemeGroupVersion:                   appsv1beta1.AddToScheme,
	appsv1beta2.SchemeGroupVersion:                   appsv1beta2.AddToScheme,
	authenticationv1.SchemeGroupVersion:              authenticationv1.AddToScheme,
	authenticationv1alpha1.SchemeGroupVersion:        authenticationv1alpha1.AddToScheme,
	authenticationv1beta1.SchemeGroupVersion:         authenticationv1beta1.AddToScheme,
	authorizationv1.SchemeGroupVersion:               authorizationv1.AddToScheme,
	authorizationv1alpha1.SchemeGroupVersion:         authorizationv1alpha1.AddToScheme,
	authorizationv1beta1.SchemeGroupVersion:          authorizationv1beta1.AddToScheme,
	autoscalingv1.SchemeGroupVersion:                 autoscalingv1.AddToScheme,
	autoscalingv2.SchemeGroupVersion:                 autoscalingv2.AddToScheme,
	batchv1.SchemeGroupVersion:                       batchv1.AddToScheme,
	batchv1beta1.SchemeGroupVersion:                  batchv1beta1.AddToScheme,
	certificatesv1.SchemeGroupVersion:                certificatesv1.AddToScheme,
	certificatesv1alpha1.SchemeGroupVersion:          certificatesv1alpha1.AddToScheme,
	certificatesv1beta1.SchemeGroupVersion:           certificatesv1beta1.AddToScheme,
	coordinationv1.SchemeGroupVersion:                coordinationv1.AddToScheme,
	coordinationv1alpha2.SchemeGroupVersion:          coordinationv1alpha2.AddToScheme,
	coordinationv1beta1.SchemeGroupVersion:           coordinationv1beta1.AddToScheme,
	corev1.SchemeGroupVersion:                        corev1.AddToScheme,
	discoveryv1.SchemeGroupVersion:                   discoveryv1.AddToScheme,
	discoveryv1beta1.SchemeGroupVersion:              discoveryv1beta1.AddToScheme,
	eventsv1.SchemeGroupVersion:                      eventsv1.AddToScheme,
	eventsv1beta1.SchemeGroupVersion:                 eventsv1beta1.AddToScheme,
	extensionsv1beta1.SchemeGroupVersion:             extensionsv1beta1.AddToScheme,
	flowcontrolv1.SchemeGroupVersion:                 flowcontrolv1.AddToScheme,
	flowcontrolv1beta1.SchemeGroupVersion:            flowcontrolv1beta1.AddToScheme,
	flowcontrolv1beta2.SchemeGroupVersion:            flowcontrolv1beta2.AddToScheme,
	flowcontrolv1beta3.SchemeGroupVersion:            flowcontrolv1beta3.AddToScheme,
	lifecyclev1alpha1.SchemeGroupVersion:             lifecyclev1alpha1.AddToScheme,
	networkingv1.SchemeGroupVersion:                  networkingv1.AddToScheme,
	networkingv1beta1.SchemeGroupVersion:             networkingv1beta1.AddToScheme,
	nodev1.SchemeGroupVersion:                        nodev1.AddToScheme,
	nodev1alpha1.SchemeGroupVersion:                  nodev1alpha1.AddToScheme,
	nodev1beta1.SchemeGroupVersion:                   nodev1beta1.AddToScheme,
	policyv1.SchemeGroupVersion:                      policyv1.AddToScheme,
	policyv1beta1.SchemeGroupVersion:                 policyv1beta1.AddToScheme,
	rbacv1.SchemeGroupVersion:                        rbacv1.AddToScheme,
	rbacv1alpha1.SchemeGroupVersion:                  rbacv1alpha1.AddToScheme,
	rbacv1beta1.SchemeGroupVersion:                   rbacv1beta1.AddToScheme,
	resourcev1.SchemeGroupVersion:                    resourcev1.AddToScheme,
	resourcev1alpha3.SchemeGroupVersion:              resourcev1alpha3.AddToScheme,
	resourcev1beta1.SchemeGroupVersion:               resourcev1beta1.AddToScheme,
	resourcev1beta2.SchemeGroupVersion:               resourcev1beta2.AddToScheme,
	schedulingv1.SchemeGroupVersion:                  schedulingv1.AddToScheme,
	schedulingv1alpha3.SchemeGroupVersion:            schedulingv1alpha3.AddToScheme,
	schedulingv1beta1.SchemeGroupVersion:             schedulingv1beta1.AddToScheme,
	storagev1.SchemeGroupVersion:                     storagev1.AddToScheme,
	storagev1alpha1.SchemeGroupVersion:               storagev1alpha1.AddToScheme,
	storagev1beta1.SchemeGroupVersion:                storagev1beta1.AddToScheme,
	storagemigrationv1.SchemeGroupVersion:            storagemigrationv1.AddToScheme,
	storagemigrationv1beta1.SchemeGroupVersion:       storagemigrationv1beta1.AddToScheme,
}}
