// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

var errTerminating = errors.New("it is still being deleted")

// terminating is the error for an object that can't be created yet. Kubernetes can't stop a deletion.
func terminating(o *unstructured.Unstructured) error {
	if services := deadServices(o); len(services) > 0 {
		return fmt.Errorf("%w, and that never ends while an API is down: run \"kubectl delete %s\", and then \"keelsonctl undelete ns/%s %[2]s --apply\"",
			errTerminating, "apiservice/"+strings.Join(services, " apiservice/"), o.GetName())
	}
	if o.GroupVersionKind() == claimKind {
		return fmt.Errorf("%w: make sure that its volume has the reclaim policy Retain, end the Pods that use it, and repeat the command", errTerminating)
	}
	finalizers, _, _ := unstructured.NestedStringSlice(o.Object, "spec", "finalizers") // of a namespace
	finalizers = append(finalizers, o.GetFinalizers()...)
	switch remaining := condition(o, "NamespaceFinalizersRemaining"); {
	case remaining != "":
		return fmt.Errorf("%w (%s): repeat the command when it is gone", errTerminating, remaining)
	case len(finalizers) == 0:
		return fmt.Errorf("%w: repeat the command when it is gone", errTerminating)
	}
	return fmt.Errorf("%w, and the finalizer %s holds it: repeat the command when it is gone", errTerminating, strings.Join(finalizers, ", "))
}

// condition returns the message of a condition, if that is true.
func condition(o *unstructured.Unstructured, name string) string {
	all, _, _ := unstructured.NestedSlice(o.Object, "status", "conditions")
	for _, element := range all {
		if c, _ := element.(map[string]any); c["type"] == name && c["status"] == "True" {
			message, _ := c["message"].(string)
			return message
		}
	}
	return ""
}

// groupVersion finds the APIs in the message of a failed discovery.
var groupVersion = regexp.MustCompile(`([a-z0-9.-]+)/(v[a-z0-9]+): `)

// deadServices returns the APIServices that keep a namespace from ending. Their server was often in it.
func deadServices(namespace *unstructured.Unstructured) (names []string) {
	for _, found := range groupVersion.FindAllStringSubmatch(condition(namespace, "NamespaceDeletionDiscoveryFailure"), -1) {
		names = append(names, found[2]+"."+found[1])
	}
	return slices.Compact(names)
}

// errEnded says that a deletion was under way when the source was read.
var errEnded = errors.New("the deletion has gone on meanwhile: repeat the command")

// awaitDeletions waits for the namespaces, definitions and named objects that are still being deleted. Kubernetes can't
// stop a deletion, and the command is often typed seconds after it.
func (u *undelete) awaitDeletions(ctx context.Context, p *pool, cluster *applier, all []*item) error {
	deadline := time.Now().Add(u.wait)
	for _, i := range all {
		if i.end != nil || i.result != failed || !i.asked && !i.is(namespaces, definitions) {
			continue
		}
		o, err := p.decode(i.life, i.last())
		if err != nil || neverEnds(ctx, cluster, o) {
			continue // it is in the report
		}
		u.waited = true
		say(u.Err, "%s is still being deleted: waiting for up to %v", i.where(), time.Until(deadline).Round(time.Second))
		for time.Now().Before(deadline) {
			live, err := cluster.Find(ctx, o.GroupVersionKind(), i.object.Namespace, i.object.Name)
			if err == nil && text(live, "metadata", "uid") != string(o.GetUID()) {
				break
			}
			if err = errors.Join(err, pause(ctx, 250*time.Millisecond)); err != nil {
				return err
			}
		}
	}
	if u.waited {
		return errEnded
	}
	return nil
}

// neverEnds says whether an APIService still holds a namespace. The namespace goes on naming one that was removed.
func neverEnds(ctx context.Context, cluster *applier, namespace *unstructured.Unstructured) bool {
	return slices.ContainsFunc(deadServices(namespace), func(name string) bool {
		service, _ := cluster.Find(ctx, schema.GroupVersionKind{Group: "apiregistration.k8s.io", Version: "v1", Kind: "APIService"}, "", name)
		return service != nil // after an error, the command just waits
	})
}

// serverNamespaces returns where the servers of an APIService or of webhooks run.
func serverNamespaces(l *life, o *unstructured.Unstructured) (all []string) {
	if l.object.Group == "apiregistration.k8s.io" {
		return []string{text(o, "spec", "service", "namespace")}
	}
	if l.object.Group != "admissionregistration.k8s.io" {
		return nil
	}
	webhooks, _, _ := unstructured.NestedSlice(o.Object, "webhooks")
	for _, element := range webhooks {
		webhook, _ := element.(map[string]any)
		namespace, _, _ := unstructured.NestedString(webhook, "clientConfig", "service", "namespace")
		all = append(all, namespace)
	}
	return all
}
