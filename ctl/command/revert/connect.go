// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package revert

import (
	"cmp"
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"keelson.io/keelson/ctl/apply"
	"keelson.io/keelson/ctl/gather"
	"keelson.io/keelson/undo"
)

// connect reaches the cluster, and refuses one that does not run on this store. Operators have many contexts.
func (c *command) connect(ctx context.Context, p *gather.Input) (*apply.Applier, error) {
	r := p.Reader
	client, err := c.kube.Connect(r.Warn)
	if err != nil {
		return nil, err
	}
	name := cmp.Or(p.ConfinedTo(), metav1.NamespaceSystem)
	namespace, err := client.Find(ctx, schema.GroupVersionKind{Version: "v1", Kind: "Namespace"}, "", name)
	isForbidden := apierrors.IsForbidden(err)
	if err != nil && !isForbidden {
		return nil, err
	}
	if !c.otherCluster {
		if isForbidden {
			return nil, fmt.Errorf("can't read the namespace %s to check that the cluster runs on this store: %w. %s. "+
				"If you already have write permission for the objects, you can skip the check with --other-cluster",
				name, err, apply.AdviseOnRights(&p.Scope))
		}
		switch uid, err := gather.ClusterOf(ctx, r, name); {
		case err != nil:
			return nil, err
		case uid == "":
			return nil, fmt.Errorf("the store has no namespace %s, so keelsonctl can't check that the Kubernetes cluster at "+
				"%s runs on this store. Check --prefix and that you are reading the right member or snapshot, "+
				"or skip the check with --other-cluster", name, client.Server)
		case uid != undo.Text(namespace, "metadata", "uid"):
			return nil, fmt.Errorf("the Kubernetes cluster at %s does not run on this store (its namespace %s has a different "+
				"UID). Select the right cluster with --context or --kubeconfig, or pass --other-cluster if this is intended", client.Server, name)
		}
	}
	newer, err := client.Newer(ctx)
	if newer {
		r.Warn("kube-apiserver is newer than keelsonctl, so the newest fields of built-in objects are not restored. Upgrade keelsonctl")
	}
	return apply.New(client, c.Env, apply.Options{
		Scope: &p.Scope, Objects: &p.Objects, Wait: c.wait, Newer: newer, ReadsOwnStore: r.From.Runs() && !c.otherCluster,
	}), err
}
