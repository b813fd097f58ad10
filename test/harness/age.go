// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package harness

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// KeepNoSecrets is the flag with which the history has only the names of Secrets.
const KeepNoSecrets = "--history-retention=24h,1GiB,events=0,leases=0,secrets=0"

// SnapshotEachMiB is a flag for members that archive their WAL. With it, Age can make their schedule store a snapshot.
const SnapshotEachMiB = "--snapshot-log-bytes=1048576"

// The namespaces that Age makes. Each has a ConfigMap "settings".
const (
	LivingNamespace  = "resident"
	DeletedNamespace = "former"
)

// Aging is a running cluster, as Age needs it. Authentication must be disabled.
type Aging struct {
	Members []AgingMember
	// TLS is the configuration of clients; nil: no TLS.
	TLS *tls.Config
	// Backups is the backup location, followed by the flags that keelsonctl needs for it.
	Backups []string
	// Save has the connection flags with which keelsonctl saves the snapshots. If it is nil, the members' schedule
	// makes them: the members must archive their WAL in the location, with SnapshotEachMiB.
	Save []string
	// CreateNamespace and DeleteNamespace go through a control plane. If they are nil, Age writes the keys itself.
	CreateNamespace, DeleteNamespace func(name string)
}

// AgingMember is one member of an Aging.
type AgingMember struct {
	Endpoint string
	// Crash kills the member, starts it again, and waits until it is healthy.
	Crash func()
}

// Age gives a cluster the past that every real one has after a few hours: three snapshots with a compaction before
// each, a deleted namespace, a restart, and a change of leader. A single member is elected again instead. The newest
// snapshot has all of that behind it.
func Age(t testing.TB, a Aging) {
	t.Helper()
	tool := Build(t, Keelsonctl)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	g := &aging{Aging: a, t: t, ctx: ctx, tool: tool}
	for _, m := range a.Members {
		c, err := clientv3.New(clientv3.Config{Endpoints: []string{m.Endpoint}, TLS: a.TLS, Logger: zap.NewNop()})
		g.check("connect", err)
		defer func() { _ = c.Close() }() // all requests were answered
		g.clients = append(g.clients, c)
	}
	if a.CreateNamespace == nil {
		g.CreateNamespace = g.putNamespace
		g.DeleteNamespace = g.deleteNamespace
	}
	if a.Save == nil {
		g.await("the first snapshot", func() bool { return g.newestSnapshot() > 0 })
	}

	g.CreateNamespace(LivingNamespace)
	g.CreateNamespace(DeletedNamespace)
	g.compactAndSave()

	g.DeleteNamespace(DeletedNamespace)
	next := (g.leader() + 1) % len(a.Members)
	a.Members[next].Crash()
	g.compactAndSave()

	g.lead(next)
	g.compactAndSave()
}

// Age ages the cluster of the members. backups is as in Aging. keelsonctl saves the snapshots,
// unless the members have the flag SnapshotEachMiB.
func (m Members) Age(t testing.TB, backups ...string) {
	t.Helper()
	a := Aging{TLS: m[0].opts.TLS, Backups: backups}
	if !slices.Contains(m[0].opts.Args, SnapshotEachMiB) {
		a.Save = []string{"--endpoints=" + m[0].URL()}
	}
	for _, s := range m {
		a.Members = append(a.Members, AgingMember{Endpoint: s.Endpoint(), Crash: func() {
			s.Kill()
			s.Restart()
		}})
	}
	Age(t, a)
}

// aging is one call of Age.
type aging struct {
	Aging
	t       testing.TB
	ctx     context.Context
	clients []*clientv3.Client // one for each member
	tool    string             // keelsonctl
	last    error              // of the last attempt, for the message of a wait that fails
}

func (g *aging) check(what string, err error) {
	g.t.Helper()
	if err != nil {
		g.t.Fatalf("harness: age the cluster: %s: %v", what, err)
	}
}

func (g *aging) await(what string, done func() bool) {
	g.t.Helper()
	for !done() {
		if g.ctx.Err() != nil {
			g.check("wait for "+what, errors.Join(g.ctx.Err(), g.last))
		}
		<-time.After(100 * time.Millisecond)
	}
}

