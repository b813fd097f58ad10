// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"bufio"
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/clientcmd"

	"keelson.io/keelson/test/harness"
)

const smallHistory = "--history-retention=24h,256KiB"

// overflow rewrites an object until its versions exceed the small history, deletes the object, and compacts.
func (m mistakes) overflow(key string) {
	m.Helper()
	random := rand.NewChaCha8([32]byte{})
	content := make([]byte, 100_000)
	for range 4 {
		_, _ = random.Read(content) // it never fails
		m.write(key, fmt.Sprintf(`{"metadata":{"name":"noisy"},"report":%q}`, base64.StdEncoding.EncodeToString(content)))
	}
	m.remove(key)
	m.compact()
}

// startCrowded has a namespace with a ConfigMap, a Secret and a Service at revision 5. All are deleted. Then the object
// of a key overflows the history, so that its resource begins at revision 16. before is a time at revision 5, and
// backups has a snapshot of that revision.
func startCrowded(t *testing.T, key string, flags ...string) (server *harness.Server, m mistakes, before, backups string) {
	t.Helper()
	server = harness.Start(t, harness.Keelson, harness.Options{Args: append([]string{smallHistory}, flags...)})
	m = mistakes{&store{T: t, client: server.Client(t), objects: map[string]*unstructured.Unstructured{}}, "--endpoints=" + server.Endpoint()}
	m.namespace("")
	contents := []string{m.object("ConfigMap", "settings", "", "a: b"), m.object("Secret", "token", "", "a: MQ=="), old}
	m.put(old, "kubectl", "{apiVersion: v1, kind: Service, metadata: {name: old, namespace: attic}}")
	before = time.Now().Add(time.Millisecond).Format(time.RFC3339Nano)
	backups = filepath.Join(t.TempDir(), "backups")
	m.save(backups)
	m.namespace(marked)
	for _, content := range append(contents, attic) {
		m.remove(content)
	}
	m.overflow(key)
	return server, m, before, backups
}

// askRunningAndStopped wants the same answers from a member and from its directory.
func askRunningAndStopped(t *testing.T, server *harness.Server, questions []question) {
	t.Helper()
	ask(t, "a running member", "--endpoints="+server.Endpoint(), questions)
	server.Stop()
	ask(t, "a stopped member", "--data-dir="+server.DataDir(), questions)
}

func beginsLate(resource string) string {
	return "the history of " + resource + " only begins at revision 16 ("
}

func TestReadBesideCrowdedResource(t *testing.T) {
	t.Parallel()
	server, _, before, _ := startCrowded(t, "/registry/configmaps/other/noisy")
	late := beginsLate("configmaps")
	askRunningAndStopped(t, server, []question{
		{"get svc -n attic -o name --at " + before, 0, "service/old\n", ""},
		{"get cm,svc -n attic -o name --at " + before, 0, "service/old\n", "warning: " + late},
		{"get cm -n attic --at rev:5", 1, "", "error: " + late},
		{"get cm/settings svc/old -n attic --at rev:5", 1, "", "error: " + late},
		{"get cm -n attic --at rev:16", 0, "", "no objects found"},
		{"diff -n attic --from rev:5 --to rev:5", 0, "", "warning: " + late},
		{"who cm,secrets -n attic --since rev:6", 0, "RESOURCE WRITES OBJECTS SIZE CHANGED BY\nsecrets 1 1 0B (deletion)\n", "warning: " + late},
		{"changes cm -n attic", 0, "", "warning: " + late},
		{"changes cm/settings -n attic", 1, "", "warning: " + late},
		{"history cm/settings -n attic", 1, "", "warning: " + late},
	})
}

