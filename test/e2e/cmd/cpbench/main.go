// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"keelson.io/keelson/test/e2e/binaries"
	"keelson.io/keelson/test/e2e/controlplane"
)

const (
	startTimeout = 3 * time.Minute
	roundTimeout = 10 * time.Minute
)

type options struct {
	stores  []controlplane.StoreKind // the first one is what the others are compared with
	rounds  int
	members int    // of the store
	prefix  string // of the store's command line
	work    workload
}

func main() {
	o, err := parseFlags(os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "cpbench:", err)
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, o); err != nil {
		fmt.Fprintln(os.Stderr, "cpbench:", err)
		os.Exit(1)
	}
}

func parseFlags(args []string) (options, error) {
	var o options
	var stores string
	flags := flag.NewFlagSet("cpbench", flag.ContinueOnError)
	flags.StringVar(&stores, "stores", "etcd,keelson", "datastores, comma separated; ratios are to the first")
	flags.IntVar(&o.rounds, "rounds", 3, "rounds; medians are printed")
	flags.IntVar(&o.members, "members", 3, "members of the store")
	flags.StringVar(&o.prefix, "prefix", "", `command that runs the store, such as "systemd-run --scope -p MemoryMax=512M"`)
	flags.IntVar(&o.work.configMaps, "configmaps", 2000, "ConfigMaps created, 1 KiB each, by 16 clients")
	flags.IntVar(&o.work.pods, "pods", 500, "replicas that a Deployment is scaled to")
	flags.DurationVar(&o.work.idle, "idle", 20*time.Second, "time of the idle measurement")
	flags.StringVar(&o.work.manifests, "apply", "", "folder of manifests to install instead; only the space is measured")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	for name := range strings.SplitSeq(stores, ",") {
		kind := controlplane.StoreKind(name)
		if err := kind.Valid(); err != nil {
			return o, err
		}
		o.stores = append(o.stores, kind)
	}
	if flags.NArg() > 0 || o.rounds < 1 || o.members < 1 || o.work.configMaps < 1 || o.work.pods < 1 || o.work.idle <= 0 {
		return o, fmt.Errorf("no arguments are taken, and every number must be above zero")
	}
	return o, nil
}

func run(ctx context.Context, o options) error {
	dir, err := os.MkdirTemp("", "keelson-cpbench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	say := func(line string) { fmt.Fprintln(os.Stderr, "cpbench:", line) }
	builder, err := binaries.New(ctx, say)
	if err != nil {
		return err
	}
	kubernetes, err := builder.Kubernetes(ctx)
	if err != nil {
		return err
	}
	storeBinaries := make(map[controlplane.StoreKind]string)
	for _, kind := range o.stores {
		build := builder.Keelson
		if kind == controlplane.StoreEtcd {
			build = builder.Etcd
		}
		binary, err := build(ctx, filepath.Join(dir, "bin"))
		if err != nil {
			return err
		}
		if storeBinaries[kind], err = prefixed(o.prefix, binary); err != nil {
			return err
		}
	}
	results := newResults(o.stores)
	for round := range o.rounds {
		order := slices.Clone(o.stores)
		if round%2 == 1 { // a store may profit from the one before it
			slices.Reverse(order)
		}
		for _, kind := range order {
			say(fmt.Sprintf("round %d of %d: %s", round+1, o.rounds, kind))
			measured, used, err := runRound(ctx, o.work, controlplane.Options{
				Dir:         filepath.Join(dir, fmt.Sprintf("%s-%d", kind, round)),
				Store:       kind,
				Members:     o.members,
				StoreBinary: storeBinaries[kind],
				Kubernetes:  kubernetes,
			})
			if err != nil {
				return fmt.Errorf("round %d, %s: %w", round+1, kind, err)
			}
			for _, s := range measured {
				say(fmt.Sprintf("%s: store CPU %.2f s, kube-apiserver CPU %.2f s, in %.1f s", o.work.name(s.phase),
					s.cpu.Seconds(), s.api.Seconds(), s.wall.Seconds()))
			}
			results.add(kind, measured)
			results.spaces[kind] = append(results.spaces[kind], used)
		}
	}
	if o.work.manifests == "" {
		fmt.Println(results.markdown(o.work))
	}
	fmt.Print(results.spaceMarkdown())
	return nil
}

// prefixed returns a program that has prefix run binary, in the same process.
func prefixed(prefix, binary string) (string, error) {
	if prefix == "" {
		return binary, nil
	}
	script := fmt.Sprintf("#!/bin/sh\nexec %s '%s' \"$@\"\n", prefix, binary)
	return binary + ".sh", os.WriteFile(binary+".sh", []byte(script), 0o700)
}

// runRound starts a control plane, measures it and takes it down.
func runRound(ctx context.Context, work workload, plan controlplane.Options) (_ []sample, used space, err error) {
	startCtx, cancelStart := context.WithTimeout(ctx, startTimeout)
	defer cancelStart()
	cluster, err := controlplane.Start(startCtx, plan)
	if err != nil {
		return nil, used, err
	}
	defer func() {
		if stopErr := cluster.Stop(context.WithoutCancel(ctx)); err == nil {
			err = stopErr
		}
		if err == nil {
			err = used.measureFiles(ctx, cluster.Store())
		}
	}()
	workCtx, cancelWork := context.WithTimeout(ctx, roundTimeout)
	defer cancelWork()
	var samples []sample
	if work.manifests == "" {
		samples, err = work.measure(workCtx, cluster)
	} else {
		err = install(workCtx, cluster, plan.Kubernetes.Kubectl, work.manifests)
	}
	if err == nil {
		used.values, err = valueBytes(workCtx, cluster.Store())
	}
	return samples, used, err
}
