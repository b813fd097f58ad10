// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"keelson.io/keelson/test/e2e/controlplane"
)

var (
	serveSeed   = flag.Uint64("serve-seed", 1, "seed of the tests of keelsonctl serve")
	servePoints = flag.Int("serve-moments", 50, "moments that TestServedPast records")
)

// tableResources are the resources whose tables have kubectl's usual columns.
const tableResources = "pods,deployments,replicasets,statefulsets,daemonsets,jobs,cronjobs,services,nodes,pvc,pv,events,namespaces,configmaps,secrets,anchors"

// selections are lists with selectors. Their pages are small, so that tokens are needed.
var selections = []string{
	"pods -l app=web", "pods -l !app,step", "pods --field-selector status.phase!=Running,spec.schedulerName=nobody",
	"pods --field-selector spec.nodeName=fake-node-1,spec.hostNetwork=false", "events --field-selector involvedObject.kind=Pod",
	"events --field-selector source=default-scheduler,metadata.namespace!=attic", "nodes --field-selector spec.unschedulable=false",
	"jobs --field-selector status.successful=0",
	"events.events.k8s.io --field-selector regarding.kind=Pod,reportingController=default-scheduler",
	"services --field-selector spec.type=ClusterIP", "secrets --field-selector type=Opaque",
	"configmaps --field-selector metadata.name=kube-root-ca.crt", "namespaces --field-selector status.phase=Terminating",
}

// record is what some commands of kubectl have printed at a revision.
type record struct {
	revision  string
	resources []string          // rows of api-resources
	outputs   map[string]string // by the arguments
}

// TestServedPast records what kubectl gets from kube-apiserver at many points in time. After compactions, it must get
// the same from keelsonctl serve.
func TestServedPast(t *testing.T) {
	needKeelson(t)
	points := *servePoints
	if testing.Short() {
		points = 2
	}
	opts := env.options
	opts.StoreArgs = []string{"--history-retention=24h,1GiB"}
	cluster := startAged(t, "served", opts)
	rng := rand.New(rand.NewPCG(*serveSeed, 0))
	b := startBusy(t, cluster, rng)
	pinned := pinningProxy(t, cluster)
	var records []record
	for n := range points {
		b.step(n)
		records = append(records, recordNow(t, cluster, pinned, b))
	}
	awaitCompaction(t, cluster, revisionOf(t, cluster))

	member := servePast(t, append(cluster.Store().MemberFlags(), "--reveal")...)
	for i, r := range records {
		if i == len(records)/2 { // the one that was asked so far
			check(t, cluster.Store().Members()[0].Kill())
		}
		r.compare(t, "a member", member)
	}
	check(t, cluster.Store().Members()[0].Start(t.Context()))
	identity := filepath.Join(t.TempDir(), "key.txt")
	check(t, os.WriteFile(identity, []byte(testIdentity), 0o600))
	backups := servePast(t, "--snapshot", filepath.Join(opts.Dir, "served-backups"), "--identity", identity, "--reveal")
	for _, r := range records {
		r.compare(t, "the backups", backups)
	}

	// The administrators of the shared cluster must not get this past.
	_, err := controlplane.ServePast(t.Context(), build(t, env.builder.Keelsonctl), t.TempDir(), append(cluster.Store().MemberFlags(), "--delegate",
		"--listen=127.0.0.1:0", "--tls-cert-file", pkiFile("apiserver.crt"), "--tls-private-key-file", pkiFile("apiserver.key"),
		"--kubeconfig", env.cluster.Kubeconfig())...)
	if err == nil || !strings.Contains(err.Error(), "its namespace kube-system differs") {
		t.Errorf("with the kubeconfig of another cluster: %v", err)
	}
}

// pinningProxy returns the URL of a proxy to kube-apiserver, below whose path /REVISION all lists are of that revision.
// kubectl has no flag for it, and the cluster does not stand still.
func pinningProxy(t *testing.T, cluster *controlplane.Cluster) string {
	target, err := url.Parse(cluster.Server())
	check(t, err)
	transport, err := rest.TransportFor(configOf(t, cluster.Kubeconfig()))
	check(t, err)
	proxy := httptest.NewServer(&httputil.ReverseProxy{Transport: transport, Rewrite: func(r *httputil.ProxyRequest) {
		revision, below, _ := strings.Cut(r.In.URL.Path[1:], "/")
		r.Out.URL.Path = "/" + below
		r.SetURL(target)
		q := r.Out.URL.Query()
		list := q.Has("limit") || q.Has("includeObject") // to sort, kubectl asks for whole objects and no pages
		if list && !q.Has("continue") {
			r.Out.URL.RawQuery += "&resourceVersionMatch=Exact&resourceVersion=" + revision
		}
	}})
	t.Cleanup(proxy.Close)
	return proxy.URL
}