func TestServeBesideCrowdedResource(t *testing.T) {
	t.Parallel()
	_, m, before, _ := startCrowded(t, "/registry/configmaps/other/noisy")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, harness.Build(t, harness.Keelsonctl), "serve", "--at", before, "--temp-dir", t.TempDir(), m.endpoint)
	cmd.Env = harness.CleanEnviron()
	out, err := cmd.StdoutPipe()
	if err = cmp.Or(err, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	defer func() {
		cancel()
		_ = cmd.Wait() // it was killed
	}()
	line, _ := bufio.NewReader(out).ReadString('\n')
	_, path, isServing := strings.Cut(strings.TrimSpace(line), "KUBECONFIG=")
	config, err := clientcmd.BuildConfigFromFlags("", strings.Trim(path, "'"))
	if !isServing || err != nil {
		t.Fatalf("serve prints %q: %v", line, err)
	}
	client := dynamic.NewForConfigOrDie(config)
	list := func(resource string) (*unstructured.UnstructuredList, error) {
		return client.Resource(schema.GroupVersionResource{Version: "v1", Resource: resource}).List(ctx, metav1.ListOptions{})
	}
	if services, err := list("services"); err != nil || len(services.Items) != 1 {
		t.Errorf("the Services are %v (%v)", services, err)
	}
	if _, err := list("configmaps"); err == nil || !strings.Contains(err.Error(), beginsLate("configmaps")) {
		t.Errorf("the error for ConfigMaps is %v", err)
	}
}

func TestUndoLacksCrowdedResource(t *testing.T) {
	t.Parallel()
	server, m, before, backups := startCrowded(t, "/registry/configmaps/other/noisy")
	const others = "namespace/attic\nsecret/token\nservice/old\n"
	const all = "namespace/attic\nconfigmap/settings\nsecret/token\nservice/old\n"
	const undelete = "undelete --reveal -o name "
	late := beginsLate("configmaps")
	ask(t, "backups", m.endpoint, []question{
		{undelete + "ns/attic --fallback " + backups, 0, all, "from the backup"},
		{undelete + "-A --since rev:5 --fallback " + backups, 0, all, "from the backup"},
		{undelete + "cm/settings -n attic --fallback " + backups, 0, "namespace/attic\nconfigmap/settings\n", "from the backup"},
		{undelete + "--since rev:4 --fallback " + backups, 1, "", "To go back further, look for other backups"},
		{undelete + "cm -n attic --fallback " + backups, 1, "", "pass --since with an earlier point in time"},
	})
	for flags, want := range map[string]bool{"--exclude=cm": false, "--fallback=" + backups: true} {
		out, errs, code := run(t, "revert", "-n", "attic", "--to", "rev:5", "-o", "json", flags, m.endpoint)
		if code != 0 || !strings.Contains(out, "services/old") || strings.Contains(out, "configmaps/settings") != want {
			t.Errorf("revert %s: exit code %d\n%s%s", flags, code, out, errs)
		}
	}
	askRunningAndStopped(t, server, []question{
		{undelete + "ns/attic", 1, "", "nothing is written, because the command needs versions that are lost: " + late},
		{undelete + "ns/attic --partial", 1, "", "To undo everything else, pass --exclude configmaps."},
		{undelete + "ns/attic --exclude configmaps", 0, others, "warning: " + late},
		{undelete + "ns/attic --exclude cm/settings", 1, "", late},
		{undelete + "--since " + before, 1, "", "To undo only what happened later, pass --since rev:16."},
		{undelete + "-A --since " + before + " --exclude cm", 0, others, late},
		{undelete + "svc/old -n attic", 1, "", late}, // it may have had dependents
		{undelete + "cm/settings -n attic", 1, "", late},
		{undelete + "cm -n attic", 1, "", "pass --since rev:16."},
		{"revert -A --to " + before, 1, "", "To undo only what happened later, pass --to rev:16."},
		{"revert -A --to rev:16", 0, "", "nothing to revert"},
		{"revert -A --by kubectl --since rev:5", 1, "", "pass --since rev:16."},
		{"revert cm -n attic --to rev:5", 1, "", late},
	})
}

