// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"fmt"
	"reflect"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// revertThousand undoes what a controller has done to 1000 objects.
func revertThousand(o operator) {
	const objects = 1000
	const clients = 10
	o.kubectl("create ns fleet")
	configMaps := o.cluster.Client().CoreV1().ConfigMaps("fleet")
	each := func(n int, write func(name string, i int) error) time.Duration {
		start := time.Now()
		var group sync.WaitGroup
		for client := range clients {
			group.Go(func() {
				for i := client; i < n; i += clients {
					if err := write(fmt.Sprint("c", i), i); err != nil {
						o.Error(err)
					}
				}
			})
		}
		group.Wait()
		return time.Since(start)
	}
	patch := func(name, manager, data string) error {
		_, err := configMaps.Patch(o.Context(), name, types.MergePatchType, []byte(`{"data":`+data+`}`), metav1.PatchOptions{FieldManager: manager})
		return err
	}
	each(objects, func(name string, _ int) error {
		object := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"fleet": ""}}}
		object.Data = map[string]string{"host": name, "port": "443", "note": "old"}
		_, err := configMaps.Create(o.Context(), object, metav1.CreateOptions{FieldManager: "author"})
		return err
	})
	since := o.now()
	plain := each(objects, func(name string, i int) error {
		if i%10 == 0 {
			return patch(name, "bad", `{"port":null}`)
		}
		return patch(name, "bad", `{"host":"wrong","debug":"on"}`)
	})
	each(10, func(name string, _ int) error { return patch(name, "person", `{"note":"new"}`) })
	o.compact()

	o.keelsonctl("revert -n fleet --by bad --since "+since, 0, "no manager is known for the removal of data.port", "configmaps 900 0 0 100 0", "may still be running")
	start := time.Now()
	o.keelsonctl("revert -n fleet --by bad --include-unknown --apply --since "+since, 0, "total 1000 0 0 0 0")
	o.Logf("revert took %v, and the plain patches %v", time.Since(start), plain)
	list, err := configMaps.List(o.Context(), metav1.ListOptions{LabelSelector: "fleet"})
	check(o.T, err)
	for _, c := range list.Items {
		want := map[string]string{"host": c.Name, "port": "443", "note": "old"}
		if len(c.Name) == 2 {
			want["note"] = "new"
		}
		if !reflect.DeepEqual(c.Data, want) {
			o.Fatalf("%s has %v, want %v", c.Name, c.Data, want)
		}
	}
	o.keelsonctl("revert -n fleet --by bad --include-unknown --apply --since "+since, 0, "nothing to revert")
}

func revertTo(o operator) {
	o.kubectl("create ns pier")
	o.kubectl("create deployment web -n pier --image=web:1")
	o.kubectl("create cm old -n pier --from-literal=a=b")
	o.kubectl("create secret generic key -n pier --from-literal=a=first")
	o.create("pier", "{apiVersion: v1, kind: ConfigMap, metadata: {name: sealed}, data: {a: b}}")
	o.kubectl("rollout status deploy/web -n pier --timeout=120s")
	then := o.now()
	location := o.save()
	o.kubectl("set image deploy/web -n pier web=web:2")
	o.kubectl("set env deploy/web -n pier DEBUG=1")
	o.kubectl("delete cm old -n pier")
	o.kubectl("create cm new -n pier")
	o.kubectl(`patch secret key -n pier -p {"stringData":{"a":"second"}}`)
	o.kubectl(`patch cm sealed -n pier -p {"data":{"a":"c"},"immutable":true}`)
	o.compact()

	o.keelsonctl("revert -n pier --to "+then, 1, "+ - image: web:1", "secrets/key failed", "To delete it, pass --prune", "--apply would write nothing")
	o.keelsonctl("revert secrets -n pier --fallback "+location+" --to "+then, 0, "*** (after)")
	o.keelsonctl("revert deploy/web -n pier --dry-run --to "+then, 0, "deployments.apps/web reverted")
	o.has("deploy/web -n pier", "{..containers[0].image}", "web:2")
	o.keelsonctl("revert -n pier --apply --fallback "+location+" --to "+then, 1, "configmaps/sealed failed kube-apiserver rejects it", "immutable",
		"nothing is written")
	o.has("deploy/web -n pier", "{..containers[0].image}", "web:2")
	o.has("cm -n pier", "{.items[*].metadata.name}", "kube-root-ca.crt new sealed")
	o.keelsonctl("revert -n pier --apply --partial --fallback "+location+" --to "+then, 1, "configmaps/sealed failed kube-apiserver rejects it")
	o.has("deploy/web -n pier", "{..containers[0].image}{..containers[0].env}", "web:1")
	o.has("secret/key -n pier", "{.data.a}", "Zmlyc3Q=")
	o.has("cm -n pier", "{.items[*].metadata.name}", "kube-root-ca.crt new old sealed")
	o.written(o.keelsonctl("revert cm/new deploy/web -n pier --apply --prune --to "+then, 0, "configmaps/new pruned"), "", 1)
	o.has("cm -n pier", "{.items[*].metadata.name}", "kube-root-ca.crt old sealed")
}

func revertBy(o operator) {
	o.kubectl("create ns slip")
	o.kubectl("create deployment web -n slip --image=web:1")
	o.kubectl("set env deploy/web -n slip A=1 B=1 C=1")
	since := o.now()
	o.kubectl("set env deploy/web -n slip --field-manager=bad A=2 B- C=2 D=2")
	o.kubectl("set env deploy/web -n slip --field-manager=person C=3 E=3")
	env := func(want string) {
		o.Helper()
		if got := o.must("", env.options.Kubernetes.Kubectl, "get", "deploy/web", "-n", "slip", "-o", "jsonpath={range ..env[*]}{.name}{.value}{end}"); got != want {
			o.Errorf("the variables are %s, want %s", got, want)
		}
	}
	o.keelsonctl("revert deploy -n slip --by bad --apply --since "+since, 0, "conflict: person changed spec.template.spec.containers[web].env[C].value later")
	env("A1B1C3E3")
	o.keelsonctl("revert deploy -n slip --by bad --apply --force --since "+since, 0)
	env("A1B1C1E3")
}

// revertRelease covers that Helm gets its fields back.
func revertRelease(o operator) {
	o.helm("install mole testdata/shop -n mole --create-namespace --set class=none")
	since := o.now()
	o.kubectl(`patch cm settings -n mole --field-manager=bad -p {"data":{"release":"broken"}}`)
	o.written(o.keelsonctl("revert cm -n mole --by bad --apply --since "+since, 0, "configmaps/settings reverted"), "", 1)
	o.has("cm/settings -n mole --show-managed-fields", "{.data.release}{.metadata.managedFields[*].manager}", "1helm")
	o.helm("upgrade mole testdata/shop -n mole --set class=none,release=2")
}
