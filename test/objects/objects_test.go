// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/test/harness"
)

// run runs keelsonctl, and returns what it prints and its exit code.
func run(t *testing.T, args ...string) (out, errs string, code int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, harness.Build(t, harness.Keelsonctl), args...)
	cmd.Env = append(harness.CleanEnviron(), "TZ=UTC")
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := cmd.Run()
	if exit := (*exec.ExitError)(nil); err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	return stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()
}

// question is a command line with its answer.
type question struct {
	args      string
	code      int
	out, errs string // all that is printed; errs is a part
}

// states are questions about what objects are or were.
var states = []question{
	{"get deploy/web -n shop -o name", 0, "deployment.apps/web\n", ""},
	{"get deploy/web -n shop -o name --prefix registry/", 0, "deployment.apps/web\n", ""},
	{"get deploy web -n shop -o jsonpath={.spec.replicas}", 0, "3", ""},
	{"get deploy/web -n shop -o jsonpath={.spec.replicas} --at rev:6", 0, "1", ""},
	{"get Deployment.apps/web -n shop -o jsonpath={.metadata.resourceVersion}", 0, "7", ""},
	{"get nodes,pods -A -l app=web -o name", 0, "pod/web-1\n", ""},
	{"get cm,pods -n shop -l app=web -o name", 1, "pod/web-1\n", "the object is encrypted"},
	{"get deploy/web -n shop -l app=db", 0, "", "no objects found in namespace \"shop\"\n"},
	{"get secret/password -n shop -o jsonpath={.data.value}", 0, "***", ""},
	{"get secret/password -n shop -o jsonpath={.data.value} --reveal", 0, "aHVudGVyMg==", ""},
	{"get ct/nightly -n shop -o jsonpath={.spec.cron}", 0, "0 3 * * *", ""},
	{"get deploy/web", 1, "", "error: deployments.apps/web does not exist in namespace \"default\"\n"},
	{"get gyroships", 1, "", `there is no resource type "gyroships"`},
	{"get cm/sealed -n shop -o yaml", 1, "", `the object is encrypted by aescbc with the key "key1"`},
	{"get cm -n shop --encryption-config testdata/encryption.yaml", 0, `NAME     REVISION   SIZE   AGE   CHANGED   CHANGED BY
sealed   12         26B    -     -         (encrypted)
`, ""},
	{"get deploy/web -n shop --at rev:99", 1, "", "revision 99 does not exist yet. The newest revision is 24"},
	{"get deploy/web -n shop --at lately", 1, "", "--at lately: a point in time must look like 14:05"},
	{"diff deploy/web -n shop --from rev:6", 1, `--- /registry/deployments/shop/web	revision 6
+++ /registry/deployments/shop/web	revision 7
@@ -8,7 +8,7 @@
   namespace: shop
   uid: 00000000-0000-4000-8000-000000000003
 spec:
-  replicas: 1
+  replicas: 3
   selector:
     matchLabels:
       app: web
`, ""},
	{"diff ns/shop --from rev:2", 1, `--- /dev/null
+++ /registry/namespaces/shop	revision 3
@@ -0,0 +1,9 @@
+apiVersion: v1
+kind: Namespace
+metadata:
+  creationTimestamp: "2026-12-19T12:01:00Z"
+  name: shop
+  uid: 00000000-0000-4000-8000-000000000002
+spec: {}
+status:
+  phase: Active
`, ""},
	{"history deploy/web deploy/other", 1, "", "exactly one object. Pass its type and name, such as deploy/NAME"},
	{"get deploy/web -n shop --at rev:3", 1, "", `does not exist in namespace "shop" at rev:3`},
	{"diff deploy/web -n shop --from rev:7", 0, "", ""},
	{"diff deploy/web -n shop", 2, "", "--from is missing"},
	{"diff deploy/web -n shop --from rev:7 -o json", 2, "", "diff does not support --output json"},
	{"check", 0, `RESOURCE     OBJECTS   FINDING                                   EXAMPLE
configmaps   1         encrypted by aescbc with the key "key1"   /registry/configmaps/shop/sealed
pods         1         without their owner                       /registry/pods/shop/web-1
secrets      1         not encrypted                             /registry/secrets/shop/password
`, ""},
}

