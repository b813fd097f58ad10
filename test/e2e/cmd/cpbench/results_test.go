// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"testing"
	"time"

	"keelson.io/keelson/test/e2e/controlplane"
)

func TestMarkdown(t *testing.T) {
	r := newResults([]controlplane.StoreKind{controlplane.StoreEtcd, controlplane.StoreKeelson})
	add := func(kind controlplane.StoreKind, cpu ...time.Duration) {
		for _, d := range cpu {
			var round []sample
			for _, p := range []phase{phaseConfigMaps, phasePods, phaseIdle} {
				round = append(round, sample{phase: p, cpu: d, api: 3 * d, wall: 2 * d, bytes: 64 << 20})
			}
			r.add(kind, round)
		}
	}
	add(controlplane.StoreEtcd, 9*time.Second, 4*time.Second, 1*time.Second)
	add(controlplane.StoreKeelson, 1*time.Second, 3*time.Second)
	const want = `| workload through kube-apiserver | store | store CPU s | ratio | kube-apiserver CPU s | wall s | memory MiB |
| --- | --- | --- | --- | --- | --- | --- |
| create 2000 ConfigMaps | etcd | 4.00 | 1.00 | 12.00 | 8.0 | 64 |
| create 2000 ConfigMaps | keelson | 2.00 | 0.50 | 6.00 | 4.0 | 64 |
| scale a Deployment to 500 Pods | etcd | 4.00 | 1.00 | 12.00 | 8.0 | 64 |
| scale a Deployment to 500 Pods | keelson | 2.00 | 0.50 | 6.00 | 4.0 | 64 |
| 20s of an idle control plane | etcd | 4.00 | 1.00 | 12.00 | 8.0 | 64 |
| 20s of an idle control plane | keelson | 2.00 | 0.50 | 6.00 | 4.0 | 64 |
`
	if got := r.markdown(workload{configMaps: 2000, pods: 500, idle: 20 * time.Second}); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestSpaceMarkdown(t *testing.T) {
	r := newResults([]controlplane.StoreKind{controlplane.StoreEtcd, controlplane.StoreKeelson})
	r.spaces[controlplane.StoreEtcd] = []space{{values: 10e6, store: 15e6, compacted: 6e6}}
	r.spaces[controlplane.StoreKeelson] = []space{{values: 8e6, store: 2e6, compacted: 1e6}, {values: 12e6, store: 9e6, compacted: 7e6, history: 2e6}}
	const want = `| store | all versions of all values MB | store MB | store against its values | store after a compaction MB | of which history of objects MB |
| --- | --- | --- | --- | --- | --- |
| etcd | 10.0 | 15.0 | 1.50 | 6.0 | 0.0 |
| keelson | 10.0 | 5.5 | 0.50 | 4.0 | 1.0 |
`
	if got := r.spaceMarkdown(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
