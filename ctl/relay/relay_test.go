// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spf13/pflag"
	clientv3 "go.etcd.io/etcd/client/v3"
	utilexec "k8s.io/client-go/util/exec"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/connect"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/test/harness"
)

// patience ends a test that hangs.
const patience = time.Minute

func limited(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func second[T any](_ T, err error) error { return err }

func wantError(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("want an error with %q, got %v", part, err)
		}
	}
}

// newConnection returns the connection of a command with some flags.
func newConnection(t *testing.T, c *connect.Connection, flags ...string) *connect.Connection {
	t.Helper()
	set := pflag.NewFlagSet("", pflag.ContinueOnError)
	c.AddFlags(set)
	c.AddEndpoints(set)
	must(t, set.Parse(flags))
	return c
}

// inProcess runs the relay as a container with a cgroup would.
func inProcess(t *testing.T, cgroup string, flags ...string) execFunc {
	t.Helper()
	return func(ctx context.Context, stdin io.Reader, stdout, stderr io.Writer) error {
		env := &cli.Env{Streams: cli.Streams{In: stdin, Out: stdout, Err: stderr}}
		newConnection(t, &env.Connection, flags...)
		err := run(ctx, env, cgroup)
		if err != nil {
			cli.PrintError(stderr, err)
			return utilexec.CodeExitError{Err: err, Code: 1}
		}
		return nil
	}
}

func podsOf(t *testing.T, execs map[string]execFunc) *Pods {
	t.Helper()
	p := NewPods(limited(t), Cluster{Waiting: func(string) func() { return func() {} }}, func(string) {})
	p.find = func(context.Context) (map[string]execFunc, error) { return execs, nil }
	return p
}

func connectThrough(t *testing.T, pods *Pods, flags ...string) (*clientv3.Client, error) {
	t.Helper()
	client, err := newConnection(t, &connect.Connection{Relays: pods}, flags...).Connect(limited(t))
	if err == nil {
		t.Cleanup(func() { _ = client.Close() })
	}
	return client, err
}

func TestAuthentication(t *testing.T) {
	authority := harness.NewAuthority(t, "ca")
	own := authority.Issue(harness.Leaf{CN: "root", Hosts: []string{"127.0.0.1"}})
	inPod := authority.Issue(harness.Leaf{CN: "kube-etcd-healthcheck-client"})
	member := harness.Start(t, harness.Keelson, harness.Options{TLS: authority.Client(own), Args: []string{
		"--cert-file=" + own.CertFile, "--key-file=" + own.KeyFile, "--trusted-ca-file=" + authority.File(), "--client-cert-auth", "--bcrypt-cost=4",
	}})
	relay := inProcess(t, t.TempDir(), "--endpoints", member.URL(), "--cacert", authority.File(), "--cert", inPod.CertFile, "--key", inPod.KeyFile)
	// These variables are for another datastore.
	t.Setenv("ETCDCTL_CACERT", "/missing/ca.crt")
	t.Setenv("ETCDCTL_USER", "other:password")
	t.Setenv("ETCDCTL_ENDPOINTS", "https://127.0.0.1:1")
	read := func(flags ...string) error {
		client, err := connectThrough(t, podsOf(t, map[string]execFunc{"kube-system/etcd-n1": relay}), flags...)
		if err != nil {
			return err
		}
		return second(client.Get(limited(t), "key"))
	}
	must(t, read())

	ctx, admin := limited(t), member.Client(t)
	must(t, second(admin.UserAdd(ctx, "root", "secret")), second(admin.UserGrantRole(ctx, "root", "root")), second(admin.AuthEnable(ctx)))
	wantError(t, read(), `has no user "kube-etcd-healthcheck-client"`, "kube-system/etcd-n1", "--user")
	must(t, read("--user", "root:secret"))
	wantError(t, read("--user", "root:wrong"), "Check the user name in --user")

	const user = "kube-etcd-healthcheck-client"
	must(t, second(admin.UserAdd(ctx, user, "unused")), second(admin.UserGrantRole(ctx, user, "root")))
	must(t, read())
}

func TestAuthenticationWithoutCertificate(t *testing.T) {
	member := harness.Start(t, harness.Keelson, harness.Options{Args: []string{"--bcrypt-cost=4"}})
	ctx, admin := limited(t), member.Client(t)
	must(t, second(admin.UserAdd(ctx, "root", "secret")), second(admin.UserGrantRole(ctx, "root", "root")), second(admin.AuthEnable(ctx)))
	pods := podsOf(t, map[string]execFunc{"db/keelson-0": inProcess(t, t.TempDir(), "--endpoints", member.Endpoint())})
	wantError(t, second(connectThrough(t, pods)), "the Pod db/keelson-0 has no client certificate", "--user")
	if pods.store.id.cluster == 0 {
		t.Error("the relay has not learnt the cluster ID, so it can't tell two such stores apart")
	}
}

