// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/apimachinery/pkg/util/uuid"
	"sigs.k8s.io/yaml"
)

// writePods writes the Pods and their later changes, and returns the revision between the two.
func (b *bench) writePods(ctx context.Context) (pointInTime int64, _ error) {
	exemplar, err := readExemplar(ctx)
	if err != nil {
		return 0, err
	}
	var all []int
	for n := range b.pods {
		all = append(all, n)
	}
	say("writing %d Pods", b.pods)
	pointInTime, err = b.write(ctx, all, func(n int) ([]clientv3.Op, error) { return putPod(exemplar, n, "a") })
	if err != nil {
		return 0, err
	}
	say("changing half of them")
	for round := range b.compactions {
		changed := slices.DeleteFunc(slices.Clone(all), func(n int) bool { return n%10 >= 5 || n/10%b.compactions != round })
		_, err := b.write(ctx, changed, func(n int) ([]clientv3.Op, error) {
			if n%10 > 0 {
				return putPod(exemplar, n, "a")
			}
			ops, err := putPod(exemplar, n, "b")
			return append(ops, clientv3.OpDelete("/registry/pods/"+podNamespace(n)+"/"+podName(n, "a"))), err
		})
		if err != nil {
			return 0, err
		}
		if err := b.compact(ctx); err != nil {
			return 0, err
		}
	}
	return pointInTime, nil
}

// write makes the operations for some Pods, and returns the last revision.
func (b *bench) write(ctx context.Context, pods []int, of func(n int) ([]clientv3.Op, error)) (revision int64, _ error) {
	for some := range slices.Chunk(pods, 50) {
		var all []clientv3.Op
		for _, n := range some {
			ops, err := of(n)
			if err != nil {
				return 0, err
			}
			all = append(all, ops...)
		}
		response, err := b.store.Txn(ctx).Then(all...).Commit()
		if err != nil {
			return 0, err
		}
		revision = response.Header.Revision
	}
	return revision, nil
}

func podNamespace(n int) string           { return fmt.Sprintf("team-%02d", n/1000) }
func podName(n int, suffix string) string { return fmt.Sprintf("app-%07d-%s", n, suffix) }

// putPod writes a version of a Pod, with identities of its own.
func putPod(exemplar *corev1.Pod, n int, suffix string) ([]clientv3.Op, error) {
	pod := exemplar.DeepCopy()
	pod.Namespace = podNamespace(n)
	pod.Name = podName(n, suffix)
	pod.UID = uuid.NewUUID()
	pod.ResourceVersion = ""
	pod.Spec.NodeName = fmt.Sprint("node-", n%5000)
	for i := range pod.Status.ContainerStatuses {
		pod.Status.ContainerStatuses[i].ContainerID = "containerd://" + rand.Text() + rand.Text()
	}
	var value bytes.Buffer
	err := protobuf.NewSerializer(nil, nil).Encode(pod, &value)
	return []clientv3.Op{clientv3.OpPut("/registry/pods/"+pod.Namespace+"/"+pod.Name, value.String())}, err
}

// readExemplar returns the Pod of kube-apiserver's own benchmarks, in the version that the project requires.
func readExemplar(ctx context.Context) (*corev1.Pod, error) {
	output, err := exec.CommandContext(ctx, "go", "mod", "download", "-json", "k8s.io/apiserver").Output()
	var module struct{ Dir string }
	if err == nil {
		err = json.Unmarshal(output, &module)
	}
	if err != nil {
		return nil, fmt.Errorf("find the module k8s.io/apiserver: %w\n%s", err, output)
	}
	text, err := os.ReadFile(filepath.Join(module.Dir, "pkg/storage/testing/testdata/exemplar_pod.yaml"))
	if err != nil {
		return nil, err
	}
	pod := new(corev1.Pod)
	return pod, yaml.Unmarshal(text, pod)
}
