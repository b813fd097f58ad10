// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/test/e2e/binaries"
	"keelson.io/keelson/test/e2e/controlplane"
)

// bench is one run.
type bench struct {
	pods, deployments, compactions, rounds, crds int
	undo                                         bool

	dir, repository     string
	keelsonctl, kubectl string
	cluster             *controlplane.Cluster
	store               *clientv3.Client
}

func main() {
	var b bench
	flag.IntVar(&b.pods, "pods", 50000, "Pods in the lists")
	flag.IntVar(&b.deployments, "deployments", 200, "Deployments whose rollouts make the Events")
	flag.IntVar(&b.compactions, "compactions", 24, "compactions since the moment; kube-apiserver makes 24 in two hours")
	flag.IntVar(&b.rounds, "rounds", 3, "lists or undos of each kind; medians are printed")
	flag.BoolVar(&b.undo, "undo", false, "measure the undo of a namespace, instead of Events and lists")
	flag.IntVar(&b.crds, "crds", 200, "CRDs in the cluster, with -undo")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := b.run(ctx)
	stop()
	if err != nil {
		say("%v", err)
		os.Exit(1)
	}
}

func say(format string, args ...any) { fmt.Fprintf(os.Stderr, "pastbench: "+format+"\n", args...) }

func (b *bench) run(ctx context.Context) (err error) {
	if flag.NArg() > 0 || min(b.pods, b.deployments, b.compactions, b.rounds, b.crds) < 1 {
		return errors.New("no arguments are taken, and every number must be above zero")
	}
	if b.dir, err = os.MkdirTemp("", "keelson-pastbench-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(b.dir)) }()
	if err := b.start(ctx); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.cluster.Stop(context.WithoutCancel(ctx))) }()
	if b.store, err = clientv3.New(clientv3.Config{Endpoints: b.cluster.Store().ClientURLs(), TLS: b.cluster.Store().ClientTLS()}); err != nil {
		return err
	}
	defer func() { _ = b.store.Close() }() // all requests were answered
	if b.undo {
		return b.measureUndos(ctx)
	}
	if err := b.measureEvents(ctx); err != nil {
		return err
	}
	pointInTime, err := b.writePods(ctx)
	if err != nil {
		return err
	}
	return b.measureLists(ctx, pointInTime)
}

func (b *bench) start(ctx context.Context) error {
	builder, err := binaries.New(ctx, func(line string) { say("%s", line) })
	if err != nil {
		return err
	}
	plan := controlplane.Options{
		Dir: b.dir, Store: controlplane.StoreKeelson, Secure: true, Nodes: 10, CompactionEvery: 24 * time.Hour,
		StoreArgs: []string{"--history-retention=24h,1GiB,leases=0"}, QuotaBytes: 8 << 30,
	}
	if plan.Kubernetes, err = builder.Kubernetes(ctx); err != nil {
		return err
	}
	if plan.StoreBinary, err = builder.Keelson(ctx, filepath.Join(b.dir, "bin")); err != nil {
		return err
	}
	if b.keelsonctl, err = builder.Keelsonctl(ctx, filepath.Join(b.dir, "bin")); err != nil {
		return err
	}
	b.repository = builder.RepoDir()
	b.kubectl = plan.Kubernetes.Kubectl
	say("Kubernetes %s", plan.Kubernetes.Version)
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	b.cluster, err = controlplane.Start(ctx, plan)
	return err
}

// compact moves all older versions into the history.
func (b *bench) compact(ctx context.Context) error {
	mark, err := b.store.Put(ctx, "pastbench", "") // a deletion at the revision itself would stay
	if err == nil {
		_, err = b.store.Compact(ctx, mark.Header.Revision, clientv3.WithCompactPhysical())
	}
	return err
}
