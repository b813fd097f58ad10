// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"log"

	"keelson.io/keelson/test/e2e/binaries"
)

func main() {
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	builder, err := binaries.New(ctx, func(step string) { log.Print(step) })
	if err != nil {
		return err
	}
	if _, err := builder.Kubernetes(ctx); err != nil {
		return err
	}
	_, err = builder.Program(ctx, "kubeadm")
	return err
}
