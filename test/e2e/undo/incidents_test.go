// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"maps"
	"slices"
	"strings"
)

// incident is a mistake.
type incident struct {
	name string
	do   func(*seed)
	// prepare gives the bundle what the incident needs. It may be nil.
	prepare func(*seed)
	// install adds the objects that only this incident needs. It may be nil.
	install func(*seed)
	// narrow are the commands that a person may try before the wide one, and named is the object that these may name.
	narrow []verb
	named  func(*seed) key
	// keepsBundle says that it leaves what the activities need, so that they can follow it.
	keepsBundle bool
}

// incidents can all be undone.
var incidents = []incident{
	{name: "delete -f", do: (*seed).deleteBundle, prepare: withOlderWidget, narrow: []verb{undeleteNamespace}},
	{name: "delete the namespace", do: (*seed).deleteNamespace, narrow: []verb{undeleteNamespace}},
	{name: "delete objects", do: (*seed).deleteObjects, narrow: []verb{revertNamespace, pruneNamespace}},
	{name: "uninstall", do: (*seed).uninstall, prepare: withOlderWidget, narrow: []verb{revertNamespace, undeleteNamespaceSince}},
	{name: "upgrade", do: (*seed).upgrade, narrow: []verb{revertNamespace, pruneNamespace}, keepsBundle: true},
	{name: "upgrade a definition", do: (*seed).upgradeCRD, keepsBundle: true},
	{name: "bad controller", do: (*seed).badController, narrow: []verb{revertBy}, keepsBundle: true},
	{name: "rescued disk", do: (*seed).rescue, prepare: withUnretainedDisk, narrow: []verb{revertNamespace}},
}

// hardIncidents have an obstacle: something that no undo can put back, or not without harm.
var hardIncidents = []incident{
	{name: "claim in use", do: (*seed).deletePVCInUse, prepare: func(s *seed) { s.policy = "Delete" }, keepsBundle: true},
	{name: "new owner of a claim", do: (*seed).addOwnerOfPVC, narrow: []verb{pruneNamespace}, keepsBundle: true},
	{name: "new replica with a claim", do: (*seed).addReplica, prepare: func(s *seed) { s.pvcRetention = "Delete" }, narrow: []verb{revertNamespace}, keepsBundle: true},
	{name: "Pod below a LimitRange", do: (*seed).deleteOlderPod, prepare: func(s *seed) { s.limited = true }, narrow: []verb{revertNamespace}, keepsBundle: true},
	{name: "widget below a webhook", do: (*seed).deleteOlderWidget, prepare: withOlderWidget, narrow: []verb{revertNamespace}, keepsBundle: true},
	{name: "immutable", do: (*seed).makeImmutable, narrow: []verb{revertNamespace}, keepsBundle: true},
}

func withOlderWidget(s *seed) { s.olderWidget = true }

// withUnretainedDisk also leaves out the LimitRange, which would change the Pod when it comes back.
func withUnretainedDisk(s *seed) {
	s.policy = "Delete"
	s.limited = false
}

// some returns at least half of the items, in any order.
func some[T any](s *seed, items ...T) []T {
	s.random.Shuffle(len(items), func(i, j int) { items[i], items[j] = items[j], items[i] })
	return items[s.random.IntN(len(items)/2+1):]
}

// deleteBundle is kubectl delete -f. The namespace is first or last in the file, and some files have the volumes.
func (s *seed) deleteBundle() {
	tool := s.as(s.tool)
	s.waits = true // the operator comes before its Release
	if s.oneIn(2) {
		tool.delete(s.bundle...)
	} else {
		tool.delete(s.bundle[1:]...)
		// Or chance would decide whether a dependent goes with its owner or with the namespace.
		tool.awaitGone(s.in(secrets, "orders-login"), s.in(allocations, "orders-shard"))
		if s.pvcRetention == "Delete" {
			tool.awaitGone(s.in(pvcs, "data-db-0"), s.in(pvcs, "data-db-1"))
		}
		s.deleteNamespace()
	}
	if s.oneIn(2) {
		ofOperator := func(k key) bool { return k == s.global(volumes, "shop") }
		tool.delete(slices.DeleteFunc(slices.SortedFunc(maps.Keys(s.files), compareKeys), ofOperator)...)
		s.count("incident: volumes are deleted")
	}
}

