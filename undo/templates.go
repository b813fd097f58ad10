// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"keelson.io/keelson/registry/object/manifest"
	"keelson.io/keelson/undo/fields"
)

// This file reads what the Pods of a workload need from its template.

// rootCA is the ConfigMap that Kubernetes writes into each namespace, and mounts in each Pod.
const rootCA = "kube-root-ca.crt"

// podSpecPath returns where the objects of a resource have the spec of their Pods. Custom workloads, such as Argo's
// Rollouts, have it where a Deployment does.
func podSpecPath(h *KeyHistory) []string {
	switch {
	case h.Is(Pods):
		return []string{"spec"}
	case h.Is("cronjobs.batch"):
		return []string{"spec", "jobTemplate", "spec", "template", "spec"}
	}
	return []string{"spec", "template", "spec"}
}

// podSpecOf returns nil if an object has no Pods.
func podSpecOf(h *KeyHistory, o *unstructured.Unstructured) *corev1.PodSpec {
	value, _, _ := unstructured.NestedFieldNoCopy(o.Object, podSpecPath(h)...)
	content, _ := value.(map[string]any)
	if content == nil || (h.IsCustom() && content["containers"] == nil) {
		return nil
	}
	spec := &corev1.PodSpec{}
	if runtime.DefaultUnstructuredConverter.FromUnstructured(content, spec) != nil {
		return nil // a custom resource has something else there
	}
	return spec
}

func edgesOfWorkload(h *KeyHistory, o *unstructured.Unstructured) *edges {
	e := &edges{hasEnded: manifest.LeftOut(o) == manifest.Finished}
	found := &needList{namespace: h.Object.Namespace}
	spec := podSpecOf(h, o)
	if h.Is(StatefulSets) {
		e.claims = claimsOf(o)
		found.addClaims(e.claims)
	}
	if spec != nil {
		found.addSpec(spec, e.claims)
		e.managers = managersOfTemplate(h, o)
	}
	e.needs = found.all
	return e
}

// managersOfTemplate returns the managers that own fields in the spec of a template. The template's annotations don't
// count, because programs that restart Pods write those.
func managersOfTemplate(h *KeyHistory, o *unstructured.Unstructured) (managers []string) {
	if h.Is(Pods) {
		return nil
	}
	var path fields.Path
	for _, name := range podSpecPath(h) {
		path = append(path, "f:"+name)
	}
	for _, e := range fields.Entries(o) {
		if e.Fields.Touches(path) {
			managers = append(managers, e.Manager)
		}
	}
	return managers
}

// needList collects the needs of one workload, each once.
type needList struct {
	namespace string
	all       []need
}

// add takes the field optional of a reference, which may be nil. One reference that is required makes the object so.
func (l *needList) add(resource, name string, optional *bool) {
	if name == "" || (resource == ConfigMaps && name == rootCA) {
		return
	}
	added := need{ID{resource, l.namespace, name}, optional != nil && *optional}
	if i := slices.IndexFunc(l.all, func(n need) bool { return n.ID == added.ID }); i >= 0 {
		l.all[i].isOptional = l.all[i].isOptional && added.isOptional
		return
	}
	l.all = append(l.all, added)
}

// addSpec adds what a Pod needs. own may be nil, and has the claims that replace the volumes of their names.
func (l *needList) addSpec(spec *corev1.PodSpec, own *claims) {
	l.add(serviceAccounts, cmp.Or(spec.ServiceAccountName, "default"), nil)
	for _, ref := range spec.ImagePullSecrets { // the kubelet goes on without one, and CronJobs often replace them
		l.add(Secrets, ref.Name, new(true))
	}
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		l.addEnvironment(&c)
	}
	for _, v := range spec.Volumes {
		if own == nil || !slices.Contains(own.templates, v.Name) {
			l.addVolume(&v.VolumeSource)
		}
	}
}

