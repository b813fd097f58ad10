// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"keelson.io/keelson/test/harness"
)

// The tests of this file look at what a member sends. With the plugin, all of it passes through pods/exec.

// appliedSecret writes a Secret as "kubectl apply" does, with a copy of its value in an annotation.
func (m mistakes) appliedSecret(name, metadata, value string) string {
	copied := fmt.Sprintf(`, annotations: {kubectl.kubernetes.io/last-applied-configuration: '{"stringData":{"a":"tangerine%s"}}'}`, value)
	return m.object("Secret", name, copied+metadata, "a: dGFuZ2VyaW5l"+value)
}

func hasSecret(sent string) bool {
	return strings.Contains(sent, "tangerine") || strings.Contains(sent, "dGFuZ2VyaW5l")
}

func TestSecretsStayInTheMember(t *testing.T) {
	t.Parallel()
	server := harness.Start(t, harness.Keelson, harness.Options{})
	m := mistakesOn(t, server)
	m.namespace("")
	settings := m.object("ConfigMap", "settings", "", "a: b")
	m.appliedSecret("changed", "", "AAAA") // 4
	m.appliedSecret("changed", ", labels: {a: b}", "AAAA")
	m.appliedSecret("changed", ", labels: {a: b}", "BBBB") // 6
	gone := m.appliedSecret("gone", "", "CCCC")
	m.write("/registry/secrets/vault/json", `{"apiVersion":"v1","kind":"Secret","metadata":{"name":"json"},"data":{"a":"dGFuZ2VyaW5l"}}`)
	m.write("/registry/secrets/vault/torn", `{"apiVersion":"v1","kind":"Secret","data":{"a":"dGFuZ2VyaW5l`)
	m.compact()
	m.remove(settings)
	m.remove(gone)
	m.appliedSecret("held", marked+", finalizers: [example.com/vault]", "DDDD")
	recorder := harness.StartRecorder(t, server)
	for line, want := range map[string]string{
		"who -A":                        "secrets",
		"changes -A":                    "secrets/gone",
		"changes -A --hide-controllers": "secrets/gone",
		"check":                         "unreadable",
		"get secrets -A":                "changed",
		"get secrets -A -o yaml":        "a: '***'",
		"history secret/changed -n attic -o json":                `"data.a"`,
		"diff secret/changed -n attic --from rev:5 --to rev:6":   "*** (after)",
		"undelete cm/settings -n attic":                          "name: settings",
		"undelete --since rev:10 -n attic":                       "name: settings",
		"undelete secret/gone -n shpo":                           "attic",
		"revert cm -n attic --to rev:10":                         "settings",
		"revert -n attic --to rev:4 --exclude secrets --partial": "settings",
	} {
		out, errs, _ := run(t, append(strings.Fields(line), "--endpoints="+recorder.Endpoint())...)
		if isSent := hasSecret(recorder.Take()); isSent || !strings.Contains(out+errs, want) {
			t.Errorf("keelsonctl %s: got a Secret: %t, and should print %q\n%s%s", line, isSent, want, out, errs)
		}
	}
	if out, errs, _ := run(t, "diff", "secret/changed", "-n=attic", "--from=rev:4", "--to=rev:5", m.endpoint); strings.Contains(out, "(after)") {
		t.Errorf("a value that has not changed looks different:\n%s%s", out, errs)
	}
	run(t, "get", "secrets", "-A", "-o=yaml", "--reveal", "--endpoints="+recorder.Endpoint())
	if !hasSecret(recorder.Take()) {
		t.Error("the recorder does not see the Secrets of --reveal")
	}
}

func TestWatchedSecretsStayInTheMember(t *testing.T) {
	t.Parallel()
	server := harness.Start(t, harness.Keelson, harness.Options{})
	m := mistakesOn(t, server)
	m.namespace("")
	key := m.appliedSecret("db", "", "AAAA")
	recorder := harness.StartRecorder(t, server)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	cmd := exec.CommandContext(ctx, harness.Build(t, harness.Keelsonctl), "changes", "-A", "-w", "--endpoints", recorder.Endpoint())
	cmd.Env = harness.CleanEnviron()
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		cancel()
		_ = cmd.Wait() // it was killed
	}()
	lines := bufio.NewScanner(out)
	lines.Scan() // the header says that the command knows its first revision
	m.appliedSecret("db", "", "BBBB")
	m.remove(key)
	for _, want := range []string{"update", "delete"} {
		if !lines.Scan() || !strings.Contains(lines.Text(), want) {
			t.Fatalf("%q (%v), want %s", lines.Text(), lines.Err(), want)
		}
	}
	if hasSecret(recorder.Take()) {
		t.Error("the events have the values of the Secret")
	}
}

// TestTopGetsNoSecrets also covers that top counts the size of a Secret, and not that of its mask.
func TestTopGetsNoSecrets(t *testing.T) {
	t.Parallel()
	server := harness.Start(t, harness.Keelson, harness.Options{})
	client := server.Client(t)
	const key = "/registry/secrets/attic/db"
	value := `{"apiVersion":"v1","kind":"Secret","data":{"a":"` + strings.Repeat("dGFuZ2VyaW5l", 100) + `"}}`
	ctx, stop := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop()
	writer.Go(func() {
		for ctx.Err() == nil {
			_, _ = client.Put(ctx, key, value) // the test fails without writes
		}
	})
	recorder := harness.StartRecorder(t, server)
	var result struct {
		Total struct{ WritesPerSecond, BytesPerSecond float64 }
	}
	for deadline := time.Now().Add(2 * time.Minute); result.Total.WritesPerSecond < 10; {
		out, errs, _ := run(t, "top", "--once", "--interval=300ms", "-o=json", "--endpoints="+recorder.Endpoint())
		if err := json.Unmarshal([]byte(out), &result); err != nil || time.Now().After(deadline) {
			t.Fatalf("%v\n%s%s", err, out, errs)
		}
	}
	size := result.Total.BytesPerSecond / result.Total.WritesPerSecond
	if isSent := hasSecret(recorder.Take()); isSent || math.Abs(size-float64(len(key+value))) > 100 {
		t.Errorf("top got the Secret: %t. It counts %.0f bytes for each write, want %d", isSent, size, len(key+value))
	}
}