// histories are questions about what has changed.
var histories = []question{
	{"get anchor/heavy -n attic -o jsonpath={.spec.weight} --at rev:18", 0, "900", ""}, // without its definition
	{"history deploy/web -n shop", 0, `TIME    REVISION   OPERATION   SIZE   CHANGED BY                FIELDS
(time)   4          create      326B   kubectl-create            -
(time)   5          update      404B   kube-controller-manager   status
(time)   6          update      470B   kubectl-set               spec.template.spec.containers[web].image
(time)   7          update      528B   hpa                       spec.replicas
`, ""},
	{"who deploy -n shop --since rev:4", 0, `RESOURCE           WRITES   OBJECTS   SIZE   CHANGED BY
deployments.apps   1        1         528B   hpa
deployments.apps   1        1         470B   kubectl-set
deployments.apps   1        1         404B   kube-controller-manager
`, ""},
	{"changes -A --by kubectl-set", 0, `TIME     REVISION   OPERATION   CHANGED BY    NAMESPACE   OBJECT
(time)   6          update      kubectl-set   shop        deployments.apps/web
`, ""},
	{"changes pods,secrets -n shop --hide-controllers", 0, `TIME     REVISION   OPERATION   CHANGED BY       OBJECT
(time)   9          create      kubectl-create   secrets/password
`, ""},
	{"diff -n shop --from rev:11", 2, "", "the object is encrypted"},
	{"changes -n shop --since rev:8 --by kubectl-create", 0, `TIME     REVISION   OPERATION   CHANGED BY       OBJECT
(time)   9          create      kubectl-create   secrets/password
(time)   11         create      kubectl-create   crontabs.stable.example.com/nightly
`, ""},
}

// undeletions are questions about a member and its data directory.
var undeletions = []question{
	{"undelete ns/attic -o name", 0, `customresourcedefinition.apiextensions.k8s.io/anchors.harbor.example.com
namespace/attic
service/old
anchor.harbor.example.com/heavy
`, "Left out (1), because Secrets are only printed with --reveal:\n  secrets/token -n attic\nLeft out, because controllers manage them:\n  1 endpointslices.discovery.k8s.io\n"},
	{"undelete deploy/web -n shop", 1, "", `no deletion of deployments.apps/web was found in namespace "shop". If it was deleted before the history began, `},
}

// restorations are questions about a snapshot, all of whose objects count as deleted.
var restorations = []question{
	{"undelete ns/attic -o name --since rev:18 --reveal", 0, `customresourcedefinition.apiextensions.k8s.io/anchors.harbor.example.com
namespace/attic
secret/token
service/old
anchor.harbor.example.com/heavy
`, "Left out, because controllers manage them:\n  1 endpointslices.discovery.k8s.io\n"},
	{"undelete ct -n shop -o name", 0, `customresourcedefinition.apiextensions.k8s.io/crontabs.stable.example.com
namespace/shop
crontab.stable.example.com/nightly
`, "in the same run as their CRD. Use --apply"},
	{"undelete deploy/gone -n shop", 1, "", `the snapshot does not contain deployments.apps/gone in namespace "shop"`},
}

// compacted are questions about a member that has compacted everything. It keeps no older versions of Secrets.
var compacted = []question{
	histories[1],
	{"get deploy/web -n shop -o jsonpath={.spec.replicas} --at rev:6", 0, "1", ""},
	{"get secret/token -n attic --at rev:18", 1, "", "the history does not go back that far. It begins at revision 24"},
	{"diff -A --from rev:23", 1, `--- /registry/namespaces/attic	revision 13
+++ /dev/null
@@ -1,8 +0,0 @@
-apiVersion: v1
-kind: Namespace
-metadata:
-  creationTimestamp: "2026-12-19T12:10:00Z"
-  name: attic
-  uid: 00000000-0000-4000-8000-000000000011
-spec: {}
-status: {}
`, "the members do not keep older versions of secrets (see --history-retention). A snapshot may contain those versions\n"},
	{"undelete ns/attic -o name", 0, undeletions[0].out, "Left out (1), because Secrets are only printed with --reveal:\n  secrets/token -n attic\n"},
	{"undelete ns/attic -o name --reveal", 1, undeletions[0].out, "secrets/token -n attic: the history has only its name"},
}

// etcds are questions that an etcd without Leases can't answer.
var etcds = []question{
	{"get deploy/web -n shop --at 12:00", 1, "", "the times of the writes are unknown"},
}

// withRescue returns the questions for an etcd, whose files an undo saves.
func withRescue(t *testing.T, questions []question) (all []question) {
	dir := t.TempDir()
	for _, q := range questions {
		q.args += " --temp-dir=" + dir
		if q.errs == "" {
			q.errs = "a snapshot of etcd was saved in " + dir
		}
		all = append(all, q)
	}
	return all
}

