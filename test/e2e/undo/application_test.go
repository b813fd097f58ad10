// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// This file has the incidents that hit only a part of an application, or after which a program makes that part anew.

// terraform deploys without any mark, under a name that no list of tools has.
const terraform = "HashiCorp"

// applicationIncidents fill a round. A person often undoes them by the name of the one object that they know of.
var applicationIncidents = []incident{
	{
		name: "delete a StatefulSet and its PVCs", do: (*seed).deleteStatefulSet, prepare: withRetainedDisks,
		narrow: []verb{undeleteNamed, revertNamed}, named: naming(statefulSets, "db"),
	},
	{
		name: "delete a manifest", do: (*seed).deleteManifest,
		narrow: []verb{undeleteNamed, revertNamed}, named: naming(deployments, "worker"),
	},
	{
		name: "replace a password", do: (*seed).replacePassword,
		narrow: []verb{undeleteNamed, revertNamed}, named: naming(deployments, "worker"),
	},
	{
		name: "an operator starts anew", do: (*seed).recreateLedger, install: func(s *seed) { s.deployLedger("ledger", "Zmlyc3Q=") },
		narrow: []verb{revertNamed, revertNamespace}, named: naming(databases, "ledger"), keepsBundle: true,
	},
	{
		name: "delete a deployer", do: (*seed).deleteDeployer, install: func(s *seed) { s.installDeployer("cache", "Retain") },
		narrow: []verb{undeleteNamed, revertNamed}, named: naming(helmReleases, "cache"), keepsBundle: true,
	},
	{name: addDeployer, do: func(s *seed) { s.installDeployer("trial", "Delete") }, narrow: []verb{pruneNamespace}, keepsBundle: true},
	{
		name: "scale with k9s", do: (*seed).scaleDown, install: func(s *seed) { s.deploy(s.deployment("queue", "replicas: 2")) },
		narrow: []verb{revertNamed, revertNamespace}, named: naming(deployments, "queue"), keepsBundle: true,
	},
	{name: "edit an operator's Secret", do: (*seed).editLogin, install: (*seed).installClient, narrow: []verb{revertNamespace}, keepsBundle: true},
}

const addDeployer = "add a deployer"

func naming(resource, name string) func(*seed) key {
	return func(s *seed) key { return s.in(resource, name) }
}

func withRetainedDisks(s *seed) {
	s.policy = "Retain"
	s.secondPolicy = "Retain"
	s.pvcRetention = "Retain"
}

func (s *seed) deleteStatefulSet() {
	s.as(s.tool).delete(s.in(statefulSets, "db"))
	s.as("").awaitGone(s.in(pods, "db-0"), s.in(pods, "db-1"))
	s.as(s.tool).delete(s.in(pvcs, "data-db-0"), s.in(pvcs, "data-db-1"))
}

// deleteManifest deletes the workload last, as "kubectl delete -f" does.
func (s *seed) deleteManifest() {
	s.as(s.tool).delete(s.in(secrets, "password"), s.in(configMaps, "extra"), s.in(customSecrets, "db"), s.in(customLeases, "db"))
	s.as(s.tool).delete(s.in(deployments, "worker"))
}

func (s *seed) replacePassword() {
	password := s.in(secrets, "password")
	s.as(s.tool).delete(s.in(deployments, "worker"), password)
	s.as(creator).create(manifest("v1", "Secret", password, "stringData: {value: guessed}"))
	s.replaced = append(s.replaced, password)
}

// deployLedger makes a custom resource, and the PVC and the password that its operator would make.
func (s *seed) deployLedger(volume, password string) {
	owner := s.deploy(manifest(sharedGroup+"/v1", "Database", s.in(databases, "ledger"), "spec: {size: 1}"))
	s.provisionFor(s.in(pvcs, "ledger"), s.global(volumes, volume), "Retain")
	for _, o := range []object{
		manifest("v1", "Secret", s.in(secrets, "ledger"), "data: {value: %s}", password),
		manifest("v1", "PersistentVolumeClaim", s.in(pvcs, "ledger"), pvcSpec),
	} {
		o.SetOwnerReferences([]metav1.OwnerReference{*metav1.NewControllerRef(owner, owner.GroupVersionKind())})
		s.createAsOperator(o)
	}
}

// recreateLedger is a bad commit that is fixed in Git before anybody thinks of an undo.
func (s *seed) recreateLedger() {
	s.spoiled = []key{s.in(secrets, "ledger"), s.in(pvcs, "ledger")}
	s.as(s.tool).delete(s.in(databases, "ledger"))
	s.as("").awaitGone(s.spoiled...)
	s.deployLedger("ledger-empty", "c2Vjb25k")
}

func (s *seed) deleteDeployer() {
	s.as(s.tool).delete(s.in(helmReleases, "cache"))
	s.as("").awaitGone(s.in(helmReleases, "cache"))
}

func (s *seed) scaleDown() {
	s.as("k9s").patch(s.in(deployments, "queue"), parse("{spec: {replicas: 1}}"), "scale")
}

// installClient makes a workload that reads an operator's Secret.
func (s *seed) installClient() {
	s.deploy(s.deployment("client", "replicas: 0"))
	s.redeploy(s.in(deployments, "client"), "{spec: {template: {spec: {volumes: [{name: login, secret: {secretName: orders-login}}]}}}}")
}

// editLogin changes a Secret that a revert leaves to its controller.
func (s *seed) editLogin() {
	s.spoiled = []key{s.in(secrets, "orders-login")}
	s.as("kubectl-edit").patch(s.spoiled[0], parse("{data: {value: d3Jvbmc=}}"))
}

// installReport makes a workload whose Secrets a program renews, and one of which never exists. No ordinary undo may
// fail because of them.
func (s *seed) installReport() {
	s.deploy(s.deployment("report", "replicas: 0"))
	s.redeploy(s.in(deployments, "report"), `{spec: {template: {spec: {volumes: [{name: a, secret: {secretName: %s}},
		{name: b, secret: {secretName: %s}}, {name: c, secret: {secretName: absent, optional: true}}]}}}}`, s.certificate().name, tlsSecret(s.name).name)
}

// installNamesakes makes custom resources whose types are called like built-in ones.
func (s *seed) installNamesakes() {
	for _, kind := range []string{"Secret", "Lease"} {
		o := manifest(sharedGroup+"/v1", kind, s.in("", "db"), "spec: {size: 1}")
		o.SetAnnotations(map[string]string{"example.com/external-name": "orders"})
		s.deploy(o)
	}
}
