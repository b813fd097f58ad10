// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"
)

const (
	// realPodBytes is about the size of a Pod that is made from the exemplar.
	realPodBytes = 10_500
	// replicas is the number of Pods of a Deployment.
	replicas = 200
)

// readExemplar returns the Pod of kube-apiserver's own benchmarks, in the version that the project requires.
func readExemplar(ctx context.Context) (*corev1.Pod, error) {
	download := exec.CommandContext(ctx, "go", "mod", "download", "-json", "k8s.io/apiserver")
	download.Dir = ".."
	output, err := download.Output()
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

// realPods makes variations of the exemplar, so many for each Deployment. Neighbours by number belong to different
// Deployments.
func realPods(each int) func(context.Context, int) (maker, error) {
	return func(ctx context.Context, count int) (maker, error) {
		exemplar, err := readExemplar(ctx)
		if err != nil {
			return nil, err
		}
		templates := make([]*corev1.Pod, max(count/each, 1))
		for i := range templates {
			templates[i] = deploymentOf(exemplar, i)
		}
		return func(buffer []byte, n, version int) ([]byte, []byte, error) {
			pod := replicaOf(templates[n%len(templates)], n, version)
			value, err := encodePod(buffer, &pod)
			return []byte(podsStart + pod.Namespace + "/" + pod.Name), value, err
		}, nil
	}
}

// deploymentOf returns what the Pods of Deployment i share: names, checksums, images and environment variables.
func deploymentOf(exemplar *corev1.Pod, i int) *corev1.Pod {
	rng := rand.New(rand.NewPCG(uint64(i), 1))
	pod := *exemplar
	pod.Namespace = fmt.Sprintf("team-%02d", i%podNamespaces)
	pod.GenerateName = fmt.Sprintf("app-%s-%s-", digits(rng, 6), digits(rng, 10))
	pod.Annotations = map[string]string{"checksum/config": digits(rng, 64), "checksum/secret": digits(rng, 64)}
	pod.Spec.Containers = slices.Clone(pod.Spec.Containers)
	for j := range pod.Spec.Containers {
		container := &pod.Spec.Containers[j]
		container.Image = fmt.Sprintf("images.example.com/%s@sha256:%s", digits(rng, 8), digits(rng, 64))
		container.Env = slices.Clone(container.Env)
		for range rng.IntN(8) {
			variable := corev1.EnvVar{Name: "APP_" + strings.ToUpper(digits(rng, 8)), Value: digits(rng, 24)}
			container.Env = append(container.Env, variable)
		}
	}
	return &pod
}

// replicaOf returns Pod n after so many updates. A Pod has its own name, node and address. An update restarts its
// containers.
func replicaOf(template *corev1.Pod, n, version int) corev1.Pod {
	rng := rand.New(rand.NewPCG(uint64(n), 2))
	pod := *template
	pod.Name = pod.GenerateName + digits(rng, 5) + strconv.Itoa(n)
	pod.UID = types.UID(digits(rng, 32))
	pod.CreationTimestamp = someTime(rng)
	pod.Spec.NodeName = "node-" + strconv.Itoa(rng.IntN(5000))
	pod.Status.PodIP = fmt.Sprintf("10.%d.%d.%d", rng.IntN(256), rng.IntN(256), rng.IntN(256))

	rng = rand.New(rand.NewPCG(uint64(n), uint64(3+version)))
	pod.Status.ContainerStatuses = slices.Clone(pod.Status.ContainerStatuses)
	for i := range pod.Status.ContainerStatuses {
		status := &pod.Status.ContainerStatuses[i]
		status.ContainerID = "containerd://" + digits(rng, 64)
		status.RestartCount = int32(version)
	}
	pod.Status.Conditions = slices.Clone(pod.Status.Conditions)
	for i := range pod.Status.Conditions {
		pod.Status.Conditions[i].LastTransitionTime = someTime(rng)
	}
	return pod
}

// encodePod encodes a Pod into buffer as kube-apiserver does. The generated code fills a buffer from its end, which
// saves the pass that counts the bytes.
func encodePod(buffer []byte, pod *corev1.Pod) ([]byte, error) {
	const magic = "k8s\x00"
	inner := buffer[:2*realPodBytes]
	outer := buffer[2*realPodBytes : 4*realPodBytes]
	size, err := pod.MarshalToSizedBuffer(inner)
	if err != nil {
		return nil, err
	}
	envelope := runtime.Unknown{TypeMeta: runtime.TypeMeta{APIVersion: "v1", Kind: "Pod"}, Raw: inner[len(inner)-size:]}
	size, err = envelope.MarshalToSizedBuffer(outer)
	value := outer[len(outer)-size-len(magic):]
	copy(value, magic)
	return value, err
}

// digits returns n random hexadecimal digits.
func digits(rng *rand.Rand, n int) string {
	var b strings.Builder
	b.Grow(n)
	for b.Len() < n {
		bits := rng.Uint64()
		for range min(16, n-b.Len()) {
			b.WriteByte("0123456789abcdef"[bits&15])
			bits >>= 4
		}
	}
	return b.String()
}

// someTime returns a second within four months.
func someTime(rng *rand.Rand) metav1.Time { return metav1.Unix(1_790_000_000+rng.Int64N(1e7), 0) }