// TestSources asks the same questions about a member that runs, its data directory, and a snapshot.
func TestSources(t *testing.T) {
	t.Parallel()
	for _, kind := range []harness.Kind{harness.Keelson, harness.Etcd} {
		t.Run(kind.String(), func(t *testing.T) {
			t.Parallel()
			server := harness.Start(t, kind, harness.Options{})
			client := server.Client(t)
			Fill(t, client)
			snapshot := filepath.Join(t.TempDir(), "snapshot.db")
			if out, err := exec.Command(harness.Build(t, harness.Etcdctl), "--endpoints="+server.Endpoint(), "snapshot", "save", snapshot).CombinedOutput(); err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			if kind == harness.Etcd {
				ask(t, "a running member", "--endpoints="+server.Endpoint(), states, histories, withRescue(t, undeletions), etcds)
			} else {
				ask(t, "a running member", "--endpoints="+server.Endpoint(), states, histories, undeletions)
			}
			server.Stop()
			ask(t, "a data directory", "--data-dir="+server.DataDir(), states, histories, undeletions)
			ask(t, "a snapshot", "--snapshot="+snapshot, states, histories, restorations)
			if kind == harness.Etcd {
				return
			}
			server.WithArgs(harness.KeepNoSecrets).Restart()
			if _, err := client.Compact(t.Context(), 24, clientv3.WithCompactPhysical()); err != nil {
				t.Fatal(err)
			}
			ask(t, "a member after a compaction", "--endpoints="+server.Endpoint(), compacted)
			server.Stop()
			ask(t, "its data directory", "--data-dir="+server.DataDir(), compacted)
		})
	}
}

// TestUndeleteNamespace restores a namespace. Objects that had been deleted earlier must stay deleted, and the command
// must say how they come back.
func TestUndeleteNamespace(t *testing.T) {
	t.Parallel()
	server := harness.Start(t, harness.Keelson, harness.Options{})
	s := &store{T: t, client: server.Client(t), objects: map[string]*unstructured.Unstructured{}}
	configMap := func(name string) string {
		key := "/registry/configmaps/attic/" + name
		s.put(key, "kubectl-create", "{apiVersion: v1, kind: ConfigMap, metadata: {name: "+name+", namespace: attic}}")
		return key
	}
	for _, content := range []string{"first", "second"} {
		s.put(attic, "kubectl-create", "{apiVersion: v1, kind: Namespace, metadata: {name: attic}}")
		s.remove(configMap("outdated"))
		last := configMap(content)
		s.put(attic, "kubectl-create", `{apiVersion: v1, kind: Namespace, metadata: {name: attic, deletionTimestamp: "2026-12-19T13:00:00Z"}}`)
		s.remove(last)
		s.remove(attic)
	}
	ask(t, "a running member", "--endpoints="+server.Endpoint(), []question{
		{"undelete ns/attic -o name", 0, "namespace/attic\nconfigmap/second\n", "namespaces/attic was also deleted earlier. To restore it as it was before that deletion, pass --since rev:6."},
		{"undelete ns/attic -o name --since rev:6", 0, "namespace/attic\nconfigmap/first\n",
			"Left out (2), because they were created after the point in time:\n  configmaps/outdated -n attic\n  configmaps/second -n attic\n"},
	})
}

