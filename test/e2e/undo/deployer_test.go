// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"context"
	"errors"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// This file stands in for Flux's helm-controller, which runs throughout. It does nothing for a suspended HelmRelease.
// Otherwise its finalizer deletes the release's objects, and it generates a new password whenever the Secret or the
// status is missing.

const (
	fluxGroup     = "helm.toolkit.fluxcd.io"
	helmReleases  = "helmreleases." + fluxGroup
	fluxManager   = "helm-controller"
	fluxFinalizer = "finalizers.fluxcd.io"
)

// deployedBy returns the objects of a HelmRelease's release. The first one has the password.
func deployedBy(release key) []key {
	return []key{{secrets, release.namespace, release.name}, {pvcs, release.namespace, release.name}, {deployments, release.namespace, release.name}}
}

// installDeployer makes a HelmRelease as Flux leaves it after an installation.
func (s *seed) installDeployer(name, policy string) {
	release := s.in(helmReleases, name)
	s.provision(name, policy)
	workload := s.deployment(name, "replicas: 0")
	merge(workload.Object, parse(`{spec: {template: {spec: {volumes: [{name: a, secret: {secretName: %s}},
		{name: b, persistentVolumeClaim: {claimName: %[1]s}}]}}}}`, name).Object)
	for _, o := range []object{
		manifest("v1", "Secret", s.in(secrets, name), "data: {value: Zmlyc3Q=}"), manifest("v1", "PersistentVolumeClaim", s.in(pvcs, name), pvcSpec), workload,
	} {
		o.SetLabels(map[string]string{fluxGroup + "/name": name, fluxGroup + "/namespace": s.name})
		s.roles[keyOf(o)] = declared
		s.as(fluxManager).create(o)
	}
	s.roles[release] = declared
	createHelmRelease(s.as, release)
}

// createHelmRelease makes the HelmRelease of objects that are installed already.
func createHelmRelease(as func(manager string) *writer, release key) {
	as(creator).create(manifest(fluxGroup+"/v1", "HelmRelease", release, "spec: {chart: cache, suspend: true}"))
	as(fluxManager).patch(release, parse("{metadata: {finalizers: [%s]}}", fluxFinalizer))
	as(fluxManager).patch(release, parse("{status: {installed: true}}"), "status")
	as("flux").patch(release, parse("{spec: {suspend: null}}"))
}

// reconcileDeployers goes on after an error, which is often that of a namespace that is being deleted.
func (o *operator) reconcileDeployers(ctx context.Context) error {
	list, err := o.plane.client.Resource(gvr(helmReleases)).List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	for _, release := range list.Items {
		err = errors.Join(err, o.reconcileDeployer(ctx, keyOf(&release)))
	}
	return err
}

func (o *operator) reconcileDeployer(ctx context.Context, k key) error {
	flux := &writer{plane: o.plane, manager: fluxManager}
	password := deployedBy(k)[0]
	_, errPassword := flux.resource(password).Get(ctx, password.name, metav1.GetOptions{})
	release, err := flux.resource(k).Get(ctx, k.name, metav1.GetOptions{}) // afterwards, so that both were true at once
	if err != nil {
		return unlessMissing(err)
	}
	isSuspended := field[bool](release, "spec.suspend")
	switch {
	case release.GetDeletionTimestamp() != nil:
		if !isSuspended {
			err = uninstall(ctx, flux, k)
		}
		if err == nil {
			_, err = flux.resource(k).Patch(ctx, k.name, types.MergePatchType, []byte(`{"metadata":{"finalizers":null}}`), metav1.PatchOptions{})
		}
	case !isSuspended && (apierrors.IsNotFound(errPassword) || !field[bool](release, "status.installed")):
		generated := manifest("v1", "Secret", password, "data: {value: Z2VuZXJhdGVk}")
		_, err = flux.resource(password).Apply(ctx, password.name, generated, metav1.ApplyOptions{FieldManager: fluxManager, Force: true})
	}
	return unlessMissing(err)
}

// uninstall deletes the objects of a release. If the release has a record, that is marked first and deleted last.
func uninstall(ctx context.Context, flux *writer, release key) error {
	record := key{secrets, release.namespace, "sh.helm.release.v1." + release.name + ".v1"}
	err := unlessMissing(flux.tryPatch(ctx, record, parse("{metadata: {labels: {status: uninstalling}}}")))
	for _, k := range append(deployedBy(release), record) {
		err = errors.Join(err, flux.tryDelete(ctx, k))
	}
	return err
}

func unlessMissing(err error) error {
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}