// TestWhichResourcesAnUndoNeeds has resources with rules of their own.
func TestWhichResourcesAnUndoNeeds(t *testing.T) {
	t.Parallel()
	const undelete = "undelete --reveal -o name --since rev:5"
	const all = "namespace/attic\nconfigmap/settings\nsecret/token\nservice/old\n"
	for key, questions := range map[string][]question{
		"/registry/minions/noisy": {
			{undelete + " -A", 0, all, "warning: " + beginsLate("nodes")},
			{undelete + " --include nodes", 1, "", "pass --exclude nodes"},
		},
		"/registry/pods/other/noisy": {{undelete, 1, "", "pass --exclude pods. Controllers will recreate"}},
		// No CRD tells of this resource.
		"/registry/example.com/reports/attic/noisy": {
			{undelete + " -A", 0, all, "warning: " + beginsLate("reports.example.com")},
			{"who -A --since rev:10", 0, "", "warning: " + beginsLate("reports.example.com")},
		},
		"/registry/secrets/other/noisy": {
			{"get secrets,svc -n attic -o name --at rev:5", 0, "service/old\n", "warning: " + beginsLate("secrets")},
			{"who secrets -n attic --since rev:6", 0, "RESOURCE WRITES OBJECTS SIZE CHANGED BY\nsecrets 1 1 0B (deletion)\n", ""},
			{undelete + " cm -n attic", 0, "namespace/attic\nconfigmap/settings\n", "secrets/token -n attic was deleted, too, and may be a dependent"},
			{undelete + " -n attic", 1, "namespace/attic\nconfigmap/settings\nservice/old\n", "pass --exclude secrets"},
		},
		"/registry/namespaces/noisy": {{undelete + " --exclude ns", 1, "", "because the history only begins at revision 16"}},
	} {
		t.Run(key, func(t *testing.T) {
			t.Parallel()
			server, _, _, _ := startCrowded(t, key)
			askRunningAndStopped(t, server, questions)
		})
	}
}

// TestCrowdedResourceWithShorterAge wants the gap to stop an undo, although a gap by age would only be a warning.
func TestCrowdedResourceWithShorterAge(t *testing.T) {
	t.Parallel()
	_, m, _, _ := startCrowded(t, "/registry/configmaps/other/noisy", smallHistory+",configmaps=1h")
	ask(t, "a running member", m.endpoint, []question{{"undelete ns/attic", 1, "", "pass --exclude configmaps"}})
}

// TestCrowdedOwnerFromSnapshot restores an owner whose deletion is lost, while that of its dependent is known.
func TestCrowdedOwnerFromSnapshot(t *testing.T) {
	t.Parallel()
	m := startMistakes(t, smallHistory)
	backups := filepath.Join(t.TempDir(), "backups")
	m.namespace("")
	owner := m.object("ConfigMap", "owner", "", "")
	owned := fmt.Sprintf(", ownerReferences: [{apiVersion: v1, kind: ConfigMap, name: owner, uid: %s}]", m.objects[owner].GetUID())
	m.object("Secret", "dependent", owned, "a: MQ==")
	m.save(backups)
	dependent := m.object("Secret", "dependent", owned, "a: Mg==")
	m.remove(owner)
	m.remove(dependent)
	m.overflow("/registry/configmaps/other/noisy")
	out, errs, code := run(t, "undelete", "cm/owner", "-n", "attic", "--reveal", "--fallback", backups, m.endpoint)
	if code != 0 || !strings.Contains(out, "name: owner") || !strings.Contains(out, "a: Mg==") {
		t.Errorf("exit code %d\n%s%s", code, out, errs)
	}
}

// TestPruneSparesCrowdedDependent excludes an older object that a new owner has adopted, and would take with it.
func TestPruneSparesCrowdedDependent(t *testing.T) {
	t.Parallel()
	m := startMistakes(t, smallHistory)
	m.namespace("")
	m.object("ConfigMap", "older", "", "") // 3
	adopt := func(owner, name string) {
		uid := m.objects[m.object("Secret", owner, "", "")].GetUID()
		m.object("ConfigMap", name, "", "")
		m.object("ConfigMap", name, fmt.Sprintf(", ownerReferences: [{apiVersion: v1, kind: Secret, name: %s, uid: %s}]", owner, uid), "")
	}
	adopt("adopter", "older")
	adopt("parent", "younger")
	m.overflow("/registry/configmaps/other/noisy")
	_, errs, code := run(t, "revert", "-n", "attic", "--to", "rev:3", "--prune", "--exclude", "cm", m.endpoint)
	if code != 1 || !strings.Contains(errs, "it has adopted the older configmaps/older") || strings.Contains(errs, "configmaps/younger") {
		t.Errorf("exit code %d\n%s", code, errs)
	}
}