// TestUndeleteExisting asks for an object, and for a namespace, that somebody created again after the deletion.
func TestUndeleteExisting(t *testing.T) {
	t.Parallel()
	server := harness.Start(t, harness.Keelson, harness.Options{})
	s := &store{T: t, client: server.Client(t), objects: map[string]*unstructured.Unstructured{}}
	const settings = "/registry/configmaps/shop/settings"
	s.put(settings, "kubectl-create", "{apiVersion: v1, kind: ConfigMap, metadata: {name: settings, namespace: shop}, data: {size: large}}")
	s.remove(settings)
	s.put(settings, "operator", "{apiVersion: v1, kind: ConfigMap, metadata: {name: settings, namespace: shop}, data: {size: default}}")
	ask(t, "a running member", "--endpoints="+server.Endpoint(), []question{
		{"undelete cm/settings -n shop", 1, "",
			`exists again. To see it as it was before the deletion, run "keelsonctl get configmaps/settings -n shop --at rev:2 --endpoints=`},
		{"get configmaps/settings --namespace=shop --at rev:2 -o jsonpath={.data.size}", 0, "large", ""},
	})

	const shop, object = "/registry/namespaces/shop", "{apiVersion: v1, kind: Namespace, metadata: {name: shop}}"
	s.put(shop, "kubectl-create", object)
	s.put(shop, "kubectl-create", `{apiVersion: v1, kind: Namespace, metadata: {name: shop, deletionTimestamp: "2026-12-19T13:00:00Z"}}`)
	s.remove(settings)
	s.remove(shop)
	s.put(shop, "kubectl-create", object)
	s.put(settings, "operator", "{apiVersion: v1, kind: ConfigMap, metadata: {name: settings, namespace: shop}}")
	ask(t, "a running member", "--endpoints="+server.Endpoint(), []question{
		{"undelete ns/shop", 1, "", `exists again. To see it as it was before the deletion, run "keelsonctl get configmaps,namespaces -n shop --at rev:6 --endpoints=`},
		{"get configmaps --namespace=shop --at rev:6 -o name", 0, "configmap/settings\n", ""},
	})

	const other = "/registry/configmaps/shop/other"
	s.put(other, "kubectl-create", "{apiVersion: v1, kind: ConfigMap, metadata: {name: other, namespace: shop}}")
	s.remove(other)
	s.put(other, "operator", "{apiVersion: v1, kind: ConfigMap, metadata: {name: other, namespace: shop}}")
	ask(t, "a running member", "--endpoints="+server.Endpoint(), []question{
		{"undelete configmaps -n shop", 1, "", `exists again. To see it as it was before the deletion, run "keelsonctl get configmaps -n shop --at rev:11 --endpoints=`},
	})
}

// TestUndeleteOldVersion asks for a custom resource that is stored in a version that kube-apiserver does not serve any
// more.
func TestUndeleteOldVersion(t *testing.T) {
	t.Parallel()
	server := harness.Start(t, harness.Keelson, harness.Options{})
	s := &store{T: t, client: server.Client(t), objects: map[string]*unstructured.Unstructured{}}
	s.put(definitions+"gears.example.com", "kubectl-create", `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: gears.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: gears, singular: gear, kind: Gear}
  versions: [{name: v1beta1, served: false, storage: false}, {name: v1, served: true, storage: true}]`)
	const gear = "/registry/example.com/gears/shop/a"
	s.put(gear, "kubectl-create", "{apiVersion: example.com/v1beta1, kind: Gear, metadata: {name: a, namespace: shop}}")
	s.remove(gear)
	ask(t, "a running member", "--endpoints="+server.Endpoint(), []question{{"undelete gears -n shop", 0, `apiVersion: example.com/v1
kind: Gear
metadata:
  name: a
  namespace: shop
`, ""}})
}

// TestPrefixes asks for objects of two clusters in one store. The key of the first one's object could also be that of a
// custom resource, with the shorter prefix /clusters.
func TestPrefixes(t *testing.T) {
	t.Parallel()
	server := harness.Start(t, harness.Keelson, harness.Options{})
	s := &store{T: t, client: server.Client(t), objects: map[string]*unstructured.Unstructured{}}
	for prefix, name := range map[string]string{"/clusters/prod.example.com": "a", "/clusters/prod.example.com/test": "b"} {
		s.put(prefix+"/configmaps/shop/"+name, "kubectl-create", "{apiVersion: v1, kind: ConfigMap, metadata: {name: "+name+", namespace: shop}}")
	}
	ask(t, "a running member", "--endpoints="+server.Endpoint(), []question{
		{"get cm -n shop -o name --prefix /clusters/prod.example.com", 0, "configmap/a\n", ""},
		{"get cm -n shop -o name --prefix /clusters/prod.example.com/test", 0, "configmap/b\n", ""},
	})
}

// TestLargeObjects lists more than 4 MiB, gRPC's default limit, in one page of an etcd.
func TestLargeObjects(t *testing.T) {
	t.Parallel()
	server := harness.Start(t, harness.Etcd, harness.Options{})
	s := &store{T: t, client: server.Client(t), objects: map[string]*unstructured.Unstructured{}}
	want := ""
	for _, name := range []string{"a", "b", "c", "d"} {
		s.put("/registry/configmaps/shop/"+name, "kubectl-create", fmt.Sprintf(
			"{apiVersion: v1, kind: ConfigMap, metadata: {name: %s, namespace: shop}, data: {content: %s}}", name, strings.Repeat("x", 1_300_000)))
		want += "configmap/" + name + "\n"
	}
	ask(t, "a running etcd", "--endpoints="+server.Endpoint(), []question{{"get cm -n shop -o name", 0, want, ""}})
}

