// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"reflect"
	"strings"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// AsVersion returns a built-in object in another stage of its version, such as v1 for v1beta1, if that has exactly its
// fields. Otherwise it returns the object as it is. kube-apiserver stores a type in the old stage for one more release.
func AsVersion(o runtime.Object, version string) runtime.Object {
	kind := o.GetObjectKind().GroupVersionKind()
	if kind.Version == version || majorOf(kind.Version) != majorOf(version) {
		return o
	}
	wanted := schema.GroupVersionKind{Group: kind.Group, Version: version, Kind: kind.Kind}
	other, err := builtinGroups.New(wanted)
	if err != nil {
		return o
	}
	converter := runtime.DefaultUnstructuredConverter
	content, err := converter.ToUnstructured(o.DeepCopyObject())
	if err != nil {
		return o
	}
	content["apiVersion"] = wanted.GroupVersion().String()
	if err := converter.FromUnstructured(content, other); err != nil {
		return o
	}
	again, err := converter.ToUnstructured(other)
	if err != nil || !reflect.DeepEqual(again, content) {
		return o
	}
	return other
}

// majorOf returns v1 for v1beta2.
func majorOf(version string) string {
	if i := strings.IndexAny(version, "ab"); i >= 0 {
		return version[:i]
	}
	return version
}