// do makes a request that may be repeated, as it has to be if it meets an election.
func (g *aging) do(op clientv3.Op) (response clientv3.OpResponse) {
	g.t.Helper()
	g.await(fmt.Sprintf("a write of %s", op.KeyBytes()), func() bool {
		response, g.last = g.clients[0].Do(g.ctx, op)
		return g.last == nil
	})
	return response
}

func (g *aging) putNamespace(name string) {
	const object = `{"apiVersion":"v1","kind":%q,"metadata":{"namespace":%q,"name":%q,"uid":"%[2]s-%[3]s"}}`
	g.do(clientv3.OpPut("/registry/namespaces/"+name, fmt.Sprintf(object, "Namespace", "", name)))
	g.do(clientv3.OpPut("/registry/configmaps/"+name+"/settings", fmt.Sprintf(object, "ConfigMap", name, "settings")))
}

// deleteNamespace takes the steps of Kubernetes: the mark, the content, and the namespace.
func (g *aging) deleteNamespace(name string) {
	const marked = `{"apiVersion":"v1","kind":"Namespace","metadata":{"name":%q,"uid":"-%[1]s","deletionTimestamp":%q}}`
	g.do(clientv3.OpPut("/registry/namespaces/"+name, fmt.Sprintf(marked, name, time.Now().UTC().Format(time.RFC3339))))
	g.do(clientv3.OpDelete("/registry/configmaps/" + name + "/settings"))
	g.do(clientv3.OpDelete("/registry/namespaces/" + name))
}

// compactAndSave compacts the store, and waits for a snapshot that lacks the removed versions.
func (g *aging) compactAndSave() {
	g.t.Helper()
	revision := g.churn(1)
	_, err := g.clients[g.leader()].Compact(g.ctx, revision, clientv3.WithCompactPhysical())
	if !errors.Is(err, rpctypes.ErrCompacted) { // kube-apiserver compacts, too
		g.check("compact", err)
	}
	if g.Save != nil {
		_, err := g.keelsonctl(append([]string{"save", g.Backups[0]}, g.Save...)...)
		g.check("save a snapshot", err)
		return
	}
	// A snapshot that is under way, or a new leader, forgets the bytes. They are then written again.
	var again time.Time
	g.await("a scheduled snapshot", func() bool {
		if time.Now().After(again) {
			revision = g.churn(1 << 20)
			again = time.Now().Add(10 * time.Second)
		}
		return g.newestSnapshot() >= revision
	})
}

// churn writes a value and deletes it again. It returns the revision of the write.
func (g *aging) churn(bytes int) int64 {
	revision := g.do(clientv3.OpPut("churn", strings.Repeat("x", bytes))).Put().Header.Revision
	g.do(clientv3.OpDelete("churn"))
	return revision
}

// newestSnapshot returns the revision of the newest snapshot, or 0 if it can't be read yet.
func (g *aging) newestSnapshot() int64 {
	var newest struct{ Revision int64 }
	out, err := g.keelsonctl("status", g.Backups[0]+"/latest", "--output=json")
	if err == nil {
		err = json.Unmarshal(out, &newest)
	}
	g.last = err
	return newest.Revision
}

// keelsonctl runs a command of "keelsonctl snapshot" with the flags of the backup location.
func (g *aging) keelsonctl(args ...string) ([]byte, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(g.ctx, g.tool, slices.Concat([]string{"snapshot"}, args, g.Backups[1:])...)
	cmd.Env = CleanEnviron()
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %s", cmd, err, &stderr)
	}
	return out, nil
}

// leader returns the number of the member that leads.
func (g *aging) leader() (number int) {
	g.t.Helper()
	g.await("a leader", func() bool {
		number = slices.IndexFunc(g.clients, func(c *clientv3.Client) bool {
			status, err := c.Status(g.ctx, c.Endpoints()[0])
			return err == nil && status.Leader == status.Header.MemberId
		})
		return number >= 0
	})
	return number
}

// lead makes a member the leader.
func (g *aging) lead(number int) {
	g.t.Helper()
	status, err := g.clients[number].Status(g.ctx, g.Members[number].Endpoint)
	g.check("ask the next leader", err)
	g.await("the change of leader", func() bool {
		_, g.last = g.clients[g.leader()].MoveLeader(g.ctx, status.Header.MemberId)
		return g.last == nil
	})
}