func (l *needList) addEnvironment(c *corev1.Container) {
	for _, from := range c.EnvFrom {
		if ref := from.SecretRef; ref != nil {
			l.add(Secrets, ref.Name, ref.Optional)
		}
		if ref := from.ConfigMapRef; ref != nil {
			l.add(ConfigMaps, ref.Name, ref.Optional)
		}
	}
	for _, variable := range c.Env {
		if variable.ValueFrom == nil {
			continue
		}
		if ref := variable.ValueFrom.SecretKeyRef; ref != nil {
			l.add(Secrets, ref.Name, ref.Optional)
		}
		if ref := variable.ValueFrom.ConfigMapKeyRef; ref != nil {
			l.add(ConfigMaps, ref.Name, ref.Optional)
		}
	}
}

func (l *needList) addVolume(v *corev1.VolumeSource) {
	switch {
	case v.Secret != nil:
		l.add(Secrets, v.Secret.SecretName, v.Secret.Optional)
	case v.ConfigMap != nil:
		l.add(ConfigMaps, v.ConfigMap.Name, v.ConfigMap.Optional)
	case v.PersistentVolumeClaim != nil:
		l.add(PVCs, v.PersistentVolumeClaim.ClaimName, nil)
	case v.Projected != nil:
		for _, source := range v.Projected.Sources {
			if ref := source.Secret; ref != nil {
				l.add(Secrets, ref.Name, ref.Optional)
			}
			if ref := source.ConfigMap; ref != nil {
				l.add(ConfigMaps, ref.Name, ref.Optional)
			}
		}
	case v.CSI != nil && v.CSI.NodePublishSecretRef != nil:
		l.add(Secrets, v.CSI.NodePublishSecretRef.Name, nil)
	case v.ISCSI != nil && v.ISCSI.SecretRef != nil:
		l.add(Secrets, v.ISCSI.SecretRef.Name, nil)
	default:
		l.addDeprecatedVolume(v)
	}
}

//nolint:staticcheck // clusters still run Pods with these volumes
func (l *needList) addDeprecatedVolume(v *corev1.VolumeSource) {
	switch {
	case v.AzureFile != nil:
		l.add(Secrets, v.AzureFile.SecretName, nil)
	case v.FlexVolume != nil && v.FlexVolume.SecretRef != nil:
		l.add(Secrets, v.FlexVolume.SecretRef.Name, nil)
	}
}

// maxClaims bounds the PVCs that are listed for one template, because a StatefulSet may ask for billions of replicas.
const maxClaims = 10_000

// addClaims adds the PVCs of a StatefulSet's replicas.
func (l *needList) addClaims(c *claims) {
	for _, prefix := range c.prefixes {
		for offset := range min(c.count, maxClaims) {
			l.all = append(l.all, need{ID: ID{PVCs, l.namespace, fmt.Sprint(prefix, c.first+offset)}})
		}
	}
}

// claims are the PVCs that a StatefulSet makes. Each has the name of a template, of the StatefulSet, and an ordinal.
type claims struct {
	namespace           string
	templates, prefixes []string
	// first and count are the ordinals of the replicas.
	first, count int64
}

func claimsOf(set *unstructured.Unstructured) *claims {
	c := &claims{namespace: set.GetNamespace()}
	c.first, _, _ = unstructured.NestedInt64(set.Object, "spec", "ordinals", "start")
	c.count, _, _ = unstructured.NestedInt64(set.Object, "spec", "replicas")
	for _, template := range items(set, "spec", "volumeClaimTemplates") {
		name, _, _ := unstructured.NestedString(template, "metadata", "name")
		c.templates = append(c.templates, name)
		c.prefixes = append(c.prefixes, name+"-"+set.GetName()+"-")
	}
	return c
}

// ordinalOf returns the ordinal of a PVC, or -1 if the PVC is not one of the StatefulSet's.
func (c *claims) ordinalOf(pvc ID) int64 {
	for _, prefix := range c.prefixes {
		digits, isOwn := strings.CutPrefix(pvc.Name, prefix)
		if ordinal, err := strconv.ParseInt(digits, 10, 64); isOwn && err == nil && pvc.Namespace == c.namespace {
			return ordinal
		}
	}
	return -1
}

func (c *claims) has(pvc ID) bool { return c.ordinalOf(pvc) >= 0 }

// isSpare says whether a PVC is that of a replica which the StatefulSet does not have at present.
func (c *claims) isSpare(pvc ID) bool {
	ordinal := c.ordinalOf(pvc)
	return ordinal >= 0 && (ordinal < c.first || ordinal >= c.first+c.count)
}
