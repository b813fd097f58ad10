// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package apply

import (
	"errors"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"keelson.io/keelson/ctl/kube"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/undo"
)

// stepFor returns a step for the object of a key below /registry.
func stepFor(t *testing.T, action undo.Action, key string) *undo.Step {
	t.Helper()
	k, isKey := registry.Parse("/registry/" + key)
	if !isKey {
		t.Fatalf("%s is no key of an object", key)
	}
	return &undo.Step{KeyHistory: undo.NewKeyHistory(k.String(), k), Action: action}
}

func TestEarlierStepsCureOnlyTheirRefusals(t *testing.T) {
	// The words of a refusal must decide nothing, so each one is about an object with a misleading name.
	const name = "failed calling webhook, namespace not found"
	settings := schema.GroupResource{Resource: "configmaps"}
	notFound := apierrors.NewNotFound(settings, name)
	forbidden := apierrors.NewForbidden(settings, name, errors.New(name))
	invalid := apierrors.NewInvalid(schema.GroupKind{Kind: "ConfigMap"}, name, field.ErrorList{field.Forbidden(field.NewPath("data"), name)})
	down := apierrors.NewServiceUnavailable(name)
	const crd = "apiextensions.k8s.io/customresourcedefinitions/widgets.example.com"
	for title, c := range map[string]struct {
		action       undo.Action
		earlier, key string
		refusal      error
		want         bool
	}{
		"its namespace comes back":     {undo.Create, "namespaces/shop", "configmaps/shop/a", notFound, true},
		"another namespace comes back": {undo.Create, "namespaces/bank", "configmaps/shop/a", notFound, false},
		"it is invalid all the same":   {undo.Create, "namespaces/shop", "configmaps/shop/a", invalid, false},
		"its CRD comes back":           {undo.Create, crd, "example.com/widgets/shop/a", kube.ErrNotServed, true},
		"another CRD comes back":       {undo.Create, crd, "example.com/gadgets/shop/a", kube.ErrNotServed, false},
		"its CRD is reverted":          {undo.Revert, crd, "example.com/widgets/shop/a", invalid, true},
		"its quota is pruned":          {undo.Prune, "resourcequotas/shop/small", "configmaps/shop/a", forbidden, true},
		"another quota is pruned":      {undo.Prune, "resourcequotas/bank/small", "configmaps/shop/a", forbidden, false},
		"a server may come back":       {undo.Create, "deployments/bank/webhook", "configmaps/shop/a", down, true},
		"nothing comes back":           {undo.Revert, "deployments/bank/webhook", "configmaps/shop/a", down, false},
		"a server cures no denial":     {undo.Create, "deployments/bank/webhook", "configmaps/shop/a", forbidden, false},
	} {
		refused := stepFor(t, undo.Revert, c.key)
		earlier := preparationOf([]*undo.Step{stepFor(t, c.action, c.earlier), refused})
		if got := earlier.mayCure(refused, c.refusal); got != c.want {
			t.Errorf("%s: mayCure is %t", title, got)
		}
	}
}
