// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

// This file has the mistakes that people make with kubectl.

const (
	gadgetGroup = "gadgets.example.com"
	gadgets     = "gadgets." + gadgetGroup
)

var (
	withWeb = typing("kubectl apply -f web.yaml")
	withDB  = typing("kubectl create secret generic db --from-literal password=first", "kubectl apply -f db.yaml")

	withBinding = typing("kubectl create rolebinding developers --clusterrole edit --group developers")

	setImage   = typing("kubectl set image deployment/web app=web:broken")
	patchHost  = typing(`kubectl patch configmap web -p '{"data":{"host":"staging"}}'`)
	deleteDB   = typing("kubectl delete statefulset/db pvc/data-db-0 pvc/data-db-1 secret/db")
	compaction = func(s *site) { s.plane.compact(s.t) }
)

var kubectlMistakes = []mistake{
	{
		name: "later-change", by: "kubectl", isShort: true,
		prepare: withWeb, do: setImage, later: changeLater(deployments, "web", "{spec: {replicas: 3}}"),
	},
	{
		name: "later-key", by: "kubectl",
		prepare: withWeb, do: patchHost, later: changeLater(configMaps, "web", "{data: {colour: green}}"),
	},
	{
		name: "conflict", by: "kubectl", left: "configmaps/web", isShort: true,
		prepare: withWeb, do: patchHost, later: changeLater(configMaps, "web", "{data: {host: replica}}"), then: (*site).checkState,
	},
	{name: "delete-statefulset", prepare: withDB, do: deleteDB, later: compaction},
	{name: "delete-deployment", prepare: withWeb, do: typing("kubectl delete deployment web")},
	{
		name: "delete-files", isShort: true,
		prepare: typing("kubectl apply -f web.yaml -f store.yaml"), do: typing("kubectl delete -f web.yaml -f store.yaml"),
	},
	{
		name: "lost-disk", left: "persistentvolumeclaims/scratch",
		prepare: typing("kubectl apply -f scratch.yaml"), do: typing("kubectl delete pvc scratch"),
	},
	{name: "scale", by: "kubectl", prepare: withWeb, do: typing("kubectl scale deployment web --replicas 1")},
	{
		name: "edit-secret", by: "kubectl",
		prepare: withWeb, do: typing("env KUBE_EDITOR='sed -i s/Zmlyc3Q=/d3Jvbmc=/' kubectl edit secret web"),
	},
	// Kubernetes records no manager for a write that only removes a field.
	{name: "remove-label", prepare: withWeb, do: typing("kubectl label service web monitored-")},
	// The first write is a deletion, and decides whose row it is.
	{name: "replace", prepare: withWeb, do: typing("kubectl replace --force -f web-bare.yaml")},
	{name: "deny-all", by: "kubectl", prepare: withWeb, do: typing("kubectl apply -f deny.yaml")},
	// The ID is consent enough if the incident has done nothing but take access away.
	{name: "delete-binding", prepare: withBinding, do: typing("kubectl delete rolebinding developers")},
	{
		name: "delete-access", consents: []string{withInclude},
		prepare: func(s *site) {
			withWeb(s)
			withBinding(s)
		},
		do: typing("kubectl delete deployment/web rolebinding/developers"),
	},
	{
		// The undo deletes a ConfigMap, and the undos of other sites write to PVs.
		name: "bad-manifest", by: "kubectl", isAlone: true, isShort: true,
		prepare: withWeb, do: typing("kubectl apply -f web-bad.yaml"), then: undoTwice,
	},
	{name: "delete-crd", isAlone: true, prepare: withGadgets, do: typing("kubectl delete crd " + gadgets)},
}

var ownerMistakes = []mistake{
	{name: "owner-deletes", byOwner: true, isShort: true, prepare: withWeb, do: typing("kubectl delete -f web.yaml")},
	{name: "owner-upgrades", by: "helm", byOwner: true, needsHelm: true, prepare: withShop, do: badUpgrade, then: checkRelease},
}

func withGadgets(s *site) {
	s.as(creator).create(newCRD("Gadget", gadgetGroup, anyFields))
	for _, name := range []string{"left", "right"} {
		s.as(creator).create(manifest(gadgetGroup+"/v1", "Gadget", s.in(gadgets, name), "spec: {side: %s}", name))
	}
}
