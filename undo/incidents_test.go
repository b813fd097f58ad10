// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/registry/object/manifest"
)

// storedState is the value of a version, or nil.
type storedState []byte

func (s storedState) Metadata() *metav1.PartialObjectMetadata {
	o, _ := manifest.Metadata(s) // it is nil after an error
	return o
}

func (s storedState) Content() *unstructured.Unstructured {
	o, _ := manifest.DecodeContent(s) // it is nil after an error
	return o
}

func (s *scenario) stateOf(v *Version) storedState {
	if v == nil || v.Deleted || v.Withheld {
		return nil
	}
	return s.values[v.Content]
}

// incidents returns those of the writes after the scenario's point in time, as a search would find them.
func (s *scenario) incidents() []*Incident {
	var writes []*Write
	for _, h := range s.histories {
		for _, v := range h.Versions {
			stored := &Stored{
				Object: h.Object, Revision: v.Revision, Time: time.Unix(v.Seconds, 0), Managers: strings.Fields(s.writers[v.Revision]),
				Before: s.stateOf(h.at(v.Revision - 1)), After: s.stateOf(v), Creates: v.Created == v.Revision, Removes: v.Deleted,
			}
			if v.Revision <= s.then {
				stored = &Stored{Object: h.Object, Revision: v.Revision, Before: storedState(nil), After: s.stateOf(v), IsEarlier: true}
			}
			if w := NewWrite(stored); w != nil && (v.Revision > s.then || v == h.at(s.then)) {
				writes = append(writes, w)
			}
		}
	}
	return FindIncidents(writes, s.then)
}

func rowsOf(lines []string) (all []string) {
	for _, row := range Rows(play(lines).incidents()) {
		text := cmp.Or(row.By(), "-") + " " + row.Summary()
		for remark, applies := range map[string]bool{" (cut)": row.IsCut(), fmt.Sprintf(" (+%d)", row.Older): row.Older > 0} {
			if applies {
				text += remark
			}
		}
		if row.IsGoingOn {
			text += " (going on)"
		}
		all = append(all, text)
	}
	slices.Reverse(all)
	return all
}

const (
	webRecord   = "secret/sh.helm.release.v1.web.v"
	ofWeb       = " {metadata: {annotations: {meta.helm.sh/release-name: web, meta.helm.sh/release-namespace: shop}}}"
	fromGit     = "metadata: {labels: {kustomize.toolkit.fluxcd.io/name: apps, kustomize.toolkit.fluxcd.io/namespace: flux}}"
	fromRoot    = "metadata: {labels: {kustomize.toolkit.fluxcd.io/name: root, kustomize.toolkit.fluxcd.io/namespace: flux}}"
	byKustomize = " applied=kustomize-controller "
	gitSource   = "spec: {sourceRef: {kind: GitRepository, name: git}}"
)

// recorded returns the line that gives a record of the release web a status.
func recorded(version int, status string) string {
	return fmt.Sprintf("put %s%d by=helm {metadata: {labels: {owner: helm, name: web, status: %s}}, data: {release: v%[2]d}}", webRecord, version, status)
}

// attempts and finishes return the lines with which a Kustomization begins and ends a run.
func attempts(name, revision string) string {
	return fmt.Sprintf("put ks/%s@flux by=kustomize-controller {status: {lastAttemptedRevision: '%s', conditions: [{type: Reconciling, status: 'True'}]}}",
		name, revision)
}

func finishes(name string) string {
	return "put ks/" + name + "@flux by=kustomize-controller {status: {conditions: [{type: Ready, status: 'True'}]}}"
}

var fluxIsReady = []string{
	"put ks/apps@flux {" + gitSource + "}", attempts("apps", "main@1"), "put cm/a" + byKustomize + "{data: {a: '1'}, " + fromGit + "}",
	"put cm/b" + byKustomize + "{data: {a: '1'}, " + fromGit + "}", finishes("apps"),
}

