// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package apply

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"
)

func parse(t *testing.T, text string) *unstructured.Unstructured {
	t.Helper()
	o := &unstructured.Unstructured{}
	if err := yaml.Unmarshal([]byte("{apiVersion: v1, kind: Pod, "+text+"}"), o); err != nil {
		t.Fatal(err)
	}
	return o
}

func TestOnlyInjectedContainersAreDropped(t *testing.T) {
	const metadata = `metadata: {managedFields: [{manager: kubectl, operation: Update, fieldsType: FieldsV1,
		fieldsV1: {"f:spec": {"f:containers": {'k:{"name":"app"}': {}}, "f:volumes": {'k:{"name":"data"}': {}}}}}]}`
	const app = "{name: app, volumeMounts: [{name: token}]}"
	const spec = "spec: {initContainers: [{name: setup}], containers: [" + app + ", {name: proxy, volumeMounts: [{name: certs}]}], " +
		"volumes: [{name: data}, {name: token}, {name: certs}]}"
	pod := parse(t, metadata+", "+spec)
	if got := injectedIn(pod); !slices.Equal(got, []string{"setup", "proxy"}) {
		t.Errorf("the injected containers are %v", got)
	}
	want := parse(t, metadata+", spec: {initContainers: [], containers: ["+app+"], volumes: [{name: data}, {name: token}]}")
	if got := withoutInjected(pod, pod); fmt.Sprint(got.Object) != fmt.Sprint(want.Object) {
		t.Errorf("got %v, want %v", got.Object["spec"], want.Object["spec"])
	}
	if got := injectedIn(parse(t, spec)); len(got) > 0 {
		t.Errorf("without managed fields, nothing shows that %v were injected", got)
	}
}

func TestCopyResourcesChangesNothingElse(t *testing.T) {
	pod := parse(t, "spec: {containers: [{name: a, image: new, resources: {limits: {cpu: 1m}}}, {name: b, resources: {limits: {cpu: 1m}}}]}")
	old := parse(t, "spec: {containers: [{name: b}, {name: a, image: old, resources: {limits: {cpu: '2'}}}]}")
	want := parse(t, "spec: {containers: [{name: a, image: new, resources: {limits: {cpu: '2'}}}, {name: b}]}")
	if !copyResources(pod, old) || !reflect.DeepEqual(pod, want) {
		t.Errorf("got %v, want %v", pod, want)
	}
	if copyResources(pod, old) {
		t.Error("equal resources count as a change")
	}
}
