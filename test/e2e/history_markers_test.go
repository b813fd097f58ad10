// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object"
)

// This file writes the past that TestHistoryRights reads. Each resource in each incarnation of a namespace has one
// marker for its names, and another for its labels, annotations and field manager. A request can contain the first
// marker, which an error may then repeat, but never the second.

var anyMarker = regexp.MustCompile(`mark\d{4}`)

const markedGroup = "rights.example.com"

// markedKind is a resource with the fields that its objects need. $ stands for a marker.
type markedKind struct {
	registry.Resource
	kind, fields string
}

func kindOf(group, plural, kind string, namespaced bool, fields string) markedKind {
	return markedKind{registry.Resource{Group: group, Plural: plural, Namespaced: namespaced}, kind, fields}
}

// typeName is the resource as kubectl takes it.
func (k markedKind) typeName() string {
	return schema.GroupResource{Group: k.Group, Resource: k.Plural}.String()
}

var (
	configMapKind = kindOf("", "configmaps", "ConfigMap", true, "data: {a: $}")
	secretKind    = kindOf("", "secrets", "Secret", true, "stringData: {a: $}")
	parcelKind    = kindOf(markedGroup, "parcels", "Parcel", true, "spec: {a: $}")
	// plainKinds are left alone by the controllers. The keys of Services and Ingresses don't have their plurals.
	plainKinds = []markedKind{
		configMapKind, secretKind, parcelKind,
		kindOf("", "services", "Service", true, "spec: {type: ExternalName, externalName: $.example.com}"),
		kindOf("networking.k8s.io", "ingresses", "Ingress", true, "spec: {rules: [{host: $.example.com}]}"),
		kindOf("scheduling.k8s.io", "priorityclasses", "PriorityClass", false, "description: $"),
		kindOf(markedGroup, "depots", "Depot", false, "spec: {a: $}"),
	}
	namespaceKind = kindOf("", "namespaces", "Namespace", false, "")
	pvKind        = kindOf("", "persistentvolumes", "PersistentVolume", false, `spec: {capacity: {storage: 1Gi},
  accessModes: [ReadWriteOnce], persistentVolumeReclaimPolicy: Retain, csi: {driver: $.example.com, volumeHandle: $}}`)
	pvcKind     = kindOf("", "persistentvolumeclaims", "PersistentVolumeClaim", true, "")
	crdKind     = kindOf("apiextensions.k8s.io", "customresourcedefinitions", "CustomResourceDefinition", false, "")
	markedKinds = append([]markedKind{namespaceKind, pvKind, pvcKind, crdKind}, plainKinds...)
)

// markedWrite is a write as a plain watch of the store has seen it.
type markedWrite struct {
	registry.Key
	revision, next int64
	value          []byte // nil for a deletion
}

// binding says that a PV was bound to a PVC that was created at a revision.
type binding struct {
	volume, namespace string
	revision          int64
}

// markedPast is what the test has written.
type markedPast struct {
	operator
	rng     *rand.Rand
	client  dynamic.Interface
	markers int

	namespaces []string
	// created has the revision at which each namespace was last created. It is after last if the namespace is gone.
	created map[string]int64
	// owners has the ConfigMaps that have owned a Parcel and a Secret.
	owners     map[types.UID]markedWrite
	bindings   []binding
	leftVolume string // the PV of the PVC that was deleted last

	first, last int64
	writes      []*markedWrite
}