func (s *seed) deleteNamespace() {
	s.waits = true
	s.as(s.tool).delete(key{namespaces, "", s.name})
}

// uninstall leaves the namespace and the CRD, as Helm does. The operator goes first, or runs its finalizer.
func (s *seed) uninstall() {
	s.waits = s.operatorGoesFirst
	if s.waits {
		s.as(s.tool).delete(s.in(deployments, "web"))
		s.count("incident: the operator goes first")
	} else {
		s.as(s.tool).delete(s.release())
		s.as("").awaitGone(s.release())
		s.count("incident: the finalizer runs")
	}
	for _, k := range slices.Backward(s.bundle) {
		if k.resource != namespaces && k.resource != crds {
			s.as(s.tool).delete(k)
		}
	}
}

// deleteObjects also changes what the workloads read, so that an undo has to mix creations and reverts.
func (s *seed) deleteObjects() {
	s.redeploy(s.in(secrets, "password"), "{data: {value: c2Vjb25k}}")
	s.redeploy(s.in(configMaps, "extra"), "{data: {a: wrong}}")
	candidates := []key{
		s.in(configMaps, "settings"), s.in(secrets, "password"), s.in(services, "web"), s.in(deployments, "web"), s.in(statefulSets, "db"),
		s.in(jobs, "migrate"), s.in(databases, "orders"), s.in(s.widgets, "left"), s.global(clusterRoles, "reader"),
	}
	if s.narrow == none && s.owner == nil { // a command for one namespace can't bring it back
		candidates = append(candidates, key{crds, "", s.widgets})
	}
	s.as(s.tool).delete(some(s, candidates...)...)
}

// upgrade changes, removes and adds objects and fields.
func (s *seed) upgrade() {
	for _, step := range some(s,
		func() { s.redeploy(s.in(configMaps, "settings"), "{data: {host: wrong, mode: null, debug: 'on'}}") },
		func() { s.redeploy(s.in(secrets, "password"), "{data: {value: c2Vjb25k}}") },
		func() { s.redeploy(s.in(deployments, "web"), "{spec: {%s}}", image("web:2")) },
		func() { s.redeploy(s.in(deployments, "worker"), "{spec: {replicas: 1, %s}}", image("worker:2")) },
		func() { s.redeploy(s.in(s.widgets, "left"), "{spec: {size: 9, colour: null}}") },
		func() {
			if s.owner == nil || s.oneIn(3) { // an owner can't revert it
				s.redeploy(key{namespaces, "", s.name}, "{metadata: {labels: {team: red}}}")
			}
		},
		func() {
			s.redeploy(s.global(clusterRoles, "reader"), "{rules: [{apiGroups: [''], resources: [secrets], verbs: [get]}]}")
		},
		s.changePorts,
		func() {
			if !s.canary { // the partition would keep the change from a Pod
				s.redeploy(s.in(statefulSets, "db"), "{spec: {%s}}", image("db:3"))
			}
		},
		func() { s.as(s.tool).delete(s.in(configMaps, "extra"), s.in(databases, "orders")) },
	) {
		step()
	}
	s.redeploy(s.in(customSecrets, "db"), "{metadata: {annotations: {example.com/external-name: wrong}}}")
	s.as(s.tool).delete(s.in(customLeases, "db"))
	s.deployLogin("login-2")
	s.as(s.tool).delete(s.in(secrets, "login-1"))
	s.deploy(manifest("v1", "ConfigMap", s.in(configMaps, "added"), "data: {a: b}"))
	s.deploy(manifest(rbac, "ClusterRole", s.global("", "added"), ""))
	s.deploy(s.deployment("added", "replicas: 0"))
	s.deploy(s.widget("added", "size: 5"))
}

// changePorts takes a node port away. A new port gets a number that Kubernetes does not hand out by itself, or it
// might get one that another seed is going to want back.
func (s *seed) changePorts() {
	s.count("incident: a port is removed")
	if s.oneIn(2) {
		s.redeploy(s.in(services, "web"), "{spec: {ports: [%s]}}", http80)
		return
	}
	s.redeploy(s.in(services, "web"), "{spec: {ports: [%s, {name: admin, port: 81, protocol: TCP, nodePort: %d}]}}", http80, 30000+s.number%roundSize)
}