func TestMemberWithoutLeader(t *testing.T) {
	members := harness.StartMembers(t, harness.Keelson, 2, harness.Options{}, nil)
	members[1].Kill()
	ctx := limited(t)
	relay := inProcess(t, t.TempDir(), "--endpoints", members[0].Endpoint())
	for ctx.Err() == nil { // the member notices the loss after an election timeout
		_, _, err := podsOf(t, map[string]execFunc{"a/b": relay}).Start(ctx)
		if err != nil {
			wantError(t, err, "the member has no leader")
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
	t.Fatal("the relay still greets")
}

func TestLearner(t *testing.T) {
	ctx := limited(t)
	members := harness.StartMembers(t, harness.Keelson, 1, harness.Options{}, nil)
	learner := members.Add(t, "learner", func(c clientv3.Cluster, peerURL string) error {
		return second(c.MemberAddAsLearner(ctx, []string{peerURL}))
	})
	learner.Run()
	relay := inProcess(t, t.TempDir(), "--endpoints", learner.Endpoint())
	for ctx.Err() == nil { // until the learner has joined
		_, _, err := podsOf(t, map[string]execFunc{"a/b": relay}).Start(ctx)
		if err != nil && strings.Contains(err.Error(), "the member is a learner") {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
	t.Fatal("the relay does not reject a learner")
}

// TestSlowRelayOfAnotherMember needs the history of a member whose relay starts after the time that a member has for
// an answer.
func TestSlowRelayOfAnotherMember(t *testing.T) {
	t.Parallel()
	members := harness.StartMembers(t, harness.Keelson, 2, harness.Options{}, nil)
	members[0].Stop()
	members[0].WithArgs("--history-retention=0").Restart()
	ctx, client := limited(t), members[1].Client(t)
	const key = "/registry/configmaps/shop/settings"
	old, err := client.Put(ctx, key, "old")
	must(t, err, second(client.Delete(ctx, key)))
	must(t, second(members[0].Client(t).Compact(ctx, old.Header.Revision+1, clientv3.WithCompactPhysical())))

	slow := inProcess(t, t.TempDir(), "--endpoints", members[1].Endpoint())
	pods := podsOf(t, map[string]execFunc{
		"a/quick": inProcess(t, t.TempDir(), "--endpoints", members[0].Endpoint()),
		"a/slow": func(ctx context.Context, stdin io.Reader, stdout, stderr io.Writer) error {
			<-time.After(stragglerLimit + 3*time.Second) // the fault that is under test
			return slow(ctx, stdin, stdout, stderr)
		},
	})
	relayed, err := connectThrough(t, pods)
	must(t, err)
	source, err := versions.NewMember(ctx, relayed, patience)
	must(t, err)
	defer func() { _ = source.Close() }()
	source.Relays = pods
	at := versions.Moment{Revision: old.Header.Revision}
	var found string
	period, err := source.Read(ctx, versions.Query{Selection: versions.Selection{Prefix: "/registry"}, Since: at, Until: at},
		func(v versions.Version) error {
			found = string(v.Value)
			return nil
		})
	if err != nil || !period.Covered() || found != "old" {
		t.Errorf("read %q in the period %+v: %v", found, period, err)
	}
}

func TestLostNode(t *testing.T) {
	t.Parallel()
	member := harness.StartMembers(t, harness.Keelson, 2, harness.Options{}, nil)[0]
	pods := podsOf(t, map[string]execFunc{
		"a/lost": func(ctx context.Context, _ io.Reader, _, _ io.Writer) error {
			<-ctx.Done()
			return ctx.Err()
		},
		"a/well": inProcess(t, t.TempDir(), "--endpoints", member.Endpoint()),
	})
	endpoints, _, err := pods.Start(limited(t))
	if err != nil || endpoints[0] != "a/well" || pods.session("a/lost").hasEnded() {
		t.Errorf("got the endpoints %q, or has waited for the lost node: %v", endpoints, err)
	}

	failed := &session{greeted: make(chan struct{}), ended: make(chan struct{})}
	failed.end(errSilentKubelet, 0)
	pods.sessions["a/lost"] = failed
	endpoints = pods.Await(limited(t))
	if retry := pods.session("a/lost"); len(endpoints) != 1 || retry == failed || retry.hasEnded() {
		t.Errorf("got the endpoints %q, or has not retried the lost node in the background", endpoints)
	}
}

// TestRelayEndsWithoutCaller covers a laptop that goes to sleep, and so neither reads nor closes the streams.
func TestRelayEndsWithoutCaller(t *testing.T) {
	stdin, caller := io.Pipe()
	defer func() { _ = caller.Close() }()
	unread, stdout := io.Pipe()
	defer func() { _ = unread.Close() }()
	ctx := limited(t)
	noDial := func(context.Context) (net.Conn, error) { return nil, errors.ErrUnsupported }
	must(t, serve(ctx, cli.Streams{In: stdin, Out: stdout}, noDial, 50*time.Millisecond), ctx.Err())
}

func writeCgroup(t *testing.T, dir string, files map[string]string) string {
	t.Helper()
	must(t, os.MkdirAll(filepath.Join(dir, "memory"), 0o700))
	for name, text := range files {
		harness.WriteFile(t, filepath.Join(dir, name), []byte(text+"\n"))
	}
	return dir
}

func TestRoom(t *testing.T) {
	for name, test := range map[string]struct {
		files   map[string]string
		hasRoom bool
	}{
		"no cgroup": {nil, true},
		"no limit":  {map[string]string{"memory.max": "max", "memory.current": "990", "memory.stat": "anon 990"}, true},
		"full":      {map[string]string{"memory.max": "1000", "memory.current": "990", "memory.stat": "anon 950\nactive_file 40"}, false},
		"throttled": {map[string]string{
			"memory.max": "2000", "memory.high": "1000", "memory.current": "990", "memory.stat": "anon 990",
		}, false},
		"page cache": {map[string]string{
			"memory.max": "1000", "memory.current": "1000", "memory.stat": "active_file 40\ninactive_file 40\nslab_reclaimable 20",
		}, true},
		"full in v1": {map[string]string{
			"memory/memory.limit_in_bytes": "1000", "memory/memory.usage_in_bytes": "990", "memory/memory.stat": "total_cache 500",
		}, false},
		"page cache in v1": {map[string]string{
			"memory/memory.limit_in_bytes": "1000", "memory/memory.usage_in_bytes": "990", "memory/memory.stat": "total_inactive_file 500",
		}, true},
	} {
		if err := checkRoom(writeCgroup(t, t.TempDir(), test.files), 100); (err == nil) != test.hasRoom {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestRelayLeavesMemoryToMember also checks that the caller does not restart the relay at once.
func TestRelayLeavesMemoryToMember(t *testing.T) {
	member := harness.Start(t, harness.Keelson, harness.Options{})
	cgroup := writeCgroup(t, t.TempDir(), map[string]string{"memory.max": "268435456", "memory.current": "200000000", "memory.stat": ""})
	relay := inProcess(t, cgroup, "--endpoints", member.Endpoint())
	var starts atomic.Int32
	execs := map[string]execFunc{"a/b": func(ctx context.Context, stdin io.Reader, stdout, stderr io.Writer) error {
		starts.Add(1)
		return relay(ctx, stdin, stdout, stderr)
	}}
	pods := podsOf(t, execs)
	warnings := make(chan string, 1)
	pods.warn = func(text string) { warnings <- text }
	ctx := limited(t)
	_, _, err := pods.Start(ctx)
	must(t, err)

	writeCgroup(t, cgroup, map[string]string{"memory.current": "260000000"})
	select {
	case warning := <-warnings:
		wantError(t, errors.New(warning), "lost the connection through the Pod a/b", "248 MiB of 256 MiB", "Raise the member's memory limit")
	case <-ctx.Done():
		t.Fatal("the relay has stayed")
	}
	wantError(t, second(pods.Dial(ctx, "a/b")), shortOfMemory)
	if starts.Load() != 1 {
		t.Errorf("the relay was started %d times", starts.Load())
	}
	_, _, err = podsOf(t, execs).Start(ctx)
	wantError(t, err, "can't read through the Pod a/b: "+shortOfMemory)
}

func TestParsePod(t *testing.T) {
	for value, want := range map[string]string{
		"etcd-cp1.example.com": "kube-system/etcd-cp1.example.com", " keelson/keelson-0": "keelson/keelson-0",
		"a/b/c": "", "/b": "", "a/": "", "a/..": "", "a/b?x=y": "",
	} {
		pod, err := parsePod(value)
		if got := strings.Trim(pod.Namespace+"/"+pod.Name, "/"); got != want || (err == nil) != (want != "") {
			t.Errorf("%q is %q, want %q: %v", value, got, want, err)
		}
	}
}

func FuzzGreeting(f *testing.F) {
	for _, seed := range []string{`{"protocol":1,"user":"a"}` + "\nrest", `{"protocol":2}` + "\n", "\x1b[2J\n", strings.Repeat("x", 5000), ""} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, output string) {
		reader := bufio.NewReader(strings.NewReader(output))
		g, err := readGreeting(reader)
		if err != nil {
			if strings.ContainsRune(err.Error(), '\x1b') || len(err.Error()) > 1200 {
				t.Errorf("the error is not fit for a terminal: %q", err)
			}
			return
		}
		rest, _ := io.ReadAll(reader)
		if _, want, _ := strings.Cut(output, "\n"); g.Protocol != protocol || string(rest) != want {
			t.Errorf("got %+v, and %q is left for the multiplexer", g, rest)
		}
	})
}
