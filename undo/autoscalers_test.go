// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"slices"
	"testing"
)

const (
	fiveReplicas = "put deploy/web {spec: {replicas: 5}}"
	webScaler    = "put hpa/auto {spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}}}"
	backToFive   = "revert deploy/web {replicas:5}"
	leftToHPA    = "left out deploy/web: spec.replicas is not reverted to 5, because the HorizontalPodAutoscaler auto scales it"
)

func scaledBy(writer string) string { return "put deploy/web " + writer + " {spec: {replicas: 2}}" }

func TestOnlyFactsShowAnAutoscaler(t *testing.T) {
	const otherScaler = "put hpa/auto {spec: {scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: web}}}"
	for _, c := range []struct{ hpa, write, want string }{
		{"put cm/none", scaledBy("by="), backToFive},
		{otherScaler, scaledBy("by="), backToFive},
		{"put cm/none", scaledBy("scaled=kubectl"), backToFive},
		{"put cm/none", scaledBy("by=bad"), backToFive},
		{"put cm/none", scaledBy("scaled=k9s"), backToFive},
		{"put cm/none", scaledBy("scaled=kube-controller-manager"), backToFive},
		{webScaler, scaledBy("by="), leftToHPA},
		{webScaler, scaledBy("scaled=kube-controller-manager"), leftToHPA},
		{webScaler, scaledBy("scaled=kubectl"), backToFive},
		{webScaler, "put deploy/web by= {spec: {replicas: 0}}", backToFive},
	} {
		scenario := []string{fiveReplicas, c.hpa, "point", c.write}
		check(t, scenario, plans{"revert": {c.want}})
		check(t, append(scenario, "until"), plans{"revert": {c.want}})
	}
}

func TestAnAutoscalerCountsAsThePlanLeavesIt(t *testing.T) {
	scaled := scaledBy("scaled=kube-controller-manager")
	check(t, []string{fiveReplicas, "point", webScaler, scaled}, plans{
		"revert --prune": {backToFive, "prune hpa/auto"},
		"revert":         {leftToHPA, "left out hpa/auto..."},
	})
	const retarget = "put hpa/auto {spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: other}}}"
	check(t, []string{fiveReplicas, retarget, "point", webScaler, scaled}, plans{"revert": {backToFive, "revert hpa/auto..."}})
	begin := []string{fiveReplicas, webScaler, "point", scaledBy("by=")}
	check(t, slices.Concat(begin, []string{retarget}), plans{"revert": {leftToHPA, "revert hpa/auto..."}, "revert deploy": {backToFive}})
	check(t, slices.Concat(begin, []string{"del hpa/auto"}), plans{"revert": {"create hpa/auto...", leftToHPA}, "revert deploy": {backToFive}})
	check(t, slices.Concat(begin, []string{"del hpa/auto deploy/web"}), plans{
		"undelete":        {"create deploy/web {replicas:2}: spec.replicas is not reverted to 5...", "create hpa/auto..."},
		"undelete deploy": {"create deploy/web {replicas:5}: as it was at the point in time..."},
	})
}

func TestTheCRDNamesTheReplicas(t *testing.T) {
	check(t, []string{
		"put " + serverCRD + " {spec: {versions: [{name: v1, subresources: {scale: {specReplicasPath: .spec.instances}}}]}}",
		"put hpa/auto {spec: {scaleTargetRef: {apiVersion: example.com/v1, kind: Server, name: db}}}",
		"put server/db {spec: {instances: 1, replicas: 1}}", "point", "put server/db by= {spec: {instances: 3, replicas: 3}}",
	}, plans{"revert": {"revert server/db {instances:3,replicas:1}: spec.instances is not reverted to 1..."}})
}

func TestUnreadableAutoscalersAreNotAbsent(t *testing.T) {
	unknown := func(scenario []string) func(*Objects) {
		return func(o *Objects) { o.Unreadable = PresentNeeds(o, scopeOf("revert", scenario)).Areas }
	}
	scenario := []string{fiveReplicas, "point", scaledBy("by=")}
	checkWith(t, scenario, unknown(scenario), plans{"revert": {"left out! deploy/web: ...the autoscalers can't be read..."}})
	scenario = []string{fiveReplicas, "point", scaledBy("scaled=kubectl")}
	checkWith(t, scenario, unknown(scenario), plans{"revert": {backToFive}})
}

func TestOneManagerLeavesOtherScalingAlone(t *testing.T) {
	begin := []string{"put deploy/web {spec: {replicas: 5, image: good}}", "point", "put deploy/web by=bad {spec: {image: bad}}"}
	const image = "revert deploy/web {image:good,replicas:2}"
	check(t, append(begin, scaledBy("scaled=kubectl")), plans{"revert --by=bad": {image}})
	check(t, append(begin, scaledBy("by=")), plans{"revert --by=bad": {image + ": no manager is known for a change of spec.replicas..."}})
}

func TestUntilListsRenewedKeys(t *testing.T) {
	check(t, []string{
		"put secret/a {data: {user: good}}", "put secret/a by=webhook {data: {cert: old}}", "point",
		"put secret/a by=webhook {data: {cert: new}}", "until", "put secret/a {data: {user: later}}",
	}, plans{"revert": {"left out secret/a: a program renews data.cert..."}})
}

func TestAnUnknownScalerIsOverruledDownwardsOnlyByName(t *testing.T) {
	check(t, []string{fiveReplicas, "point", "put deploy/web scaled=cluster-autoscaler {spec: {replicas: 9}}"}, plans{
		"revert":            {"left out! deploy/web: spec.replicas is not reverted to 5, because cluster-autoscaler has raised them..."},
		"revert deploy":     {"left out! deploy/web..."},
		"revert deploy/web": {backToFive},
	})
}

func TestAnIdleWorkloadComesBackAwake(t *testing.T) {
	const idle = "put deploy/web scaled=kube-controller-manager {spec: {replicas: 0}}"
	const reports = "put hpa/auto {status: {conditions: [{type: ScaledToZero, status: 'True'}]}}"
	const awake = " deploy/web {replicas:1}: with one replica..."
	begin := []string{fiveReplicas, webScaler, idle, reports, "point"}
	check(t, slices.Concat(begin, []string{"del deploy/web hpa/auto"}), plans{
		"undelete": {"create" + awake, "create hpa/auto..."}, "undelete deploy/web": {"create" + awake},
	})
	check(t, slices.Concat(begin, []string{scaledBy("scaled=kubectl")}), plans{"revert": {"revert" + awake}})
	check(t, slices.Concat(begin, []string{"del hpa/auto"}), plans{
		"undelete": {"create! hpa/auto...$ kubectl scale deployments.apps/web -n shop --replicas=1"},
	})
	paused := []string{fiveReplicas, webScaler, "put deploy/web scaled=kubectl {spec: {replicas: 0}}", "del deploy/web"}
	check(t, paused, plans{"undelete deploy/web": {"create deploy/web {replicas:0}"}})
}
