// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"cmp"
	"context"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	extensionsv1 "k8s.io/apiextensions-api/pkg/apis/apiextensions/v1"
	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions"
	conversionv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/defaulting"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry/object/manifest"
)

// defaults has the schemas of a custom resource by their versions. kube-apiserver fills in defaults when it reads an
// object, too: it stores a new one without its status, and a CRD may get a default later.
type defaults map[string]*schema.Structural

// defaultsOf returns the defaults of a resource. They are read for each request, since the schemas of all CRDs take too
// much memory.
func (p *past) defaultsOf(ctx context.Context, at instant, r *resource) (defaults, error) {
	if !r.custom {
		return nil, nil
	}
	all := defaults{}
	err := p.each(ctx, walk{at: at, resource: manifest.Definitions.Resource, name: r.Plural + "." + r.Group}, func(v versions.Version, _ bool) error {
		d, err := decodeCRD(v)
		if err != nil {
			return err
		}
		for _, version := range d.Spec.Versions {
			all[version.Name] = structural(version.Schema)
		}
		return nil
	})
	return all, err
}

// structural returns nil for a schema that can have no defaults, such as one from before Kubernetes 1.16.
func structural(validation *extensionsv1.CustomResourceValidation) *schema.Structural {
	if validation == nil || validation.OpenAPIV3Schema == nil {
		return nil
	}
	var internal apiextensions.JSONSchemaProps
	if err := conversionv1.Convert_v1_JSONSchemaProps_To_apiextensions_JSONSchemaProps(validation.OpenAPIV3Schema, &internal, nil); err != nil {
		return nil
	}
	s, err := schema.NewStructural(&internal)
	if err != nil {
		return nil
	}
	return s
}

// asAsked returns a stored object with its defaults. It is in the version of the resource if that changes no field.
func (r *resource) asAsked(o runtime.Object, d defaults) runtime.Object {
	d.fill(o)
	if !r.custom {
		return manifest.AsVersion(o, r.kind.Version)
	}
	if !r.webhook {
		o.GetObjectKind().SetGroupVersionKind(r.kind)
	}
	return o
}

// fill gives an object its defaults.
func (d defaults) fill(o runtime.Object) {
	switch o := o.(type) {
	case *unstructured.Unstructured:
		defaulting.Default(o.Object, d[o.GroupVersionKind().Version])
	case *corev1.PersistentVolumeClaim:
		o.Status.Phase = cmp.Or(o.Status.Phase, corev1.ClaimPending)
	case *appsv1.StatefulSet:
		for i := range o.Spec.VolumeClaimTemplates {
			o.Spec.VolumeClaimTemplates[i].TypeMeta = typeOf(corev1.SchemeGroupVersion.WithKind("PersistentVolumeClaim"))
		}
	}
}
