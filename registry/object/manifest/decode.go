// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"bytes"
	"fmt"

	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions"
	extensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	extensionsv1beta1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1beta1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/cbor/direct"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/apimachinery/pkg/util/json"

	"keelson.io/keelson/registry/object"
)

// builtin decodes the values of built-in resources.
var builtin = protobuf.NewSerializer(builtinGroups, nil)

// How values begin.
var (
	protobufPrefix = []byte("k8s\x00")
	cborPrefix     = []byte{0xd9, 0xd9, 0xf7} // CBOR's mark of itself
)

var errNoKind = fmt.Errorf("%w, because it has no kind", object.ErrNoObject)

// plain returns a value without its compression, and an error for an encrypted value.
func plain(value []byte) ([]byte, error) {
	if e, ok := object.EncryptionOf(value); ok {
		return nil, fmt.Errorf("%w by %s", object.ErrEncrypted, e)
	}
	value, err := object.FrameContent(value)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", object.ErrNoObject, err)
	}
	return value, nil
}

// Decode returns the object in a value. Errors: object.ErrEncrypted, with the provider and the name of the key;
// object.ErrNoObject; and one that names the type, if this release of Kubernetes' packages lacks it.
func Decode(value []byte) (*unstructured.Unstructured, error) { return decodeObject(value, true) }

// DecodeContent is Decode without the fields that change with every write: the managed fields, the resource version and
// the generation.
func DecodeContent(value []byte) (*unstructured.Unstructured, error) {
	o, err := decodeObject(value, false)
	if err != nil {
		return nil, err
	}
	for _, field := range []string{"managedFields", "resourceVersion", "generation"} {
		unstructured.RemoveNestedField(o.Object, "metadata", field)
	}
	return o, nil
}

// DecodeTyped is Decode with the types of k8s.io/api, which is several times faster. An object of another type is an
// *unstructured.Unstructured.
func DecodeTyped(value []byte) (runtime.Object, error) {
	value, err := plain(value)
	if err != nil {
		return nil, err
	}
	if bytes.HasPrefix(value, protobufPrefix) {
		typed, _, err := builtin.Decode(value, nil, nil)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", object.ErrNoObject, err)
		}
		return typed, nil
	}
	o, err := Decode(value)
	if err != nil {
		return nil, err
	}
	typed, err := builtinGroups.New(o.GroupVersionKind())
	if err != nil {
		return o, nil
	}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, typed); err != nil {
		return nil, fmt.Errorf("%w: %w", object.ErrNoObject, err)
	}
	return typed, nil
}

// decodeObject is Decode. It may leave out the managed fields, which take half of the time.
func decodeObject(value []byte, managedFields bool) (*unstructured.Unstructured, error) {
	value, err := plain(value)
	if err != nil {
		return nil, err
	}
	content, err := decode(value, managedFields)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", object.ErrNoObject, err)
	}
	o := &unstructured.Unstructured{Object: content}
	if o.GetKind() == "" || o.GetAPIVersion() == "" {
		return nil, errNoKind
	}
	if o.GetAPIVersion() == extensionsv1beta1.SchemeGroupVersion.String() {
		if o.Object, err = convertDefinition(value); err != nil {
			return nil, fmt.Errorf("%w: %w", object.ErrNoObject, err)
		}
	}
	return o, nil
}

func decode(value []byte, managedFields bool) (content map[string]any, err error) {
	switch {
	case bytes.HasPrefix(value, protobufPrefix):
		typed, _, err := builtin.Decode(value, nil, nil)
		if err != nil {
			return nil, err
		}
		if o, ok := typed.(metav1.Object); ok && !managedFields {
			o.SetManagedFields(nil)
		}
		return runtime.DefaultUnstructuredConverter.ToUnstructured(typed)
	case bytes.HasPrefix(value, cborPrefix):
		err = direct.Unmarshal(value, &content)
	default:
		content, err = decodeJSON(value, managedFields)
	}
	return content, err
}

// convertDefinition returns the definition in a value in the version that kube-apiserver serves.
func convertDefinition(value []byte) (map[string]any, error) {
	var stored extensionsv1beta1.CustomResourceDefinition
	var internal apiextensions.CustomResourceDefinition
	var served extensionsv1.CustomResourceDefinition
	if err := json.Unmarshal(value, &stored); err != nil {
		return nil, err
	}
	if err := extensionsv1beta1.Convert_v1beta1_CustomResourceDefinition_To_apiextensions_CustomResourceDefinition(&stored, &internal, nil); err != nil {
		return nil, err
	}
	if err := extensionsv1.Convert_apiextensions_CustomResourceDefinition_To_v1_CustomResourceDefinition(&internal, &served, nil); err != nil {
		return nil, err
	}
	served.SetGroupVersionKind(extensionsv1.SchemeGroupVersion.WithKind("CustomResourceDefinition"))
	return runtime.DefaultUnstructuredConverter.ToUnstructured(&served)
}

// definitionsGroup is the group of definitions of custom resources.
const definitionsGroup = apiextensions.GroupName