// listable returns the rows of api-resources without componentstatuses, which are not stored.
func listable(table string) (rows []string) {
	for line := range strings.Lines(table) {
		row := strings.Join(strings.Fields(line), " ")
		if !strings.HasPrefix(row, "componentstatuses ") {
			rows = append(rows, row)
		}
	}
	return rows
}

var listResources = []string{"api-resources", "--verbs=list", "--no-headers"}

func recordNow(t *testing.T, cluster *controlplane.Cluster, proxy string, b *busy) record {
	r := record{resources: listable(must(t, cluster, listResources...)), outputs: map[string]string{}}
	var all []string
	for _, row := range r.resources {
		fields := strings.Fields(row)
		group := strings.TrimSuffix(path.Dir(fields[len(fields)-3]), ".") // that of the version v1 has no name
		all = append(all, strings.TrimSuffix(fields[0]+"."+group, "."))
	}
	commands := []string{
		"get -A -o json --show-managed-fields " + strings.Join(all, ","),
		"get -A " + pick(b.rng, "-o wide ", "-o wide ", "--show-labels ") + tableResources,
		"get -A --chunk-size=7 " + pick(b.rng, "", "-o name ") + pick(b.rng, selections...),
	}
	if b.rng.IntN(5) == 0 {
		commands = append(commands, "get pods --sort-by=.status.phase") // it needs whole objects in the rows
	}
	if b.defined {
		commands = append(commands, pick(b.rng, "get marks -o wide", "get by --field-selector spec.colour=red", "get buoys.v1beta1.sea.example.com -o json"))
	}
	cache := t.TempDir()
	eventually(t, "a record before the next compaction", func() error {
		r.revision = revisionOf(t, cluster)
		for _, command := range commands {
			stdout, stderr, err := runKubectl(t, cache, append(strings.Fields(command), "--server", proxy+"/"+r.revision, "--kubeconfig", os.DevNull)...)
			if err != nil {
				return fmt.Errorf("kubectl %s: %w\n%s", command, err, stderr)
			}
			r.outputs[command] = stdout
		}
		return nil
	})
	return r
}

func (r record) compare(t *testing.T, source string, past *controlplane.Past) {
	t.Helper()
	cache := t.TempDir()
	run := func(args ...string) string {
		stdout, stderr, err := runKubectl(t, cache, append(args, "--server", past.URL+"/at/rev:"+r.revision, "--kubeconfig", past.Kubeconfig)...)
		if err != nil {
			t.Fatalf("from %s at revision %s: kubectl %v: %v\n%s", source, r.revision, args, err, stderr)
		}
		return stdout
	}
	// An older kube-apiserver lacks some resources of a group's version, and the store does not say which.
	resources := listable(run(listResources...))
	for _, row := range r.resources {
		if !slices.Contains(resources, row) {
			t.Errorf("from %s at revision %s, discovery lacks %s", source, r.revision, row)
		}
	}
	buoys := func(row string) bool { return strings.HasPrefix(row, "buoys") }
	if slices.ContainsFunc(resources, buoys) && !slices.ContainsFunc(r.resources, buoys) {
		t.Errorf("from %s at revision %s, discovery has a definition of another moment", source, r.revision)
	}
	for command, want := range r.outputs {
		got := run(strings.Fields(command)...)
		if !strings.Contains(command, "-o json") {
			got, want = withoutAges(got), withoutAges(want)
		}
		if got != want {
			t.Errorf("from %s at revision %s, kubectl %.60s: %s", source, r.revision, command, firstDifference(got, want))
		}
	}
}

var (
	anAge  = regexp.MustCompile(`([ (]|^)\d+[smhdy](\d+[smhd])?\b`)
	blanks = regexp.MustCompile(` +`)
)

func withoutAges(table string) (rest string) {
	for line := range strings.Lines(table) {
		rest += blanks.ReplaceAllString(anAge.ReplaceAllString(line, "${1}AGE"), " ")
	}
	return rest
}

func firstDifference(got, want string) string {
	a, b := strings.Split(got, "\n"), strings.Split(want, "\n")
	i := 0
	for i < len(a)-1 && i < len(b)-1 && a[i] == b[i] {
		i++
	}
	return fmt.Sprintf("line %d, after\n%s\nis\n%s\nwant\n%s", i+1, strings.Join(a[max(i-8, 0):i], "\n"), a[i], b[i])
}
