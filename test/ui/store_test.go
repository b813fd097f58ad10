// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/registry"
	"keelson.io/keelson/test/harness"
	"keelson.io/keelson/undo"
)

type fields = map[string]any

// object is an object as a manager has written it.
type object struct {
	resource, namespace, name, manager string
	content                            fields
}

// types has the group and the kind of each resource in the tests.
var types = map[string][2]string{
	"configmaps": {"", "ConfigMap"}, "secrets": {"", "Secret"}, "namespaces": {"", "Namespace"}, "pods": {"", "Pod"},
	"events": {"", "Event"}, "deployments": {"apps", "Deployment"}, "replicasets": {"apps", "ReplicaSet"},
	"endpointslices": {"discovery.k8s.io", "EndpointSlice"}, "jobs": {"batch", "Job"}, "services": {"", "Service"},
	"masterleases":              {"", "Endpoints"},
	"clusterroles":              {"rbac.authorization.k8s.io", "ClusterRole"},
	"customresourcedefinitions": {"apiextensions.k8s.io", "CustomResourceDefinition"},
}

func (o object) key() string {
	k := registry.Key{Prefix: "/registry", Group: types[o.resource][0], Resource: o.resource, Namespace: o.namespace, Name: o.name}
	return k.String()
}

func (o object) remove() clientv3.Op { return clientv3.OpDelete(o.key()) }

func (o object) put() clientv3.Op {
	version := "v1"
	if group := types[o.resource][0]; group != "" {
		version = group + "/v1"
	}
	entry := fields{"manager": o.manager, "operation": "Update", "time": time.Now().UTC().Format(time.RFC3339)}
	metadata := fields{"name": o.name, "namespace": o.namespace, "uid": fmt.Sprintf("%x", o.key()), "managedFields": []fields{entry}}
	all := fields{"apiVersion": version, "kind": types[o.resource][1]}
	maps.Copy(all, o.content)
	more, _ := all["metadata"].(fields)
	maps.Copy(metadata, more)
	all["metadata"] = metadata
	value, _ := json.Marshal(all) // of maps, strings and numbers
	return clientv3.OpPut(o.key(), string(value))
}

func data(value string) fields { return fields{"data": fields{"value": value}} }

// releaseName is the annotation with which Helm marks the objects of a release.
const releaseName = "meta.helm.sh/release-name"

// owned is the content of an object that a controller keeps.
var owned = fields{"metadata": fields{"ownerReferences": []fields{{"kind": "Owner", "name": "owner", "controller": true}}}}

// store is a member, and a client that writes as kube-apiserver does.
type store struct {
	*harness.Server
	t      *testing.T
	client *clientv3.Client
}

func newStore(t *testing.T, flags ...string) *store {
	t.Helper()
	chromium(t)
	server := harness.Start(t, harness.Keelson, harness.Options{Args: append(flags, "--max-txn-ops=1000")})
	return &store{server, t, server.Client(t)}
}

// replay writes the versions of an object that a real control plane has written, and returns their revisions. The times
// of the managers are moved to the present. before runs before each write.
func (s *store) replay(recording string, o object, before func(version int)) (revisions []int64) {
	s.t.Helper()
	lines, err := os.ReadFile("../../ctl/history/testdata/recorded/" + recording + ".jsonl")
	if err != nil {
		s.t.Fatal(err)
	}
	var shift time.Duration
	for line := range bytes.Lines(lines) {
		var one struct {
			Time   time.Time
			Object unstructured.Unstructured
		}
		if err := json.Unmarshal(line, &one); err != nil {
			s.t.Fatal(err)
		}
		before(len(revisions))
		shift = cmp.Or(shift, time.Since(one.Time))
		entries := one.Object.GetManagedFields()
		for _, e := range entries {
			if e.Time != nil {
				e.Time.Time = e.Time.Add(shift)
			}
		}
		one.Object.SetManagedFields(entries)
		one.Object.SetName(o.name)
		value, err := one.Object.MarshalJSON()
		if err != nil {
			s.t.Fatal(err)
		}
		revisions = append(revisions, s.write(clientv3.OpPut(o.key(), string(value))))
	}
	return revisions
}

// awaitGap waits until the next write can't join an earlier incident.
func awaitGap() { <-time.After(undo.Gap + 100*time.Millisecond) }

// compact moves all old versions to the history.
func (s *store) compact() {
	s.t.Helper()
	last := s.write(object{"events", "shop", "noise", "kubelet", nil}.put())
	if _, err := s.client.Compact(s.t.Context(), last, clientv3.WithCompactPhysical()); err != nil {
		s.t.Fatal(err)
	}
}

// write makes one revision, and returns it.
func (s *store) write(ops ...clientv3.Op) int64 {
	s.t.Helper()
	r, err := s.client.Txn(s.t.Context()).Then(ops...).Commit()
	if err != nil {
		s.t.Fatal(err)
	}
	return r.Header.Revision
}
