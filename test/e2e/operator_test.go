// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/test/e2e/controlplane"
)

// operator is a person with kubectl, Helm and keelsonctl on one cluster.
type operator struct {
	*testing.T
	cluster *controlplane.Cluster
	ctl     string
	flags   []string // by which keelsonctl reaches the store
}

// run returns what a program prints, and its exit code.
func (o operator) run(stdin, program string, args ...string) (out string, code int) {
	o.Helper()
	ctx, cancel := context.WithTimeout(o.Context(), stepTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	home := filepath.Join(env.options.Dir, "home")
	cmd.Env = append(os.Environ(), "KUBECONFIG="+o.cluster.Kubeconfig(), "HOME="+home, "XDG_CACHE_HOME="+home)
	var text bytes.Buffer
	cmd.Stdin = strings.NewReader(stdin)
	cmd.Stdout = &text
	cmd.Stderr = &text
	if err := cmd.Run(); err != nil && cmd.ProcessState == nil {
		o.Fatal(err)
	}
	return strings.TrimSpace(text.String()), cmd.ProcessState.ExitCode()
}

func (o operator) must(stdin, program string, args ...string) string {
	o.Helper()
	out, code := o.run(stdin, program, args...)
	if code != 0 {
		o.Fatalf("%s %s: exit code %d\n%s", filepath.Base(program), strings.Join(args, " "), code, out)
	}
	return out
}

// kubectl runs a command line without quotes.
func (o operator) kubectl(line string) string {
	o.Helper()
	return o.must("", env.options.Kubernetes.Kubectl, strings.Fields(line)...)
}

// create creates objects in a namespace.
func (o operator) create(namespace, manifests string) {
	o.Helper()
	o.must("# YAML\n"+manifests, env.options.Kubernetes.Kubectl, "create", "-n", namespace, "-f", "-")
}

// has fails the test unless an object has some fields.
func (o operator) has(object, template, want string) {
	o.Helper()
	if got := o.kubectl("get " + object + " -o jsonpath=" + template); got != want {
		o.Errorf("%s of %s is %q, want %q", template, object, got, want)
	}
}

// keelsonctl runs a command line, and checks its exit code and some parts of its output. Blanks count as one.
func (o operator) keelsonctl(line string, code int, parts ...string) string {
	o.Helper()
	out, got := o.run("", o.ctl, append(strings.Fields(line), o.flags...)...)
	if got != code {
		o.Fatalf("keelsonctl %s: exit code %d, want %d\n%s", line, got, code, out)
	}
	for _, part := range parts {
		if !strings.Contains(strings.Join(strings.Fields(out), " "), part) {
			o.Errorf("keelsonctl %s does not say %q:\n%s", line, part, out)
		}
	}
	if len(out) < 5000 {
		o.Logf("keelsonctl %s\n%s", line, out)
	}
	return out
}

// written checks how many objects a report names as created, reverted or pruned. Their names begin with a prefix.
func (o operator) written(report, prefix string, want int) {
	o.Helper()
	rows := regexp.MustCompile(`(?m)^\S+ +` + regexp.QuoteMeta(prefix) + `\S+ +(created|reverted|pruned)\b`)
	if got := len(rows.FindAllString(report, -1)); got != want {
		o.Errorf("%d objects whose names begin with %q are written, want %d:\n%s", got, prefix, want, report)
	}
}

func (o operator) store() *clientv3.Client {
	o.Helper()
	client, err := clientv3.New(clientv3.Config{Endpoints: o.cluster.Store().ClientURLs(), TLS: o.cluster.Store().ClientTLS()})
	check(o.T, err)
	o.Cleanup(func() { _ = client.Close() })
	return client
}

// now returns the newest revision as a point in time.
func (o operator) now() string {
	o.Helper()
	r, err := o.store().Get(o.Context(), "/")
	check(o.T, err)
	return fmt.Sprint("rev:", r.Header.Revision)
}

// compact removes all older versions from the store.
func (o operator) compact() {
	o.Helper()
	store := o.store()
	r, err := store.Put(o.Context(), "compacted", "")
	check(o.T, err)
	if _, err = store.Compact(o.Context(), r.Header.Revision, clientv3.WithCompactPhysical()); !errors.Is(err, rpctypes.ErrCompacted) {
		check(o.T, err)
	}
	// The call waits only for the member that serves it, and not at all if a parallel test has compacted first.
	for _, member := range o.cluster.Store().Members() {
		eventually(o.T, "the end of the compaction", func() error {
			samples, err := member.Metrics(o.Context())
			if err != nil {
				return err
			}
			hasBegun := samples.Sum("etcd_debugging_mvcc_compact_revision", nil) >= float64(r.Header.Revision)
			if !hasBegun || samples.Sum("keelson_store_compacting", nil) > 0 {
				return fmt.Errorf("%s is still compacting", member.ClientURL())
			}
			return nil
		})
	}
}

// helm runs Helm, which is taken from PATH.
func (o operator) helm(line string) string {
	o.Helper()
	program, err := exec.LookPath("helm")
	if err != nil {
		o.Skip("helm is not in PATH")
	}
	return o.must("", program, strings.Fields(line)...)
}
