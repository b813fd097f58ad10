// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
)

// measureEvents prints by how much the history grows for an Event. It stops the controllers.
func (b *bench) measureEvents(ctx context.Context) error {
	for version := range 2 {
		if err := b.rollOut(ctx, version); err != nil {
			return err
		}
	}
	if err := b.cluster.StopControllers(ctx); err != nil {
		return err
	}
	before, err := b.historyBytes(ctx)
	if err != nil {
		return err
	}
	deleted, err := b.store.Delete(ctx, "/registry/events/", clientv3.WithPrefix(), clientv3.WithPrevKV())
	if err != nil {
		return err
	}
	after, err := b.historyBytes(ctx)
	if err != nil {
		return err
	}
	size := 0
	for _, event := range deleted.PrevKvs {
		size += len(event.Value)
	}
	n := float64(deleted.Deleted)
	fmt.Printf("Each of %.0f Events has %.0f bytes, and takes %.0f bytes in the history.\n\n", n, float64(size)/n, (after-before)/n)
	_, err = b.store.Delete(ctx, "/registry/pods/", clientv3.WithPrefix())
	return err
}

// historyBytes returns the size of the history after a compaction.
func (b *bench) historyBytes(ctx context.Context) (float64, error) {
	if err := b.compact(ctx); err != nil {
		return 0, err
	}
	samples, err := b.cluster.Store().Members()[0].Metrics(ctx)
	return samples.Sum("keelson_history_bytes", nil), err
}

// rollOut gives all Deployments a version, and waits for their Pods. The first version creates them.
func (b *bench) rollOut(ctx context.Context, version int) (err error) {
	deployments := b.cluster.Client().AppsV1().Deployments(metav1.NamespaceDefault)
	replicas := int32(3)
	for n := range b.deployments {
		meta := metav1.ObjectMeta{Name: fmt.Sprint("app-", n), Labels: map[string]string{"app": fmt.Sprint(n)}}
		container := corev1.Container{Name: "app", Image: fmt.Sprint("registry.example.com/app:", version)}
		d := &appsv1.Deployment{ObjectMeta: meta, Spec: appsv1.DeploymentSpec{
			Replicas: &replicas, Selector: &metav1.LabelSelector{MatchLabels: meta.Labels},
			Template: corev1.PodTemplateSpec{ObjectMeta: meta, Spec: corev1.PodSpec{Containers: []corev1.Container{container}}},
		}}
		if version == 0 {
			_, err = deployments.Create(ctx, d, metav1.CreateOptions{})
		} else {
			_, err = deployments.Update(ctx, d, metav1.UpdateOptions{})
		}
		if err != nil {
			return err
		}
	}
	return wait.PollUntilContextTimeout(ctx, time.Second, 10*time.Minute, false, func(ctx context.Context) (bool, error) {
		list, err := deployments.List(ctx, metav1.ListOptions{})
		if err != nil {
			return false, err
		}
		return !slices.ContainsFunc(list.Items, func(d appsv1.Deployment) bool {
			return d.Status.ObservedGeneration < d.Generation || d.Status.UpdatedReplicas != replicas || d.Status.Replicas != replicas
		}), nil
	})
}
