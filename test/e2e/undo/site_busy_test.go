// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// This file has the programs that write to each site before, during and after its mistake.

const (
	rotator     = "rotator"
	provisioner = "csi-provisioner"
	diskDriver  = "disks.example.com"
)

func (s *site) startBusyPrograms() {
	for _, o := range s.manifests("busy.yaml") {
		s.as(creator).create(o)
	}
	s.t.Cleanup(s.stopCronJob)
	s.startRotator()
	s.startLoop("the kubelet", s.probePods)
	s.startLoop("the generator", s.generatePasswords)
	s.startLoop("the provisioner", s.provisionDisks)
	s.startQueueOperator()
}

// stopCronJob leaves the cores to the sites that are still running.
func (s *site) stopCronJob() {
	suspend := parse("{spec: {suspend: true}}")
	err := s.as("cleanup").tryPatch(context.WithoutCancel(s.t.Context()), s.in("cronjobs.batch", "report"), suspend)
	if err = unlessMissing(err); err != nil {
		s.t.Error(err)
	}
}

func newPassword() string { return base64.StdEncoding.EncodeToString([]byte(rand.Text())) }

func (s *site) token() key { return s.in(secrets, "token") }

// startRotator renews a Secret that the Deployment web requires. The test fails if the rotator finds an old value.
func (s *site) startRotator() {
	w := s.as(rotator)
	newest := newPassword()
	w.create(manifest("v1", "Secret", s.token(), "data: {token: %q}", newest))
	s.startLoop("the rotator", func(ctx context.Context) error {
		token, err := w.resource(s.token()).Get(ctx, s.token().name, metav1.GetOptions{})
		if err != nil {
			return unlessMissing(err)
		}
		if field[string](token, "data.token") != newest {
			s.t.Errorf("%s has gone back to an old value", s.token())
		}
		next := newPassword()
		if err := w.tryPatch(ctx, s.token(), parse("{data: {token: %q}}", next)); err != nil {
			return err
		}
		newest = next
		return nil
	})
}

// probePods writes the status of a running Pod.
func (s *site) probePods(ctx context.Context) error {
	running, err := s.list(ctx, pods, s.name, metav1.ListOptions{FieldSelector: "status.phase=Running"})
	if len(running) == 0 {
		return err
	}
	status := parse("{status: {message: 'probed at %d'}}", time.Now().Unix())
	return unlessMissing(s.as("kubelet").tryPatch(ctx, keyOf(running[0]), status, "status"))
}

func lacksPassword(secret object) bool {
	return secret.GetAnnotations()["example.com/generate"] != "" && field[string](secret, "data.password") == ""
}

// generatePasswords fills the Secrets that ask for it, so that a manifest gives another password each time.
func (s *site) generatePasswords(ctx context.Context) error {
	all, err := s.own(ctx, secrets)
	for _, secret := range all {
		if lacksPassword(secret) {
			password := parse("{data: {password: %q}}", newPassword())
			password.SetResourceVersion(secret.GetResourceVersion())
			err = errors.Join(err, s.as("secret-generator").tryPatch(ctx, keyOf(secret), password))
		}
	}
	return err
}

// reclaimPolicies has the policy of each StorageClass.
var reclaimPolicies = map[string]string{"retain": "Retain", "delete": "Delete"}

func (p *plane) addStorageClasses(t *testing.T) {
	admin := &writer{t: t, plane: p, manager: creator}
	for name, policy := range reclaimPolicies {
		admin.create(manifest("storage.k8s.io/v1", "StorageClass", key{name: name}, "provisioner: %s, reclaimPolicy: %s", diskDriver, policy))
	}
}

// provisionDisks does what a CSI driver does. Each new PVC gets a new PV, and the policy Delete takes effect.
func (s *site) provisionDisks(ctx context.Context) error {
	claims, errClaims := s.own(ctx, pvcs)
	disks, errDisks := s.disks(ctx)
	err := errors.Join(errClaims, errDisks)
	for _, pvc := range claims {
		isRequested := pvc.GetAnnotations()["volume.kubernetes.io/storage-provisioner"] == diskDriver
		if isRequested && field[string](pvc, "spec.volumeName") == "" {
			err = errors.Join(err, s.as(provisioner).tryCreate(ctx, diskFor(pvc)))
		}
	}
	for _, pv := range disks {
		if field[string](pv, "status.phase") == "Released" && reclaimPolicy(pv) == "Delete" {
			err = errors.Join(err, s.as(provisioner).tryDelete(ctx, keyOf(pv)))
		}
	}
	return err
}

func diskFor(pvc object) object {
	class := field[string](pvc, "spec.storageClassName")
	name := "pvc-" + string(pvc.GetUID())
	pv := manifest("v1", "PersistentVolume", key{name: name}, `spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce],
		storageClassName: %s, persistentVolumeReclaimPolicy: %s, csi: {driver: %s, volumeHandle: %s},
		claimRef: {apiVersion: v1, kind: PersistentVolumeClaim, namespace: %s, name: %s, uid: %q}}`,
		class, reclaimPolicies[class], diskDriver, name, pvc.GetNamespace(), pvc.GetName(), pvc.GetUID())
	pv.SetLabels(map[string]string{"site": pvc.GetNamespace()})
	pv.SetAnnotations(map[string]string{"pv.kubernetes.io/provisioned-by": diskDriver})
	return pv
}