// upgradeCRD takes a field out of the schema, and so out of the objects that are written next.
func (s *seed) upgradeCRD() {
	smaller := newCRD("Widget", s.name+".example.com", strings.Replace(widgetSchema, ", colour: {type: string}", "", 1))
	text, err := smaller.MarshalJSON()
	must(s.t, err)
	s.redeploy(keyOf(smaller), "%s", text)
	s.as("").awaitObject(s.in(s.widgets, "left"), func(o object) bool { return field[string](o, "spec.colour") == "" })
	s.redeploy(s.in(s.widgets, "left"), "{spec: {size: 9, colour: null}}")
	if s.wide != undeleteSince { // which leaves the definition as it is
		s.as(s.tool).delete(s.in(s.widgets, "right"))
	}
}

// badController changes fields, and then a person changes another one.
func (s *seed) badController() {
	type write struct {
		key   key
		patch string
	}
	writes := some(s,
		write{s.in(deployments, "web"), "{spec: {" + image("web:bad") + "}}"},
		write{s.in(deployments, "worker"), "{spec: {replicas: 1}}"},
		write{s.in(s.widgets, "left"), "{spec: {size: 9, colour: null}}"},
		write{s.in(services, "web"), "{spec: {selector: {app: none}}}"},
		write{s.global(clusterRoles, "reader"), "{rules: [{apiGroups: [''], resources: [secrets], verbs: [get]}]}"},
	)
	for _, w := range append(writes, write{s.in(configMaps, "settings"), "{data: {host: wrong, mode: null, debug: 'on'}}"}) {
		s.as(s.badManager()).patch(w.key, parse("%s", w.patch))
	}
	s.as("kubectl-edit").patch(s.in(configMaps, "settings"), parse("{data: {port: '6432'}}"))
}

func (s *seed) badManager() string { return "bad-" + s.name }

// deletePVCInUse deletes a PVC that a Pod holds. A person saves its disk in the usual way.
func (s *seed) deletePVCInUse() {
	s.obstacle = s.in(pvcs, "files")
	s.held = true
	s.as(s.tool).delete(s.in(pvcs, "files"))
	s.as("kubectl-patch").patch(s.global(volumes, "files"), parse("{spec: {persistentVolumeReclaimPolicy: Retain}}"))
}

// rescue goes on until the PVC is gone.
func (s *seed) rescue() {
	s.deletePVCInUse()
	s.obstacle = key{}
	s.held = false
	s.as(s.tool).delete(s.in(pods, "old"))
}

// addOwnerOfPVC adds a workload whose deletion would take a disk with it.
func (s *seed) addOwnerOfPVC() {
	s.obstacle = s.in(statefulSets, "cache")
	s.provision("data-cache-0", "Delete")
	s.deploy(s.statefulSet("cache", 1, "Delete"))
	s.as("").awaitObject(s.in(pvcs, "data-cache-0"), func(o object) bool { return len(o.GetOwnerReferences()) > 0 })
}

// addReplica adds a Pod whose removal would take a disk with it.
func (s *seed) addReplica() {
	s.obstacle = s.in(statefulSets, "db")
	s.provision("data-db-2", "Delete")
	s.redeploy(s.obstacle, "{spec: {replicas: 3}}")
	s.as("").awaitObject(s.in(pvcs, "data-db-2"), func(o object) bool { return len(o.GetOwnerReferences()) > 0 })
}

func (s *seed) deleteOlderPod() {
	s.obstacle = s.in(pods, "old")
	s.as(s.tool).delete(s.obstacle)
}

func (s *seed) deleteOlderWidget() {
	s.obstacle = s.in(s.widgets, "older")
	s.as(s.tool).delete(s.obstacle)
}

func (s *seed) makeImmutable() {
	s.obstacle = s.in(configMaps, "extra")
	s.redeploy(s.obstacle, "{data: {a: c}, immutable: true}")
}