// defineMany writes CRDs without objects. Their schemas have the word schemaText.
func (m mistakes) defineMany(first, count int) (keys []string) {
	for i := first; i < first+count; i++ {
		name := fmt.Sprintf("things.g%d.example.com", i)
		keys = append(keys, definitions+name)
		m.put(definitions+name, "kubectl", fmt.Sprintf(`{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition,
  metadata: {name: %s, annotations: {copy: schemaText}}, spec: {group: g%d.example.com, scope: Namespaced, names: {plural: things, kind: Thing%[2]d},
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {description: schemaText}}}]}}`, name, i))
	}
	return keys
}

var startedReads = regexp.MustCompile(`grpc_server_started_total{grpc_method="Versions".* (\d+)`)

// countReads returns how often a member was asked for versions.
func countReads(t *testing.T, server *harness.Server) int {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL()+"/metrics", nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := (&http.Client{Timeout: time.Minute}).Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	count := 0
	if found := startedReads.FindSubmatch(text); found != nil {
		count, _ = strconv.Atoi(string(found[1])) // it has only digits
	}
	return count
}

// TestCostDependsOnTheMistake covers that unused CRDs add no reads, and that no command reads their schemas or the
// content of objects that were deleted for other reasons.
func TestCostDependsOnTheMistake(t *testing.T) {
	t.Parallel()
	server := harness.Start(t, harness.Keelson, harness.Options{})
	m := mistakesOn(t, server)
	recorder := harness.StartRecorder(t, server)
	uninstalled := m.defineMany(0, 2)[1]
	m.remove(uninstalled)
	m.namespace("")
	settings := m.object("ConfigMap", "settings", "", "a: b") // 6
	const thing = "/registry/g0.example.com/things/shop/a"
	m.put(thing, "kubectl", "{apiVersion: g0.example.com/v1, kind: Thing0, metadata: {name: a, namespace: shop}}")
	m.put(web, "kubectl", deployment("otherText", 1, 1))
	m.put(pod, "kube-controller-manager", "{apiVersion: v1, kind: Pod, spec: {nodeName: otherText}, "+
		"metadata: {name: web-1, namespace: shop, ownerReferences: [{uid: u, controller: true}]}}")
	m.put(web, "kubectl", deployment("otherText", 2, 1))
	m.remove(settings)
	m.namespace(marked)
	m.remove(m.object("ConfigMap", "state", "", "a: b"))
	m.remove(attic)
	m.remove(thing)
	m.remove(pod)
	reads := func(line string) int {
		t.Helper()
		before := countReads(t, server)
		out, errs, code := run(t, append(strings.Fields(line), "--endpoints="+recorder.Endpoint())...)
		sent := recorder.Take()
		if code != 0 || strings.Contains(sent, "schemaText") || strings.Contains(sent, "otherText") {
			t.Errorf("keelsonctl %s: exit code %d after %d bytes, which should have no schema and no other object\n%s%s", line, code, len(sent), out, errs)
		}
		return countReads(t, server) - before
	}
	lines := []string{
		"undelete ns/attic", "undelete cm/settings -n attic", "undelete --since rev:6 -n attic", "revert -n attic --to rev:6",
		"who -n attic", "changes -n attic", "get things.g0 -A", "check",
	}
	few := map[string]int{}
	for _, line := range lines {
		few[line] = reads(line)
	}
	m.defineMany(2, 40)
	m.compact()
	for _, line := range lines {
		if many := reads(line); many != few[line] || many == 0 || many > 40 {
			t.Errorf("keelsonctl %s makes %v reads with one CRD, and %v with 41", line, few[line], many)
		}
	}
}

// TestBusyNeighbours covers that the writes of other objects around the time of a deletion are not sent.
func TestBusyNeighbours(t *testing.T) {
	t.Parallel()
	server := harness.Start(t, harness.Keelson, harness.Options{})
	m := mistakesOn(t, server)
	m.namespace("")
	m.defineMany(0, 1)
	const key = "/registry/deployments/attic/web"
	m.put(key, "kubectl", strings.ReplaceAll(deployment("nginx", 1, 1), "shop", "attic"))
	m.remove(key)
	for i := range 4 {
		m.object("ConfigMap", "busy", "", fmt.Sprintf("a: '%d'", i))
		m.put("/registry/g0.example.com/things/shop/busy", "operator", "{apiVersion: g0.example.com/v1, kind: Thing0, metadata: {name: busy}}")
		if i == 2 {
			m.compact()
		}
	}
	recorder := harness.StartRecorder(t, server)
	for _, line := range []string{"undelete deploy/web -n attic", "undelete -A --since rev:4"} {
		out, errs, code := run(t, append(strings.Fields(line), "--prefix=/registry", "--endpoints="+recorder.Endpoint())...)
		// The check of the prefix lists the first keys of the store.
		if sent := recorder.Take(); code != 0 || strings.Count(sent, "/busy") > 2 {
			t.Errorf("keelsonctl %s: exit code %d after %d busy keys\n%s%s", line, code, strings.Count(sent, "/busy"), out, errs)
		}
	}
}