// writeMarkedPast keeps the first namespace, which has a pending deletion. It recreates two, and deletes the last.
func writeMarkedPast(t *testing.T, rng *rand.Rand) *markedPast {
	client, err := dynamic.NewForConfig(configOf(t, env.cluster.Kubeconfig()))
	check(t, err)
	p := &markedPast{
		operator: operator{T: t, cluster: env.cluster, ctl: build(t, env.builder.Keelsonctl)},
		rng:      rng, client: client, created: map[string]int64{}, owners: map[types.UID]markedWrite{},
	}
	p.first = p.define(parcelKind, "Namespaced")
	ctx, cancel := context.WithTimeout(t.Context(), 2*stepTimeout)
	defer cancel()
	watch := p.store().Watch(ctx, "/registry/", clientv3.WithPrefix(), clientv3.WithRev(p.first))
	p.define(kindOf(markedGroup, "depots", "Depot", false, ""), "Cluster")
	for range 3 {
		p.namespaces = append(p.namespaces, p.marker())
	}
	p.namespaces = append(p.namespaces, p.namespaces[0]+"-"+p.marker()) // one name begins with another
	rng.Shuffle(4, func(i, j int) { p.namespaces[i], p.namespaces[j] = p.namespaces[j], p.namespaces[i] })
	p.populate("")
	for _, namespace := range p.namespaces {
		p.populate(namespace)
	}
	beforeDeletion := revisionOf(t, env.cluster)
	kubectl(t, append([]string{"delete", "--timeout=120s", "namespace"}, p.namespaces[1:]...)...)
	p.populate(p.namespaces[1])
	awaitCompaction(t, env.cluster, beforeDeletion)
	p.populate(p.namespaces[2])
	p.apply(parcelKind, p.namespaces[0], "pending", p.marker(), "finalizers: [example.com/hold]")
	p.kubectl("delete parcel/pending --wait=false -n " + p.namespaces[0])
	p.last = p.apply(namespaceKind, "", p.namespaces[0], p.marker(), "").revision
	p.created[p.namespaces[3]] = 1 << 62
	p.record(watch)
	return p
}

func (p *markedPast) marker() string {
	p.markers++
	return fmt.Sprintf("mark%04d", p.markers)
}

func (p *markedPast) resource(k markedKind, namespace string) dynamic.ResourceInterface {
	return p.client.Resource(schema.GroupVersionResource{Group: k.Group, Version: "v1", Resource: k.Plural}).Namespace(namespace)
}

// applied is the result of a write.
type applied struct {
	uid      types.UID
	revision int64
}

// apply writes a new version of an object, which differs in an annotation. metadata has further fields.
func (p *markedPast) apply(k markedKind, namespace, name, marker, metadata string) applied {
	p.Helper()
	text := fmt.Sprintf(`{apiVersion: %s, kind: %s, metadata: {name: %s, labels: {a: $}, annotations: {a: $-%d}, %s}, %s}`,
		schema.GroupVersion{Group: k.Group, Version: "v1"}, k.kind, name, time.Now().UnixNano(), metadata, k.fields)
	body := strings.ReplaceAll(text, "$", marker)
	options := metav1.PatchOptions{FieldManager: marker, Force: new(true)}
	written, err := p.resource(k, namespace).Patch(p.Context(), name, types.ApplyPatchType, []byte("# YAML\n"+body), options)
	check(p.T, err)
	revision, err := strconv.ParseInt(written.GetResourceVersion(), 10, 64)
	check(p.T, err)
	return applied{written.GetUID(), revision}
}

// define creates a CRD. Its webhook is never called, because it has only one version.
func (p *markedPast) define(k markedKind, scope string) (revision int64) {
	crd := crdKind
	crd.fields = fmt.Sprintf(`spec: {group: %s, scope: %s, names: {kind: %s, plural: %s},
  conversion: {strategy: Webhook, webhook: {conversionReviewVersions: [v1], clientConfig: {service: {namespace: $, name: $}}}},
  versions: [{name: v1, served: true, storage: true, additionalPrinterColumns: [{name: $, type: string, jsonPath: .spec.b}],
    schema: {openAPIV3Schema: {type: object, description: $, x-kubernetes-preserve-unknown-fields: true}}}]}`,
		k.Group, scope, k.kind, k.Plural)
	revision = p.apply(crd, "", k.typeName(), p.marker(), "").revision
	awaitCRD(p.T, p.cluster, k.typeName())
	return revision
}

