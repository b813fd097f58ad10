// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/test/harness"
)

// offered returns the first command for the revisions from one to another, without the flags of the connection.
func offered(t *testing.T, url string, from, to int64) (line, short string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, fmt.Sprintf("%sapi/view?axis=revision&from=%d&to=%d", url, from, to+1), nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	var view struct{ Commands []struct{ Line string } }
	if err := json.NewDecoder(response.Body).Decode(&view); err != nil || len(view.Commands) == 0 {
		t.Fatalf("there is no command for the revisions %d to %d: %v", from, to, err)
	}
	line = view.Commands[0].Line
	short, _, _ = strings.Cut(line, " --endpoints")
	return line, strings.TrimPrefix(short, "keelsonctl ")
}

// shell runs a line as a user would paste it.
func shell(t *testing.T, line string) string {
	t.Helper()
	script := `program=$0; keelsonctl() { "$program" "$@"; }; ` + line
	cmd := exec.CommandContext(t.Context(), "bash", "-c", script, harness.Build(t, harness.Keelsonctl))
	cmd.Env = harness.CleanEnviron()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Errorf("%s: %v\n%s", line, err, out)
	}
	return string(out)
}

// lots returns more objects of each resource than a command names.
func lots(namespace string, resources ...string) (all []object) {
	for _, resource := range resources {
		for i := range 13 {
			all = append(all, object{resource, namespace, fmt.Sprint("o-", i), "helm", nil})
		}
	}
	return all
}

func TestOfferedCommandsRun(t *testing.T) {
	t.Parallel()
	one := func(resource, namespace, name string) object { return object{resource, namespace, name, "helm", nil} }
	six := []string{"configmaps", "deployments", "jobs", "pods", "replicasets", "services"}
	for want, objects := range map[string][]object{
		`revert 'configmaps/a b' deployments.apps/web -n shop --to`: {one("configmaps", "shop", "a b"), one("deployments", "shop", "web")},
		"revert configmaps,deployments.apps -n shop --to":           lots("shop", "configmaps", "deployments"),
		"revert configmaps a b -n shop --to":                        {one("configmaps", "shop", "a"), one("configmaps", "shop", "b")},
		"revert -n shop --to":                                       lots("shop", six...),
		"revert configmaps -A --to":                                 {one("configmaps", "shop", "a"), one("configmaps", "attic", "b")},
		"undelete configmaps/a namespaces/attic -n shop --since": {
			one("configmaps", "shop", "a"), one("configmaps", "attic", "b"), one("namespaces", "", "attic"),
		},
		"undelete -n shop --since":                             lots("shop", six...),
		"undelete -A --since":                                  append(lots("shop", six...), one("configmaps", "attic", "b")),
		"undelete configmaps,deployments.apps -n shop --since": lots("shop", "configmaps", "deployments"),
	} {
		t.Run(want, func(t *testing.T) {
			s := newStore(t)
			node := object{"nodes", "", "worker", "kubelet", labelled("good")}
			before := []clientv3.Op{node.put()}
			node.content = labelled("bad")
			incident := []clientv3.Op{node.put()}
			for _, o := range objects {
				o.content = labelled("good")
				before = append(before, o.put())
				o.content = labelled("bad")
				if strings.HasPrefix(want, "revert") {
					incident = append(incident, o.put())
				} else {
					incident = append(incident, o.remove())
				}
			}
			s.write(before...)
			revision := s.write(incident...)
			url, _ := serve(t, "--endpoints", s.Endpoint())
			line, short := offered(t, url, revision, revision)
			if short != fmt.Sprint(want, " rev:", revision-1, " --until rev:", revision) {
				t.Errorf("got %s", line)
			}
			if out := shell(t, line); strings.Count(out, "state: good") != len(objects) || strings.Contains(out, "worker") {
				t.Errorf("%s is to undo %d objects, and no node:\n%s", line, len(objects), out)
			}
		})
	}
}

func TestOfferedCommandGetsASecretFromBackups(t *testing.T) {
	t.Parallel()
	s := newStore(t, harness.KeepNoSecrets)
	backups := t.TempDir()
	secret := object{"secrets", "shop", "password", "kubectl", data(encoded("hunter2"))}
	s.write(secret.put())
	shell(t, "keelsonctl snapshot save "+backups+" --endpoints "+s.Endpoint())
	revision := s.write(secret.remove())
	last := s.write(object{"events", "shop", "noise", "kubelet", nil}.put())
	if _, err := s.client.Compact(t.Context(), last, clientv3.WithCompactPhysical()); err != nil {
		t.Fatal(err)
	}
	url, _ := serve(t, "--endpoints", s.Endpoint(), "--reveal")
	asking, _ := offered(t, url, revision, revision)

	settings := filepath.Join(t.TempDir(), "keelson.yaml")
	harness.WriteFile(t, settings, fmt.Appendf(nil, "snapshot-dir: %s\nsnapshot-schedule: '@every 6h'\n", backups))
	url, _ = serve(t, "--endpoints", s.Endpoint(), "--reveal", "--settings", settings)
	knowing, _ := offered(t, url, revision, revision)

	for _, line := range []string{strings.Replace(asking, "BACKUP_LOCATION", backups, 1), knowing} {
		if out := shell(t, line); !strings.Contains(line, "--fallback="+backups) || !strings.Contains(out, encoded("hunter2")) {
			t.Errorf("%s does not give the Secret:\n%s", line, out)
		}
	}
}
