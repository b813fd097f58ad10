// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"errors"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// activity is something that happens in a cluster whether there is an incident or not.
type activity struct {
	name string
	do   func(*seed)
	// outside says that it needs nothing of the bundle, and so can follow any incident.
	outside bool
}

var activities = []activity{
	{"a node replaces another", (*seed).replaceNode, true},
	{"a node is cordoned", (*seed).cordon, true},
	{"a Pod moves", (*seed).movePod, false},
	{"a Job ends", (*seed).endJob, false},
	{"the autoscaler scales", (*seed).autoscale, false},
	{"records change", (*seed).changeRecords, false},
}

// renewal is drawn by itself.
var renewal = activity{"the operator renews its keys", (*seed).renewKeys, false}

const kubeControllers = "kube-controller-manager"

func (s *seed) allocation(name, address string) object {
	return manifest(sharedGroup+"/v1", "Allocation", s.in(allocations, name), "spec: {address: %s}", address)
}

func (s *seed) installRecords() {
	s.addNode("first")
	s.as("kubelet").create(manifest("v1", "Node", s.global(nodes, "steady"), ""))
	s.createAsOperator(s.allocation("moving", "192.0.2.2"))
	s.createAsOperator(s.allocation("freed", "192.0.2.3"))
	s.as("operator").create(manifest("coordination.k8s.io/v1", "Lease", s.in(leases, "operator"), "spec: {holderIdentity: first}"))
}

// addNode registers a node that has a disk attached. It is never ready, so that it gets no Pods of other seeds.
func (s *seed) addNode(name string) {
	k := s.global("", name)
	node := s.as("kubelet").create(manifest("v1", "Node", k, ""))
	driver := manifest("storage.k8s.io/v1", "CSINode", k, "spec: {drivers: [{name: disk.example.com, nodeID: %s}]}", name)
	driver.SetOwnerReferences([]metav1.OwnerReference{{APIVersion: "v1", Kind: "Node", Name: k.name, UID: node.GetUID()}})
	s.as("kubelet").create(driver)
	s.as(kubeControllers).create(manifest("storage.k8s.io/v1", "VolumeAttachment", k,
		"spec: {attacher: disk.example.com, nodeName: %s, source: {persistentVolumeName: %s-files}}", k.name, s.name))
}

func (s *seed) replaceNode() {
	s.as(kubeControllers).delete(s.global(attachments, "first"))
	if s.oneIn(2) {
		s.as(kubeControllers).delete(s.global(nodes, "first"))
	}
	s.addNode("second")
}

func (s *seed) cordon() {
	s.as("kubectl-cordon").patch(s.global(nodes, "steady"), parse("{spec: {unschedulable: true}}"))
}

// podOf returns a Pod of a workload.
func (s *seed) podOf(app string) (pod key) {
	s.t.Helper()
	await(s.t, "a Pod of "+app, func() error {
		list, err := s.plane.cluster.Client().CoreV1().Pods(s.name).List(s.t.Context(), metav1.ListOptions{LabelSelector: "app=" + app})
		if err != nil {
			return err
		} else if len(list.Items) == 0 {
			return errors.New("there is none")
		}
		pod = s.in(pods, list.Items[0].Name)
		return nil
	})
	return pod
}

func (s *seed) movePod() { s.as("descheduler").delete(s.podOf(pick(s, "web", "db"))) }

func (s *seed) endJob() {
	job := s.in(jobs, "migrate")
	s.roles[job] = record
	s.as("kubelet").patch(s.podOf(job.name), parse("{status: {phase: Succeeded}}"), "status")
	s.as("").awaitObject(job, hasEnded)
	if !s.oneIn(3) {
		s.as(kubeControllers).delete(job)
		s.count("world: an ended Job is removed")
	}
}

func (s *seed) autoscale() {
	s.scaled = true
	s.as(kubeControllers).patch(s.in(deployments, "web"), parse("{spec: {replicas: 2}}"), "scale")
}

func (s *seed) changeRecords() {
	operator := s.as("operator")
	operator.patch(s.in(allocations, "moving"), parse("{spec: {address: 192.0.2.4}}"))
	operator.patch(s.in(s.widgets, "spare"), parse("{spec: {size: 4}}"))
	operator.patch(s.in(leases, "operator"), parse("{spec: {holderIdentity: second}}"))
	s.roles[s.in(allocations, "freed")] = record // nothing may bring it back
	operator.delete(s.in(allocations, "freed"))
	s.createAsOperator(s.allocation("new", "192.0.2.3"))
}
