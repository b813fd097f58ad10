// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"context"
	"errors"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// This file has an operator, and the mistakes that involve it. For a Queue with a size, the operator makes a password,
// a PVC and a Deployment. At each new generation, the operator creates the missing objects again.

const (
	queues         = "queues." + sharedGroup
	queueManager   = "queue-operator"
	queueFinalizer = "example.com/drain"
)

var operatorMistakes = []mistake{
	{
		name: "delete-namespace",
		prepare: func(s *site) {
			s.run("kubectl apply -f web.yaml -f store.yaml")
			s.as(queueManager).patch(s.in(queues, "idle"), parse("{metadata: {finalizers: [%s]}}", queueFinalizer))
		},
		do: func(s *site) { s.run("kubectl delete namespace " + s.name) },
	},
	{
		name: "recreate-queue", consents: []string{withSwap, assumeStopped},
		prepare: typing("kubectl apply -f queue.yaml"),
		do:      typing("kubectl delete queue orders"),
		later: func(s *site) {
			s.run("kubectl apply -f queue.yaml")
			s.expectSwap("orders")
			s.queues.stop()
		},
		then: restartOperator,
	},
	{
		name: "delete-queue", consents: []string{withStatus}, isShort: true,
		prepare: typing("kubectl apply -f queue.yaml"),
		do: func(s *site) {
			s.run("kubectl delete queue orders")
			s.queues.stop()
		},
		then: restartOperator,
	},
	{
		name: "shrink-queue", by: "kubectl",
		prepare: typing("kubectl apply -f queue.yaml"),
		do:      typing(`kubectl patch queue orders --type merge -p '{"spec":{"size":1}}'`),
	},
	{
		name: "faulty-program", by: "optimizer",
		prepare: typing("kubectl apply -f web.yaml"),
		do:      func(s *site) { s.as("optimizer").patch(s.in(configMaps, "web"), parse("{data: {mode: reckless}}")) },
	},
}

func (s *site) startQueueOperator() {
	s.queues = s.startLoop("the operator", func(ctx context.Context) error {
		all, err := s.own(ctx, queues)
		for _, queue := range all {
			err = errors.Join(err, s.reconcileQueue(ctx, queue))
		}
		return err
	})
}

// restartOperator wants the operator to accept what the undo has restored.
func restartOperator(s *site) {
	orders := s.in(queues, "orders")
	started := time.Now().UnixMilli()
	s.startQueueOperator()
	s.as("").awaitObject(orders, func(o object) bool { return field[int64](o, "status.checked") >= started })
	s.checkState()
}

func (s *site) reconcileQueue(ctx context.Context, queue object) error {
	w := s.as(queueManager)
	k := keyOf(queue)
	if deleted := queue.GetDeletionTimestamp(); deleted != nil {
		// The silence in between must not end the incident.
		if time.Since(deleted.Time) < gap+time.Second {
			return nil
		}
		return w.tryPatch(ctx, k, parse("{metadata: {finalizers: null}}"))
	}
	isNew := field[int64](queue, "status.observedGeneration") != queue.GetGeneration()
	if size := field[int64](queue, "spec.size"); size > 0 && isNew {
		if err := s.deployQueue(ctx, queue, size); err != nil {
			return err
		}
	}
	status := parse("{status: {observedGeneration: %d, checked: %d}}", queue.GetGeneration(), time.Now().UnixMilli())
	return w.tryPatch(ctx, k, status, "status")
}

func (s *site) deployQueue(ctx context.Context, queue object, size int64) error {
	w := s.as(queueManager)
	k := keyOf(queue)
	workload := manifest("apps/v1", "Deployment", k, `spec: {replicas: %d, selector: {matchLabels: {app: %s}},
		template: {metadata: {labels: {app: %[2]s}}, spec: {volumes: [{name: data, persistentVolumeClaim: {claimName: %[2]s}}],
		containers: [{name: queue, image: 'queue:1', envFrom: [{secretRef: {name: %[2]s}}]}]}}}`, size, k.name)
	pvc := manifest("v1", "PersistentVolumeClaim", k, pvcSpec)
	merge(pvc.Object, parse("{spec: {storageClassName: retain}}").Object)
	for _, o := range []object{manifest("v1", "Secret", k, "data: {password: %q}", newPassword()), pvc, workload} {
		o.SetOwnerReferences([]metav1.OwnerReference{*metav1.NewControllerRef(queue, queue.GroupVersionKind())})
		if err := w.tryCreate(ctx, o); err != nil {
			return err
		}
	}
	return w.tryPatch(ctx, keyOf(workload), parse("{spec: {replicas: %d}}", size))
}
