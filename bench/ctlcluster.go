// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

const (
	// objectVersions is the number of versions of each object in the cluster of the rows ctl-*.
	objectVersions = 3
	// shopObjects are deleted with their namespace.
	shopObjects = 20
	// incidentGap makes the deletions an incident of their own.
	incidentGap = 5100 * time.Millisecond
)

// clusterObjects returns a cluster's Pods and custom resources, which are followed by its CRDs. Every fifth object is a
// Pod. Only the CRDs of customKinds have objects.
func clusterObjects(crds, count int) *objects {
	prepare := func(ctx context.Context, _ int) (maker, error) {
		pods, podErr := realPods(12)(ctx, count/5)
		custom, err := customResources(ctx, count)
		return func(buffer []byte, n, version int) ([]byte, []byte, error) {
			switch {
			case n >= count:
				return crd(n - count)
			case n%5 == 0:
				return pods(buffer, n/5, version)
			}
			key, value, err := custom(buffer, n, 0)
			return key, bytes.Replace(value, []byte(`"labels":{`), fmt.Appendf(nil, `"labels":{"release":"r%d",`, version), 1), err
		}, errors.Join(podErr, err)
	}
	return &objects{count: count + crds, bytes: 5000, prepare: prepare, plain: true}
}

// crd returns CRD n, in the version in which kube-apiserver stores it. As with real operators, most CRDs have 25 kB and
// a few have 400 kB, which is 40 kB on average.
func crd(n int) (key, value []byte, err error) {
	group, kind, plural := fmt.Sprintf("operator%d.example.com", n/10), fmt.Sprint("Thing", n), fmt.Sprintf("thing%ds", n)
	if n < len(customKinds) {
		group, kind, plural = customKinds[n].group, customKinds[n].kind, customKinds[n].plural
	}
	fields := 100
	if n%25 == 24 {
		fields = 1600
	}
	rng := rand.New(rand.NewPCG(uint64(n), 2))
	properties := document{}
	for i := range fields {
		var description strings.Builder
		for description.Len() < 190 {
			description.WriteString(someName(rng) + " ")
		}
		properties[fmt.Sprint("field", i)] = document{"type": "string", "description": description.String()}
	}
	name := plural + "." + group
	value, err = json.Marshal(document{
		"apiVersion": "apiextensions.k8s.io/v1beta1", "kind": "CustomResourceDefinition", "metadata": document{"name": name, "uid": name},
		"spec": document{
			"group": group, "scope": "Namespaced", "names": document{"kind": kind, "plural": plural},
			"version": "v1", "versions": []any{document{"name": "v1", "served": true, "storage": true}},
			"validation": document{"openAPIV3Schema": document{"type": "object", "properties": properties}},
		},
	})
	return []byte("/registry/apiextensions.k8s.io/customresourcedefinitions/" + name), value, err
}

// ageCluster writes the cluster and its history, unless an earlier row has. A compaction follows each version of the
// objects. Then the member restarts, and the mistakes happen.
func ageCluster(ctx context.Context, s *server) (measurement, error) {
	if s.dataset.restarted {
		return measurement{}, nil
	}
	s.dataset.restarted = true
	s.dataset.revisions = make([]int64, s.dataset.count)
	for version := range objectVersions {
		if _, err := s.withClient(1, func(c *client) (measurement, error) {
			_, _, err := s.dataset.write(ctx, c, s.dataset.count, version, nil)
			return measurement{}, errors.Join(err, compact(ctx, c, true))
		}); err != nil {
			return measurement{}, err
		}
	}
	if err := errors.Join(s.pause(), s.resume(ctx)); err != nil {
		return measurement{}, err
	}
	return s.withClient(1, func(c *client) (measurement, error) {
		err := makeMistakes(ctx, c)
		_, restErr := s.rest(ctx)
		return measurement{}, errors.Join(err, restErr)
	})
}

// makeMistakes creates and deletes the namespace shop with its objects, and a ConfigMap in the namespace default.
func makeMistakes(ctx context.Context, c *client) error {
	var errs []error
	put := func(resource, apiVersion, kind string, metadata document) (key string) {
		key = fmt.Sprint("/registry/", resource, "/", metadata["name"])
		if namespace, ok := metadata["namespace"]; ok {
			key = fmt.Sprint("/registry/", resource, "/", namespace, "/", metadata["name"])
		}
		metadata["uid"] = key
		value, err := json.Marshal(document{"apiVersion": apiVersion, "kind": kind, "metadata": metadata})
		errs = append(errs, err, c.put(ctx, 0, key, value))
		return key
	}
	put("namespaces", "v1", "Namespace", document{"name": "default"})
	put("namespaces", "v1", "Namespace", document{"name": "shop"})
	deleted := []string{put("configmaps", "v1", "ConfigMap", document{"name": "settings", "namespace": "default"})}
	types := []struct{ resource, apiVersion, kind string }{
		{"configmaps", "v1", "ConfigMap"},
		{"serviceaccounts", "v1", "ServiceAccount"},
		{"services/specs", "v1", "Service"},
		{"deployments", "apps/v1", "Deployment"},
	}
	for i := range shopObjects {
		t := types[i%len(types)]
		deleted = append(deleted, put(t.resource, t.apiVersion, t.kind, document{"name": fmt.Sprint("app", i), "namespace": "shop"}))
	}
	errs = append(errs, sleep(ctx, incidentGap))
	terminating := document{"name": "shop", "deletionTimestamp": time.Now().UTC().Format(time.RFC3339)}
	deleted = append(deleted, put("namespaces", "v1", "Namespace", terminating))
	for _, key := range deleted {
		_, err := c.kv(0).DeleteRange(ctx, &pb.DeleteRangeRequest{Key: []byte(key)})
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
