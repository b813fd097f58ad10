// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdwal

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/test/harness"
)

// etcd is one member with its operator. Its data directory is "data".
type etcd struct {
	*operator
	*harness.Server
	client   *clientv3.Client
	revision int64 // of the last write
}

func startEtcd(t *testing.T) *etcd {
	t.Helper()
	return startEtcdOf(t, harness.Etcd)
}

func startEtcdOf(t *testing.T, kind harness.Kind, args ...string) *etcd {
	t.Helper()
	e := &etcd{operator: &operator{t: t, dir: t.TempDir()}}
	e.Server = harness.Start(t, kind, harness.Options{DataDir: e.path("data"), Args: args})
	e.endpoint = e.Endpoint()
	e.client = e.Client(t)
	return e
}

func (e *etcd) do(op clientv3.Op) {
	e.t.Helper()
	r, err := e.client.Txn(e.t.Context()).Then(op).Commit()
	check(e.t, err)
	e.revision = r.Header.Revision
}

func (e *etcd) put(name, color string) { e.do(clientv3.OpPut(configMaps+name, configMap(name, color))) }

func (e *etcd) delete(name string) { e.do(clientv3.OpDelete(configMaps + name)) }

func (e *etcd) renew(node string, at time.Time) {
	const lease = `{"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"name":%q},"spec":{"renewTime":%q}}`
	e.do(clientv3.OpPut("/registry/leases/kube-node-lease/"+node, fmt.Sprintf(lease, node, at.UTC().Format(time.RFC3339))))
}

// compact drops all old versions.
func (e *etcd) compact() {
	e.do(clientv3.OpPut("compact_rev_key", fmt.Sprint(e.revision)))
	_, err := e.client.Compact(e.t.Context(), e.revision, clientv3.WithCompactPhysical())
	check(e.t, err)
}

func (e *etcd) save(name string) { check(e.t, saveSnapshot(e.t.Context(), e.client, e.path(name))) }

// copyWAL replaces a directory by a copy of the segments, and returns their paths.
func (e *etcd) copyWAL(name string) (copies []string) {
	check(e.t, os.RemoveAll(e.path(name)))
	check(e.t, os.Mkdir(e.path(name), 0o700))
	for _, path := range e.glob("data/member/wal/*.wal") {
		content, err := os.ReadFile(path)
		check(e.t, err)
		copies = append(copies, filepath.Join(e.path(name), filepath.Base(path)))
		check(e.t, os.WriteFile(copies[len(copies)-1], content, 0o600))
	}
	return copies
}

func (e *etcd) glob(pattern string) []string {
	paths, err := filepath.Glob(e.path(pattern))
	check(e.t, err)
	return paths
}

// anew starts the member with the same ids on another data directory, which prepare may fill.
func (e *etcd) anew(prepare func()) {
	e.Kill()
	check(e.t, os.RemoveAll(e.DataDir()))
	prepare()
	e.Restart()
	e.client = e.Client(e.t)
}