// populate creates a namespace with its objects, or the objects of the cluster, and changes or deletes some of them.
func (p *markedPast) populate(namespace string) {
	if namespace != "" {
		p.created[namespace] = p.apply(namespaceKind, "", namespace, p.marker(), "").revision
		p.bindVolumes(namespace)
		owner := p.apply(configMapKind, namespace, "owner", p.marker(), "")
		reference := fmt.Sprintf("ownerReferences: [{apiVersion: v1, kind: ConfigMap, name: owner, uid: %q}]", owner.uid)
		p.apply(parcelKind, namespace, p.marker(), p.marker(), reference)
		p.apply(secretKind, namespace, p.marker(), p.marker(), reference)
		p.owners[owner.uid] = markedWrite{Resource: configMapKind.Plural, Namespace: namespace, revision: owner.revision}
	}
	for _, k := range plainKinds {
		if k.Namespaced != (namespace != "") {
			continue
		}
		name, marker := p.marker(), p.marker()
		exists := map[string]bool{}
		for range 10 {
			name := pick(p.rng, "shared", name+"-a", name+"-b") // the first name is in all incarnations
			exists[name] = !exists[name] || p.rng.IntN(2) == 0
			if exists[name] {
				p.apply(k, namespace, name, marker, "")
			} else {
				check(p.T, p.resource(k, namespace).Delete(p.Context(), name, metav1.DeleteOptions{}))
			}
		}
	}
}

// bindVolumes binds two PVCs, of which the first gets the PV that another namespace has left. It deletes the second,
// and reserves its PV for a third namespace. A further PVC only names a foreign PV.
func (p *markedPast) bindVolumes(namespace string) {
	reserve := func(volume, namespace, claim string) {
		p.kubectl(fmt.Sprintf(`patch pv/%s -p {"spec":{"claimRef":{"namespace":%q,"name":%q,"uid":null}}}`, volume, namespace, claim))
	}
	marker := p.marker()
	applyPVC := func(claim, volume string) applied {
		pvc := pvcKind
		pvc.fields = `spec: {storageClassName: "", accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}, volumeName: ` + volume + "}"
		return p.apply(pvc, namespace, claim, marker, "")
	}
	if len(p.bindings) > 0 {
		applyPVC(p.marker(), p.bindings[0].volume)
	}
	var claim string
	for _, volume := range []string{cmp.Or(p.leftVolume, p.marker()), p.marker()} {
		if volume != p.leftVolume {
			p.apply(pvKind, "", volume, p.marker(), "")
		}
		claim = p.marker()
		reserve(volume, namespace, claim)
		p.bindings = append(p.bindings, binding{volume, namespace, applyPVC(claim, volume).revision})
		p.awaitBound(namespace, claim)
		p.leftVolume = volume
	}
	p.kubectl("delete pvc/" + claim + " -n " + namespace)
	reserve(p.leftVolume, p.marker(), p.marker())
}

// record keeps the writes of all objects that have a marker, also those of the controllers.
func (p *markedPast) record(watch clientv3.WatchChan) {
	latest := map[string]*markedWrite{}
	for response := range watch {
		check(p.T, response.Err())
		for _, event := range response.Events {
			key := string(event.Kv.Key)
			w := &markedWrite{revision: event.Kv.ModRevision}
			w.Key, _ = registry.Parse(key)
			if event.Type == mvccpb.PUT {
				w.value = uncompressed(p.T, event.Kv.Value)
			}
			if latest[key] != nil || anyMarker.MatchString(key) || anyMarker.Match(w.value) {
				cmp.Or(latest[key], new(markedWrite)).next = w.revision
				latest[key] = w
				p.writes = append(p.writes, w)
			}
			if w.revision >= p.last {
				return
			}
		}
	}
	p.Fatal("the watch has ended before the last write")
}

// uncompressed undoes kube-apiserver's compression, which would hide the markers.
func uncompressed(t *testing.T, value []byte) []byte {
	if !object.IsFrame(value) {
		return value
	}
	content, err := object.FrameContent(value)
	check(t, err)
	return content
}
