// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"keelson.io/keelson/test/e2e/internal/memberpods"
)

// shop is the namespace in which the mistakes are made.
const shop = "shop"

// undoCRD is one of the CRDs, which the role admin can't list.
const undoCRD = `---
{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: kind%[1]ds.group%[2]d.example.com},
  spec: {group: group%[2]d.example.com, scope: Namespaced, names: {kind: Kind%[1]d, plural: kind%[1]ds},
    versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}
`

// way is how the plugin reaches the history. The plugin chooses it by the rights of the kubeconfig's user.
type way struct {
	name, kubeconfig string
	relays           bool
}

// undoBench measures the undo of one namespace.
type undoBench struct {
	*bench
	kubelet *memberpods.Kubelet
	ways    []way // the first is the reference
}

func (b *bench) measureUndos(ctx context.Context) (err error) {
	u := &undoBench{bench: b}
	if u.kubelet, err = memberpods.Start(ctx, b.cluster, b.keelsonctl); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, u.kubelet.Stop()) }()
	if err := u.install(ctx); err != nil {
		return err
	}
	service, err := u.kubelet.StartService(ctx, b.dir, "--serve-secrets")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, service.Stop(context.WithoutCancel(ctx))) }()
	fmt.Println("| undo | deleted objects | way | median ms | against the relay |")
	fmt.Println("| --- | --- | --- | --- | --- |")
	for _, objects := range []int{20, 500} {
		for _, command := range []string{"undelete --since", "revert --to"} {
			if err := u.compareWays(ctx, command, objects); err != nil {
				return err
			}
		}
	}
	return nil
}

// install creates the CRDs, the objects of the service, and the users.
func (u *undoBench) install(ctx context.Context) error {
	var crds strings.Builder
	for n := range u.crds {
		fmt.Fprintf(&crds, undoCRD, n, n/10)
	}
	manifest := filepath.Join(u.dir, "crds.yaml")
	if err := os.WriteFile(manifest, []byte(crds.String()), 0o600); err != nil {
		return err
	}
	for _, line := range []string{
		"create -f " + manifest,
		fmt.Sprintf("apply -f %[1]s/rbac.yaml -f %[1]s/kubeadm.yaml", filepath.Join(u.repository, "manifests", "history")),
		"create namespace shop",
		"create serviceaccount owner -n shop",
		"create rolebinding admin -n shop --serviceaccount shop:owner --clusterrole admin",
		"create rolebinding past -n shop --serviceaccount shop:owner --clusterrole keelson-past",
		"create rolebinding secrets -n shop --serviceaccount shop:owner --clusterrole keelson-past-secrets",
		// This administrator may list everything, but lacks pods/exec, so the plugin uses the service.
		"create serviceaccount administrator -n shop",
		"create clusterrole reader --verb list --resource *.*",
		"create clusterrole getter --verb get --resource namespaces,customresourcedefinitions,persistentvolumes",
		"create clusterrolebinding reader --serviceaccount shop:administrator --clusterrole reader",
		"create clusterrolebinding getter --serviceaccount shop:administrator --clusterrole getter",
		"create clusterrolebinding past --serviceaccount shop:administrator --clusterrole keelson-past-cluster",
		"create clusterrolebinding secrets --serviceaccount shop:administrator --clusterrole keelson-past-secrets",
		"create rolebinding administrator -n shop --serviceaccount shop:administrator --clusterrole cluster-admin",
	} {
		if err := u.execute(ctx, u.cluster.Kubeconfig(), u.kubectl, line); err != nil {
			return err
		}
	}
	u.ways = []way{{"relay, administrator", u.cluster.Kubeconfig(), true}}
	for _, account := range []string{"administrator", "owner"} {
		path := filepath.Join(u.dir, account+".kubeconfig")
		if err := memberpods.WriteKubeconfig(ctx, u.cluster, path, shop, account); err != nil {
			return err
		}
		u.ways = append(u.ways, way{"service, " + account, path, false})
	}
	return nil
}

// execute runs a command line without quotes.
func (u *undoBench) execute(ctx context.Context, kubeconfig, program, line string) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, strings.Fields(line)...)
	cmd.Env = append(os.Environ(), "KUBECONFIG="+kubeconfig, "HOME="+u.dir, "XDG_CACHE_HOME="+u.dir)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w\n%s", filepath.Base(program), line, err, out)
	}
	return nil
}

// compareWays prints the rows of one command. The ways take turns, and each round begins with another one.
func (u *undoBench) compareWays(ctx context.Context, command string, objects int) error {
	if err := u.fill(ctx, objects); err != nil {
		return err
	}
	times := make([][]time.Duration, len(u.ways))
	for round := range u.rounds {
		for turn := range u.ways {
			i := (round + turn) % len(u.ways)
			took, err := u.undo(ctx, u.ways[i], command, objects)
			if err != nil {
				return fmt.Errorf("%s: %w", u.ways[i].name, err)
			}
			times[i] = append(times[i], took)
		}
	}
	for i, w := range u.ways {
		fmt.Printf("| `%s` | %d | %s | %.0f | %.2fx |\n", command, objects, w.name, median(times[i]), median(times[i])/median(times[0]))
	}
	return nil
}

// victims are the ConfigMaps that get deleted.
var victims = metav1.ListOptions{LabelSelector: "role=victim"}

// fill adds ConfigMaps until there are so many victims.
func (u *undoBench) fill(ctx context.Context, objects int) error {
	configMaps := u.cluster.Client().CoreV1().ConfigMaps(shop)
	list, err := configMaps.List(ctx, victims)
	for n := len(list.Items); err == nil && n < objects; n++ {
		_, err = configMaps.Create(ctx, &corev1.ConfigMap{
			ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("settings-", n), Labels: map[string]string{"role": "victim"}},
			Data:       map[string]string{"text": strings.Repeat("setting ", 128)},
		}, metav1.CreateOptions{})
	}
	return err
}

// undo deletes the victims, and returns how long the plugin takes to restore them.
func (u *undoBench) undo(ctx context.Context, w way, command string, objects int) (time.Duration, error) {
	before, err := u.store.Get(ctx, "/")
	if err != nil {
		return 0, err
	}
	configMaps := u.cluster.Client().CoreV1().ConfigMaps(shop)
	if err := configMaps.DeleteCollection(ctx, metav1.DeleteOptions{}, victims); err != nil {
		return 0, err
	}
	plugin := filepath.Join(filepath.Dir(u.keelsonctl), "kubectl-keelson")
	relaysBefore, _ := u.kubelet.Processes()
	began := time.Now()
	if err := u.execute(ctx, w.kubeconfig, plugin, fmt.Sprintf("%s rev:%d -n shop --apply", command, before.Header.Revision)); err != nil {
		return 0, err
	}
	took := time.Since(began)
	relaysAfter, _ := u.kubelet.Processes()
	if relayed := relaysAfter > relaysBefore; relayed != w.relays {
		return 0, errors.New("the plugin has taken another way")
	}
	list, err := configMaps.List(ctx, victims)
	if err == nil && len(list.Items) != objects {
		err = fmt.Errorf("%d of %d objects are restored", len(list.Items), objects)
	}
	return took, err
}