// TestNames asks for resources whose names several types have, or whose definition is encrypted.
func TestNames(t *testing.T) {
	t.Parallel()
	server := harness.Start(t, harness.Keelson, harness.Options{})
	s := &store{T: t, client: server.Client(t), objects: map[string]*unstructured.Unstructured{}}
	for _, r := range [][3]string{
		{"kueue.x-k8s.io", "workloads", "Workload"}, {"gateway.networking.k8s.io", "gateways", "Gateway"}, {"networking.istio.io", "gateways", "Gateway"},
	} {
		group, plural, kind := r[0], r[1], r[2]
		s.put(definitions+plural+"."+group, "kubectl-create", fmt.Sprintf(`
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: %s.%s}
spec: {group: %[2]s, scope: Namespaced, names: {plural: %[1]s, kind: %s}}`, plural, group, kind))
		s.put("/registry/"+group+"/"+plural+"/shop/a", "kubectl-create", fmt.Sprintf("{apiVersion: %s/v1, kind: %s, metadata: {name: a, namespace: shop}}", group, kind))
	}
	s.write(definitions+"sealed.example.com", "k8s:enc:kms:v2:k:x") // 8
	s.write("/registry/example.com/sealed/shop/a", "k8s:enc:kms:v2:k:x")
	const sealed = `TIME     REVISION   OPERATION   CHANGED BY    OBJECT
(time)   9          create      (encrypted)   sealed.example.com/a
`
	ask(t, "a running member", "--endpoints="+server.Endpoint(), []question{
		{"get workloads -n shop -o name", 0, "workload.kueue.x-k8s.io/a\n", ""},
		{"get gateways -n shop -o name", 0, "gateway.gateway.networking.k8s.io/a\n", ""}, // as kubectl
		{"changes -n shop --since rev:8", 0, sealed, ""},
		{"changes sealed -n shop", 0, sealed, ""},
	})
}

// TestAccess asks as a user with the right to read the Pods of one namespace. Other objects must be refused, with an
// error that names their keys.
func TestAccess(t *testing.T) {
	t.Parallel()
	server := harness.Start(t, harness.Keelson, harness.Options{Args: []string{"--bcrypt-cost=4"}})
	client := server.Client(t)
	Fill(t, client)
	var errs []error
	do := func(_ any, err error) { errs = append(errs, err) }
	do(client.RoleAdd(t.Context(), "pods"))
	const pods = "/registry/pods/shop/"
	do(client.RoleGrantPermission(t.Context(), "pods", pods, clientv3.GetPrefixRangeEnd(pods), clientv3.PermissionType(clientv3.PermRead)))
	for user, role := range map[string]string{"reader": "pods", "root": "root"} {
		do(client.UserAdd(t.Context(), user, user))
		do(client.UserGrantRole(t.Context(), user, role))
	}
	do(client.AuthEnable(t.Context()))
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
	denied := func(args, key string) question {
		return question{args + " --user reader:reader", 1, "", "error: read " + key + ": etcdserver: permission denied\n"}
	}
	ask(t, "a running member", "--endpoints="+server.Endpoint(), []question{
		{"get pods -n shop -o name --user reader:reader", 0, "pod/web-1\n", ""},
		denied("get pods -A", "/registry/pods/"),
		denied("get secrets -n shop", "/registry/secrets/shop/"),
		denied("history deploy/web -n shop", web),
		denied("changes -A", "/registry/apiextensions.k8s.io/customresourcedefinitions/"),
		denied("check", "/registry/"),
		denied("undelete ns/shop", "/registry/namespaces/shop"),
	})
}

var (
	times  = regexp.MustCompile(`(?m)^(\d\d:\d\d:\d\d|[A-Z][a-z]{2} \d\d \d\d:\d\d) `)
	spaces = regexp.MustCompile(` +`)
)

// plain replaces the times in a table, and its widths, which depend on them.
func plain(out string) string {
	return spaces.ReplaceAllString(times.ReplaceAllString(out, "(time) "), " ")
}

// ask runs the commands with a flag that names the source.
func ask(t *testing.T, source, flag string, questions ...[]question) {
	t.Helper()
	t.Run(source, func(t *testing.T) {
		for _, q := range slices.Concat(questions...) {
			out, errs, code := run(t, append(strings.Fields(q.args), flag)...)
			if code != q.code || plain(out) != plain(q.out) || !strings.Contains(errs, q.errs) || errs != "" && q.errs == "" {
				t.Errorf("keelsonctl %s: exit code %d, want %d\n%s%s\nwant\n%s%s", q.args, code, q.code, out, errs, q.out, q.errs)
			}
		}
	})
}