func TestIncidents(t *testing.T) {
	tests := []struct {
		name         string
		before, then []string
		want         []string
	}{
		{
			"deletions within five seconds fit each other", []string{"put deploy/web", "put cm/a", "put cm/b", "put cm/c@other"},
			[]string{"del cm/a deploy/web cm/c@other", "wait 5s", "del cm/b"},
			[]string{"- deleted deployments.apps/web and configmaps/a", "- deleted configmaps/c", "- deleted configmaps/b"},
		},
		{
			"an object without a namespace joins one namespace", []string{"put clusterrole/a", "put cm/a", "put cm/c@other"},
			[]string{"del clusterrole/a cm/a cm/c@other"},
			[]string{"- deleted clusterroles.rbac.authorization.k8s.io/a and configmaps/a", "- deleted configmaps/c"},
		},
		{
			"a finalizer may wait for hours", []string{"put ns/shop", "put pool/a finalizer=slow", "put secret/a by=operator owner=pool/a"},
			[]string{"mark ns/shop", "mark pool/a", "wait 3h", "del pool/a", "wait 1h", "del secret/a ns/shop"},
			[]string{"- deleted namespaces/shop and 2 more objects"},
		},
		{
			"a deletion from before the period is cut", []string{"put ns/shop", "put cm/a", "mark ns/shop"}, []string{"del cm/a"},
			[]string{"- deleted namespaces/shop and configmaps/a (cut) (going on)"},
		},
		{
			"writes of one manager, or to one object", []string{"put deploy/web {spec: {replicas: 5}}", "put cm/a"},
			[]string{"put deploy/web scaled=kubectl {spec: {replicas: 3}}", "put deploy/web by= {spec: {replicas: 1}}", "put cm/a by=kubectl-edit {data: {a: b}}"},
			[]string{"kubectl deployments.apps/web: replicas 5 -> 1", "kubectl configmaps/a: changed data"},
		},
		{
			"routine writes", []string{"put deploy/web", "put pool/a", "put job/a {status: {conditions: [{type: Complete, status: 'True'}]}}"},
			[]string{
				"put rs/a by=kube-controller-manager owner=deploy/web", "del rs/a job/a", "put secret/a by=operator owner=pool/a",
				"put pool/a by=operator finalizer=x {status: {phase: a}}", "put deploy/web scaled=kube-controller-manager {spec: {replicas: 9}}",
			},
			nil,
		},
		{
			"an autoscaler that leaves no manager", []string{"put deploy/web {spec: {paused: false}}", "put hpa/web {spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}}}"},
			[]string{"put deploy/web by= {spec: {replicas: 3}}", "put hpa/web by=kube-controller-manager {status: {lastScaleTime: '2026-01-01T00:00:00Z'}}"},
			nil,
		},
		{
			"the removal of a field is its owner's", []string{"put node/a by=kubeadm {spec: {podCIDR: a}}", "put node/a by=kube-controller-manager {spec: {taints: []}}"},
			[]string{"put node/a by= {spec: {taints: null}}"},
			nil,
		},
		{
			"a busy program hides no mistake", []string{"put secret/a {data: {a: '0', b: '0'}}"},
			[]string{
				"put secret/a by=rotator {data: {a: '1'}}", "wait 1m", "put secret/a by=rotator {data: {a: '2'}}",
				"put secret/a by=kubectl-edit {data: {b: '1'}}", "put secret/a by=rotator {data: {a: '3'}}",
			},
			[]string{"rotator secrets/a: changed data.a (+1)", "kubectl secrets/a: changed data.b"},
		},
		{
			"an operation of Helm has no time limit", []string{recorded(1, "deployed"), "put cm/a by=helm" + ofWeb, "put cm/b by=helm" + ofWeb},
			[]string{
				recorded(2, "pending-upgrade"), "wait 1m", "put cm/a by=helm {data: {a: b}}", "wait 1m", "del cm/b", "wait 1m", recorded(2, "deployed"),
				recorded(1, "superseded"), "wait 1m", recorded(2, "uninstalling"), "del cm/a",
			},
			[]string{"helm upgraded the release web: 1 changed, 1 deleted", "helm uninstalled the release web: 1 object (going on)"},
		},
		{
			"two runs of Helm", nil, []string{
				recorded(1, "pending-install"), "put cm/a by=helm" + ofWeb, recorded(1, "deployed"), recorded(1, "uninstalling"), "del cm/a " + webRecord + "1",
			},
			[]string{"helm installed the release web: 1 object", "helm uninstalled the release web: 1 object"},
		},
		{
			"Helm makes room for a record", []string{recorded(1, "superseded"), recorded(2, "deployed")},
			[]string{"del " + webRecord + "1", recorded(3, "pending-upgrade"), "put cm/a by=helm" + ofWeb, recorded(3, "deployed")},
			[]string{"helm upgraded the release web: 1 created"},
		},
		{
			"the rollback after a failure", []string{recorded(1, "deployed")},
			[]string{recorded(2, "pending-upgrade"), recorded(2, "failed"), recorded(3, "pending-rollback"), recorded(3, "deployed")},
			[]string{"helm upgraded the release web: only Helm's records"},
		},
		{
			"one revision of a source is one incident", slices.Concat(fluxIsReady, []string{"put ks/more@flux {" + gitSource + "}", attempts("more", "main@1"), finishes("more")}),
			[]string{
				attempts("more", "main@sha1:4f2a91c0123456789012345678901234567890123"), finishes("more"), "wait 1m",
				attempts("apps", "main@sha1:4f2a91c0123456789012345678901234567890123"), "put cm/a" + byKustomize + "{data: {a: '2'}}",
				"wait 1m", "del cm/b", finishes("apps"), "wait 1m", "del cm/a",
			},
			[]string{"Flux applied main@4f2a91c: 1 changed, 1 deleted", "- deleted configmaps/a"},
		},
		{
			"a deleted deployer", fluxIsReady, []string{"mark ks/apps@flux", "wait 1h", "del cm/a cm/b ks/apps@flux"},
			[]string{"- deleted kustomizations.kustomize.toolkit.fluxcd.io/apps and 2 more objects"},
		},
		{
			"a sync of Argo CD", []string{
				"put app/shop@argocd {spec: {source: {repoURL: git}}, status: {operationState: {phase: Succeeded, syncResult: {revision: a}}}}",
				"put cm/a applied=argocd-controller {metadata: {annotations: {argocd.argoproj.io/tracking-id: 'shop:/ConfigMap:shop/a'}}}",
				"put cm/b applied=argocd-controller {metadata: {annotations: {argocd.argoproj.io/tracking-id: 'shop:/ConfigMap:shop/b'}}}",
			},
			[]string{
				"put app/shop@argocd by=argocd-application-controller {operation: {sync: {revision: b}}}", "wait 1m", "del cm/a",
				"put app/shop@argocd by=argocd-application-controller {operation: null, status: {operationState: {syncResult: {revision: b}}}}",
				"wait 1m", "del cm/b",
			},
			[]string{"Argo CD applied b: 1 deleted", "- deleted configmaps/b"},
		},
		{
			"an undo is one incident, and takes in no other write", []string{"put cm/a", "put cm/b@other", "put cm/c"},
			[]string{
				"put cm/a by=keelsonctl-revert:7@9 {data: {a: b}}", "wait 1m", "put cm/b@other by=keelsonctl-remove:7@9", "del cm/b@other cm/c",
			},
			[]string{"keelsonctl undid 7: 1 changed, 1 deleted", "- deleted configmaps/c"},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if got := rowsOf(slices.Concat(test.before, []string{"point", "wait 1h"}, test.then)); !slices.Equal(got, test.want) {
				t.Errorf("got %q\nwant %q", got, test.want)
			}
		})
	}
}

// An etcd has no times for deletions. Two that follow each other belong together, even if a Lease was renewed between.
func TestWritesWithoutTimes(t *testing.T) {
	deletion := func(revision int64) *Write {
		return NewWrite(&Stored{Object: keyOf(fmt.Sprint("cm/", revision)), Revision: revision, Removes: true, Before: storedState(nil), After: storedState(nil)})
	}
	tick := func(revision int64, seconds time.Duration) *Write {
		return Tick(revision, scenarioBegins.Add(seconds*time.Second))
	}
	var ids []int64
	for _, i := range FindIncidents([]*Write{tick(2, 0), deletion(3), tick(4, 10), deletion(5), tick(6, 20), tick(7, 30), deletion(8)}, 1) {
		ids = append(ids, i.ID())
	}
	if !slices.Equal(ids, []int64{3, 8}) {
		t.Errorf("the incidents begin at %v", ids)
	}
}
