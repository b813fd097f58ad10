// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
)

// podUpdate returns pod n after an update of its status, as kube-apiserver encodes it, in about 1 KiB. What differs
// between pods and between updates is what differs in a cluster: names, addresses, times, and what the kubelet reports.
func podUpdate(n, update int) []byte {
	// Identifiers are random, and the same in all updates of a pod.
	owner, restarts := n/10, update/2
	uid := func(n int) types.UID {
		id := hash(n)
		return types.UID(strings.Join([]string{id[:8], id[8:12], id[12:16], id[16:20], id[20:32]}, "-"))
	}
	app := fmt.Sprintf("app-%06d", owner)
	image := "registry.example.com/shop/" + app
	created := time.Date(2026, 1, 1, 0, 0, n, 0, time.UTC)
	now := metav1.NewTime(created.Add(time.Duration(update) * time.Minute))
	condition := func(kind corev1.PodConditionType, healthy bool, since time.Time) corev1.PodCondition {
		status := corev1.ConditionFalse
		if healthy {
			status = corev1.ConditionTrue
		}
		return corev1.PodCondition{Type: kind, Status: status, LastTransitionTime: metav1.NewTime(since)}
	}
	healthy := update%2 == 0
	pod := corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Name: fmt.Sprintf("pod-%07d", n), Namespace: fmt.Sprintf("namespace-%02d", n%podNamespaces), UID: uid(n),
			CreationTimestamp: metav1.NewTime(created),
			Labels:            map[string]string{"app": app, "pod-template-hash": hash(owner)[:10]},
			OwnerReferences:   []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: "ReplicaSet", Name: app, UID: uid(-owner)}},
			ManagedFields: []metav1.ManagedFieldsEntry{{
				Manager: "kubelet", Operation: metav1.ManagedFieldsOperationUpdate, APIVersion: "v1", Time: &now, FieldsType: "FieldsV1",
				FieldsV1:    metav1.NewFieldsV1(`{"f:status":{"f:conditions":{},"f:containerStatuses":{},"f:phase":{},"f:podIP":{}}}`),
				Subresource: "status",
			}},
		},
		Spec: corev1.PodSpec{
			NodeName: fmt.Sprintf("node-%04d", n%1000), ServiceAccountName: "default", RestartPolicy: corev1.RestartPolicyAlways,
			Containers: []corev1.Container{{Name: "app", Image: image + ":v1", ImagePullPolicy: corev1.PullIfNotPresent}},
		},
		Status: corev1.PodStatus{
			Phase: corev1.PodRunning, QOSClass: corev1.PodQOSBestEffort, StartTime: &metav1.Time{Time: created},
			HostIP: fmt.Sprintf("192.168.%d.%d", n%1000>>8, n&0xff), PodIP: fmt.Sprintf("10.%d.%d.%d", n>>16&0xff, n>>8&0xff, n&0xff),
			Conditions: []corev1.PodCondition{
				condition(corev1.PodScheduled, true, created), condition(corev1.PodInitialized, true, created),
				condition(corev1.ContainersReady, healthy, now.Time), condition(corev1.PodReady, healthy, now.Time),
			},
			ContainerStatuses: []corev1.ContainerStatus{{
				Name: "app", Ready: healthy, RestartCount: int32(restarts), Image: image + ":v1", ImageID: image + "@sha256:" + hash(owner),
				ContainerID: "containerd://" + hash(n, restarts),
			}},
		},
	}
	raw := encoded(&pod)
	return append([]byte("k8s\x00"), encoded(&runtime.Unknown{TypeMeta: runtime.TypeMeta{APIVersion: "v1", Kind: "Pod"}, Raw: raw})...)
}

func encoded(message interface{ Marshal() ([]byte, error) }) []byte {
	data, err := message.Marshal()
	if err != nil {
		panic(err) // the generated code has no errors
	}
	return data
}

// hash returns 64 digits that look random.
func hash(of ...int) string { return fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, of))) }
