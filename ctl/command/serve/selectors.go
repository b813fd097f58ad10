// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"cmp"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"

	"keelson.io/keelson/ctl/command/serve/table"
)

// selectable has the fields by which kube-apiserver selects built-in objects, besides name and namespace.
var selectable = map[string][]string{
	"pods": {
		"spec.nodeName", "spec.restartPolicy", "spec.schedulerName", "spec.serviceAccountName", "spec.hostNetwork",
		"status.phase", "status.podIP", "status.nominatedNodeName",
	},
	"events": {
		"involvedObject.kind", "involvedObject.namespace", "involvedObject.name", "involvedObject.uid", "involvedObject.apiVersion",
		"involvedObject.resourceVersion", "involvedObject.fieldPath", "reason", "reportingComponent", "source", "type",
	},
	"certificatesigningrequests": {"spec.signerName"},
	"clustertrustbundles":        {"spec.signerName"},
	"jobs":                       {"status.successful"},
	"namespaces":                 {"status.phase"},
	"nodes":                      {"spec.unschedulable"},
	"podcertificaterequests":     {"spec.signerName", "spec.podName", "spec.nodeName"},
	"replicationcontrollers":     {"status.replicas"},
	"resourceslices":             {"spec.nodeName", "spec.driver", "spec.pool.name"},
	"secrets":                    {"type"},
	"services":                   {"spec.clusterIP", "spec.type"},
}

// checkFields refuses a selector with a field that a resource lacks, which would select nothing.
func (r *resource) checkFields(selector fields.Selector) error {
	known := append([]string{"metadata.name", "metadata.namespace"}, r.fields...)
	for _, wanted := range selector.Requirements() {
		if !slices.Contains(known, wanted.Field) {
			return refusal(http.StatusBadRequest, "field label not supported: %s. You can select %s by %s",
				wanted.Field, r.Plural, strings.Join(known, ", "))
		}
	}
	return nil
}

// selects says whether an object passes the selectors.
func (q *query) selects(o table.Object) bool {
	has := fields.Set{}
	for _, wanted := range q.FieldSelector.Requirements() {
		has[wanted.Field] = fieldOf(o, wanted.Field)
	}
	return q.FieldSelector.Matches(has) && q.LabelSelector.Matches(labels.Set(o.GetLabels()))
}

// fieldOf returns a field of an object as a selector sees it. The name of most is their path.
func fieldOf(o table.Object, name string) string {
	switch o := o.(type) {
	case *unstructured.Unstructured:
		value, _, _ := unstructured.NestedFieldNoCopy(o.Object, strings.Split(name, ".")...)
		if value == nil {
			return ""
		}
		return fmt.Sprint(value)
	case *corev1.Event:
		if name == "source" {
			return cmp.Or(o.Source.Component, o.ReportingController)
		}
		name = coreFields.Replace(name)
	case *batchv1.Job:
		if name == "status.successful" {
			return fmt.Sprint(o.Status.Succeeded)
		}
	}
	// To convert a Pod for one field would take longer than to decode it.
	value := reflect.ValueOf(o).Elem()
	for step := range strings.SplitSeq(name, ".") {
		if value = reflect.Indirect(member(value, step)); !value.IsValid() {
			return ""
		}
	}
	return fmt.Sprint(value)
}

// member returns the field of a struct that has a name in JSON, or the zero Value.
func member(value reflect.Value, name string) reflect.Value {
	for i := 0; value.Kind() == reflect.Struct && i < value.NumField(); i++ {
		if tag, _, _ := strings.Cut(value.Type().Field(i).Tag.Get("json"), ","); tag == name {
			return value.Field(i)
		}
	}
	return reflect.Value{}
}
