// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/test/e2e/controlplane"
)

// atticTypes are the types of the objects in testdata/attic.yaml.
const atticTypes = "configmaps,secrets,serviceaccounts,pvc,roles,rolebindings,services,deployments,hpa,pdb,netpol,ingresses,cronjobs,limits,anchors"

// TestObjects compares what keelsonctl reads in the store with what kubectl gets from kube-apiserver. Then it deletes
// the namespace, and creates it again out of a snapshot.
func TestObjects(t *testing.T) {
	if env.store != controlplane.StoreKeelson {
		t.Skip("keelsonctl saves snapshots with keelson's flags for TLS only")
	}
	const namespace = "attic"
	kubectl(t, "apply", "-f", "testdata/crd.yaml")
	awaitCRD(t, env.cluster, "anchors.harbor.example.com")
	kubectl(t, "create", "namespace", namespace)
	kubectl(t, "apply", "-n", namespace, "-f", "testdata/attic.yaml")
	kubectl(t, "rollout", "status", "deployment/web", "-n", namespace, "--timeout=120s")
	bound := []string{"wait", "pvc/boxes", "-n", namespace, "--for=jsonpath={.status.phase}=Bound", "--timeout=120s"}
	kubectl(t, bound...)

	ctl, place := build(t, env.builder.Keelsonctl), filepath.Join(t.TempDir(), "snapshots")
	member := append([]string{"--endpoints", env.cluster.Store().Members()[0].ClientURL()}, env.cluster.Store().ToolFlags()...)
	get := []string{"get", atticTypes + ",pods,nodes,crds", "-n", namespace, "-o", "json", "--show-managed-fields"}
	eventually(t, "equal objects", func() error { // controllers may write between the two
		want := objectsOf(t, kubectl(t, get...))
		got := objectsOf(t, keelsonctl(t, ctl, append(append(get, "--reveal"), member...)...))
		var errs []error
		for name, object := range want {
			if !reflect.DeepEqual(got[name], object) {
				errs = append(errs, fmt.Errorf("keelsonctl has %s as\n%v\nand kubectl as\n%v", name, got[name], object))
			}
		}
		if len(got) != len(want) {
			errs = append(errs, fmt.Errorf("keelsonctl has %d objects, and kubectl %d", len(got), len(want)))
		}
		return errors.Join(errs...)
	})

	const definition = "crd/anchors.harbor.example.com"
	kubectl(t, "annotate", definition, "note=old")
	keelsonctl(t, ctl, append([]string{"snapshot", "save", place}, member...)...)
	kubectl(t, "annotate", definition, "note=new", "--overwrite")
	before := kubectl(t, "get", atticTypes, "-n", namespace, "-o", "name")
	kubectl(t, "delete", "namespace", namespace, "--timeout=120s")
	undelete := []string{"undelete", "ns/" + namespace, "-o", "name"}
	// A snapshot does not show that the roles went with their namespace.
	want := keelsonctl(t, ctl, append(undelete, "--snapshot", place+"/latest", "--include", "roles,rolebindings")...)
	// The member knows that the definition still exists.
	want = strings.TrimPrefix(want, "customresourcedefinition.apiextensions.k8s.io/anchors.harbor.example.com\n")
	if got := keelsonctl(t, ctl, append(undelete, member...)...); got != want {
		t.Errorf("the member would create\n%s\nand the snapshot has\n%s", got, want)
	}
	// Printed manifests do not give a claim its old volume.
	kubectl(t, "wait", "pv/attic", "--for=jsonpath={.status.phase}=Released", "--timeout=120s")
	kubectl(t, "patch", "pv", "attic", "--type=json", "-p", `[{"op":"remove","path":"/spec/claimRef/uid"}]`)
	manifests := keelsonctl(t, ctl, "undelete", "ns/"+namespace, "--reveal", "--snapshot", place+"/latest", "--include", "roles,rolebindings,secrets")
	// A snapshot does not tell that the definition still exists.
	_, err := tryKubectl(t, manifests, "create", "-f", "-")
	if err == nil {
		t.Fatal("kubectl has created everything, although the definition exists")
	}
	for _, line := range strings.Split(strings.TrimSpace(err.Error()), "\n")[1:] {
		if !strings.Contains(line, "(AlreadyExists)") {
			t.Errorf("kubectl create: %s", line)
		}
	}
	if got := kubectl(t, "get", definition, "-o", "jsonpath={.metadata.annotations.note}"); got != "new" {
		t.Errorf("the definition's note is %q, as it was in the snapshot", got)
	}
	kubectl(t, "rollout", "status", "deployment/web", "-n", namespace, "--timeout=120s")
	eventually(t, "all objects", func() error { // controllers create the rest
		if after := kubectl(t, "get", atticTypes, "-n", namespace, "-o", "name"); after != before {
			return fmt.Errorf("there are\n%s\nwant\n%s", after, before)
		}
		return nil
	})
	kubectl(t, bound...)

	// The member itself knows what was deleted. kubectl can't create what exists.
	since := fmt.Sprint("rev:", revisionOf(t, env.cluster))
	kubectl(t, "delete", "deployment", "web", "-n", namespace)
	manifests = keelsonctl(t, ctl, append([]string{"undelete", "deploy,cm", "-n", namespace, "--since", since}, member...)...)
	if _, err := tryKubectl(t, manifests, "create", "-f", "-"); err != nil {
		t.Fatalf("%v\n%s", err, manifests)
	}
	kubectl(t, "rollout", "status", "deployment/web", "-n", namespace, "--timeout=120s")
	if got := kubectl(t, "get", "secret", "password", "-n", namespace, "-o", "jsonpath={.data.value}"); got != "aHVudGVyMg==" {
		t.Errorf("the password is %q", got)
	}
}

