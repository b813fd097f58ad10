// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package diagnose

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"keelson.io/keelson/internal/buildinfo"
	"keelson.io/keelson/test/harness"
)

// usage is what top prints as JSON.
type usage struct {
	Rows []struct {
		Resource, Namespace             string
		Objects, Bytes, HistoryBytes    *float64
		WritesPerSecond, BytesPerSecond float64
		EventsPerSecond                 *float64
		Managers                        []string
	}
}

// lease returns an object as kube-apiserver stores a custom resource that a kubelet has just written.
func lease() string {
	now := time.Now().UTC().Format(time.RFC3339)
	return fmt.Sprintf(`{"metadata": {"managedFields": [{"manager": "kubelet", "time": %q}]}}`, now)
}

// renew writes leases of ten nodes, as kubelets do, until the test ends. It goes on when a member dies.
func renew(t *testing.T, client *clientv3.Client) {
	t.Helper()
	key := func(i int) string { return fmt.Sprintf("/registry/leases/kube-node-lease/node-%d", i%10) }
	for i := range 10 {
		if _, err := client.Put(t.Context(), key(i), ""); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	t.Cleanup(func() { cancel(); <-done })
	go func() {
		defer close(done)
		tick := time.NewTicker(10 * time.Millisecond)
		defer tick.Stop()
		for i := 0; ctx.Err() == nil; i++ {
			write, cancel := context.WithTimeout(ctx, time.Second)
			// The member may have died, which is no fault.
			_, _ = client.Put(write, key(i), lease())
			cancel()
			<-tick.C
		}
	}()
}

// TestMembers looks at three members under load, one of which dies and comes back.
func TestMembers(t *testing.T) {
	t.Parallel()
	members := harness.StartMembers(t, harness.Keelson, 3, harness.Options{}, nil)
	all := strings.Join(members.Endpoints(), ",")
	client, err := clientv3.New(clientv3.Config{Endpoints: members.Endpoints(), Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for _, m := range members { // as three API servers do
		watch := m.Client(t).Watch(t.Context(), "/registry/leases/", clientv3.WithPrefix(), clientv3.WithCreatedNotify())
		if r := <-watch; !r.Created {
			t.Fatal(r.Err())
		}
		go func() {
			for range watch { // until the client is closed
			}
		}()
	}
	renew(t, client)

	out, errs, code := run(t, "top", "--endpoints", all, "-o", "json", "--interval", "1s", "--dial-timeout", "1m")
	got := decode[usage](t, out)
	if code != 0 || len(got.Rows) != 1 {
		t.Fatalf("exit code %d\n%s%s", code, out, errs)
	}
	row := got.Rows[0]
	if row.Resource != "leases.coordination.k8s.io" || *row.Objects != 10 || *row.Bytes == 0 || *row.HistoryBytes == 0 ||
		row.WritesPerSecond == 0 || !slices.Equal(row.Managers, []string{"kubelet"}) {
		t.Errorf("ten leases: %s", out)
	}
	if ratio := *row.EventsPerSecond / row.WritesPerSecond; ratio < 2.9 || ratio > 3.1 {
		t.Errorf("%.2f events for each write, want three", ratio)
	}
	examined := examine(t, 0, "--endpoints", all)
	if len(examined.Members) != 3 || examined.find("data", "ok") == "" || examined.find("clock", "ok") == "" {
		t.Errorf("three healthy members: %+v", examined)
	}
	if out, _, _ := run(t, "doctor", "--endpoints", all); strings.Count(out, " "+buildinfo.Version) != 3 {
		t.Errorf("doctor does not show that each member is keelson %s:\n%s", buildinfo.Version, out)
	}

	x := openTerminal(t, "top", "--endpoints", all, "--interval", "200ms")
	x.await("kubelet", true)
	members[0].Kill()
	x.await("no answer from", true)
	x.await("kubelet", true)
	examined = examine(t, 1, "--endpoints", all)
	if text := examined.find("member", "error"); !strings.Contains(text, "does not answer") || examined.find("quorum", "warning") == "" {
		t.Errorf("two of three members: %+v", examined)
	}
	members[0].Restart()
	x.await("no answer from", false)
	x.press("q")
	if err := x.cmd.Wait(); err != nil {
		t.Errorf("after q: %v", err)
	}
}

// TestEtcd looks at a cluster of etcd.
func TestEtcd(t *testing.T) {
	t.Parallel()
	etcd := harness.Start(t, harness.Etcd, harness.Options{})
	renew(t, etcd.Client(t))
	out, errs, code := run(t, "top", "--endpoints", etcd.Endpoint(), "-o", "json")
	got := decode[usage](t, out)
	if code != 0 || len(got.Rows) != 1 || *got.Rows[0].Objects != 10 || got.Rows[0].Bytes != nil || got.Rows[0].WritesPerSecond == 0 {
		t.Errorf("exit code %d\n%s%s", code, out, errs)
	}
	examined := examine(t, 0, "--endpoints", etcd.Endpoint(), "--data-dir", etcd.DataDir())
	if examined.Members[0].Server != "etcd" || examined.find("disk sync", "") == "" || examined.find("memory", "") == "" {
		t.Errorf("an etcd: %+v", examined)
	}
}

// TestUser looks at a cluster with the rights of a user who may read leases.
func TestUser(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	server := harness.Start(t, harness.Keelson, harness.Options{Args: []string{"--bcrypt-cost=4"}})
	client := server.Client(t)
	steps := []func() error{
		func() error { _, err := client.Put(ctx, "/registry/leases/a/b", lease()); return err },
		func() error { _, err := client.RoleAdd(ctx, "reader"); return err },
		func() error {
			_, err := client.RoleGrantPermission(ctx, "reader", "/registry/leases/", "/registry/leases0", clientv3.PermissionType(clientv3.PermRead))
			return err
		},
		func() error { _, err := client.UserAdd(ctx, "reader", "secret"); return err },
		func() error { _, err := client.UserGrantRole(ctx, "reader", "reader"); return err },
	}
	for _, step := range steps {
		if err := step(); err != nil {
			t.Fatal(err)
		}
	}
	enableUsers(t, client)
	top := []string{"top", "--endpoints", server.Endpoint()}
	for _, test := range []struct {
		args      []string
		code      int
		out, errs string // parts
	}{
		{nil, 1, "", "pass a user with --user"},
		{[]string{"--user", "reader:secret"}, 1, "", "permission denied. Limit top to keys that the user may read, for example with --prefix"},
		{[]string{"--user", "reader:secret", "--prefix", "/registry/leases/"}, 0, "leases.coordination.k8s.io  1 ", ""},
	} {
		out, errs, code := run(t, append(top, test.args...)...)
		if code != test.code || !strings.Contains(out, test.out) || !strings.Contains(errs, test.errs) {
			t.Errorf("%v: exit code %d\n%s%s", test.args, code, out, errs)
		}
	}
	if examined := examine(t, 0, "--endpoints", server.Endpoint(), "--user", "reader:secret"); examined.find("data", "warning") == "" {
		t.Errorf("a user who may not ask for hashes: %+v", examined)
	}
}

// enableUsers enables authentication, with the user root.
func enableUsers(t *testing.T, client *clientv3.Client) {
	t.Helper()
	ctx := t.Context()
	_, err := client.UserAdd(ctx, "root", "secret")
	if err == nil {
		_, err = client.UserGrantRole(ctx, "root", "root")
	}
	if err == nil {
		_, err = client.AuthEnable(ctx)
	}
	if err != nil {
		t.Fatal(err)
	}
}
