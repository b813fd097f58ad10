// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"keelson.io/keelson/test/harness"
)

// finalizer is that of each Release. It deletes what the Release has deployed, to which no owner reference leads.
const finalizer = "example.com/remove-what-was-deployed"

// issuer is the field manager with which the operator applies its Secrets, as cert-manager does.
const issuer = "cert-manager-certificates-issuing"

// operator runs for all bundles, also during an undo. Like a real one, it works for a bundle only while the Deployment
// web of that bundle exists.
type operator struct {
	plane *plane
	// first is the number of the first seed that is still checked. The Releases of earlier ones just go.
	first atomic.Uint64
}

func startOperator(t *testing.T, p *plane) *operator {
	t.Helper()
	o := &operator{plane: p}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(pollEvery) { // the operator's pace; no check waits for it
			if err := errors.Join(o.reconcile(ctx), o.reconcileDeployers(ctx)); err != nil && ctx.Err() == nil {
				t.Logf("the operator tries again: %v", err)
			}
		}
	})
	t.Cleanup(func() {
		cancel()
		running.Wait()
	})
	return o
}

func (o *operator) reconcile(ctx context.Context) error {
	list, err := o.plane.client.Resource(gvr(releases)).List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	for _, release := range list.Items {
		if release.GetDeletionTimestamp() == nil {
			if err := o.issueIfMissing(ctx, release.GetNamespace()); err != nil {
				return err
			}
			continue
		}
		if !o.runsIn(ctx, release.GetNamespace()) {
			continue
		}
		for _, k := range managedBy(release.GetNamespace()) {
			err := o.plane.client.Resource(gvr(k.resource)).Namespace(k.namespace).Delete(ctx, k.name, metav1.DeleteOptions{})
			if err != nil && !apierrors.IsNotFound(err) {
				return err
			}
		}
		in := o.plane.client.Resource(gvr(releases)).Namespace(release.GetNamespace())
		if _, err := in.Patch(ctx, release.GetName(), types.MergePatchType, []byte(`{"metadata":{"finalizers":null}}`), metav1.PatchOptions{}); err != nil {
			return err
		}
	}
	return nil
}

// issueIfMissing gives a Release that lacks its TLS Secret a new one, which no client trusts.
func (o *operator) issueIfMissing(ctx context.Context, namespace string) error {
	k := tlsSecret(namespace)
	in := o.plane.client.Resource(gvr(secrets)).Namespace(namespace)
	if _, err := in.Get(ctx, k.name, metav1.GetOptions{}); !apierrors.IsNotFound(err) {
		return err
	}
	_, err := in.Apply(ctx, k.name, newTLSSecret(namespace, "dW50cnVzdGVk"), metav1.ApplyOptions{FieldManager: issuer, Force: true})
	return err
}

func tlsSecret(namespace string) key { return key{secrets, namespace, "web-tls"} }

// newTLSSecret has no owner, as by cert-manager's default.
func newTLSSecret(namespace, content string) object {
	return manifest("v1", "Secret", tlsSecret(namespace), "type: kubernetes.io/tls, data: {tls.crt: %s, tls.key: %[1]s}", content)
}

// runsIn says whether the operator of a bundle runs. The deletion of its namespace ends it at once.
func (o *operator) runsIn(ctx context.Context, namespace string) bool {
	if number, _ := strconv.ParseUint(strings.TrimPrefix(namespace, "s"), 10, 64); number < o.first.Load() {
		return true
	}
	client := o.plane.cluster.Client()
	ns, err := client.CoreV1().Namespaces().Get(ctx, namespace, metav1.GetOptions{})
	if err != nil || ns.DeletionTimestamp != nil {
		return false
	}
	_, err = client.AppsV1().Deployments(namespace).Get(ctx, "web", metav1.GetOptions{})
	return err == nil
}

// managedBy returns what the Release of a seed has deployed: a ConfigMap and a PVC, in another namespace.
func managedBy(seed string) [2]key {
	return [2]key{{configMaps, harness.LivingNamespace, seed + "-shop"}, {pvcs, harness.LivingNamespace, seed + "-shop"}}
}

// installOperator makes a Release with what it manages, and the operator's first keys. The bundle has an empty Secret
// for its certificate.
func (s *seed) installOperator() {
	managed := managedBy(s.name)
	s.provisionFor(managed[1], s.global(volumes, "shop"), "Retain")
	s.roles[managed[0]] = declared
	s.as(applier).apply(manifest("v1", "ConfigMap", managed[0], "data: {open: 'yes'}"))
	s.as(applier).apply(manifest("v1", "PersistentVolumeClaim", managed[1], pvcSpec))
	s.deploy(manifest("v1", "Secret", s.certificate(), "type: Opaque"))
	s.renewKeys()
	s.deploy(manifest(sharedGroup+"/v1", "Release", s.release(), "spec: {chart: shop}"))
	s.as("operator").patch(s.release(), parse("{metadata: {finalizers: [%s]}}", finalizer))
}

func (s *seed) release() key { return s.in(releases, "shop") }

func (s *seed) certificate() key { return s.in(secrets, "certificate") }

func (s *seed) sealingKey() key { return s.in(secrets, fmt.Sprint("sealing-key-", s.keys)) }

// issued is the content of the newest keys, in base64. The world outside relies on it.
func (s *seed) issued() string {
	return base64.StdEncoding.EncodeToString(fmt.Append(nil, "key ", s.keys))
}

// renewKeys adds a key for sealing, and replaces the certificates.
func (s *seed) renewKeys() {
	s.keys++
	s.createAsOperator(manifest("v1", "Secret", s.sealingKey(), "data: {key: %s}", s.issued()))
	s.as(issuer).apply(manifest("v1", "Secret", s.certificate(), "data: {cert: %s}", s.issued()))
	s.roles[tlsSecret(s.name)] = kept
	s.as(issuer).apply(newTLSSecret(s.name, s.issued()))
}