// TestHistory covers that the store tells who has changed what, after a compaction has removed the old versions.
func TestHistory(t *testing.T) {
	if env.store != controlplane.StoreKeelson {
		t.Skip("etcd has no history beyond compactions")
	}
	const namespace = "logbook"
	kubectl(t, "create", "namespace", namespace)
	kubectl(t, "create", "deployment", "web", "-n", namespace, "--image=registry.example.com/web:1")
	kubectl(t, "rollout", "status", "deployment/web", "-n", namespace, "--timeout=120s")
	kubectl(t, "set", "image", "deployment/web", "-n", namespace, "web=registry.example.com/web:2")
	kubectl(t, "patch", "deployment", "web", "-n", namespace, "--field-manager=autoscaler", "--subresource=scale", "--type=merge", "-p", `{"spec":{"replicas":2}}`)
	kubectl(t, "annotate", "deployment", "web", "-n", namespace, "note=last")
	kubectl(t, "rollout", "status", "deployment/web", "-n", namespace, "--timeout=120s")
	store := storeClient(t)
	newest, err := store.Get(t.Context(), "/")
	check(t, err)
	eventually(t, "the compaction of all writes", func() error {
		_, err := store.Get(t.Context(), "/", clientv3.WithRev(newest.Header.Revision))
		if errors.Is(err, rpctypes.ErrCompacted) {
			return nil
		}
		return fmt.Errorf("a read at revision %d: %v", newest.Header.Revision, err)
	})

	ctl := build(t, env.builder.Keelsonctl)
	member := append([]string{"-n", namespace, "--endpoints", env.cluster.Store().Members()[0].ClientURL()}, env.cluster.Store().ToolFlags()...)
	var writes []struct {
		Revision  int64
		Operation string
		Manager   string
		Fields    []string
	}
	text := keelsonctl(t, ctl, append([]string{"history", "deploy/web", "-o", "json"}, member...)...)
	if err := json.Unmarshal([]byte(text), &writes); err != nil {
		t.Fatal(err)
	}
	by := map[int64]string{}
	for _, w := range writes {
		by[w.Revision] = w.Manager
	}
	listed := writes[:0:0]
	if err := json.Unmarshal([]byte(keelsonctl(t, ctl, append([]string{"changes", "deploy/web", "-o", "json"}, member...)...)), &listed); err != nil {
		t.Fatal(err)
	}
	if len(listed) != len(writes) {
		t.Errorf("changes has %d writes, and history %d", len(listed), len(writes))
	}
	for _, w := range listed {
		if !strings.Contains(w.Manager, by[w.Revision]) && w.Manager != "(unknown)" {
			t.Errorf("changes has revision %d by %s, and history by %s", w.Revision, w.Manager, by[w.Revision])
		}
	}
	first, image := int64(0), int64(0) // revisions
	found := map[string]bool{}
	for _, w := range writes {
		if w.Operation == "create" {
			first = w.Revision
		}
		found[w.Operation+" by "+w.Manager] = true
		for _, field := range w.Fields {
			if found[field+" by "+w.Manager] = true; strings.HasSuffix(field, ".image") {
				image = w.Revision
			}
		}
	}
	for _, want := range []string{
		"create by kubectl-create", "spec.template.spec.containers[web].image by kubectl-set", "spec.replicas by autoscaler",
		"metadata.annotations.note by kubectl-annotate", "status.observedGeneration by kube-controller-manager",
	} {
		if !found[want] {
			t.Errorf("the history lacks %s:\n%s", want, text)
		}
	}
	for revision, want := range map[int64]string{first: "web:1", image - 1: "web:1", image: "web:2"} {
		args := []string{"get", "deploy/web", "-o", "jsonpath={.spec.template.spec.containers[0].image}", "--at", fmt.Sprint("rev:", revision)}
		if got := keelsonctl(t, ctl, append(args, member...)...); got != "registry.example.com/"+want {
			t.Errorf("the image at revision %d was %s, want %s", revision, got, want)
		}
	}
}

// objectsOf returns the objects of a list by kind and name.
func objectsOf(t *testing.T, text string) map[string]any {
	t.Helper()
	var list struct{ Items []map[string]any }
	if err := json.NewDecoder(strings.NewReader(text)).Decode(&list); err != nil {
		t.Fatal(err)
	}
	objects := map[string]any{}
	for _, o := range list.Items {
		objects[fmt.Sprint(o["kind"], "/", o["metadata"].(map[string]any)["name"])] = o
	}
	return objects
}
