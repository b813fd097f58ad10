// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
)

var errUsage = errors.New("the arguments must be: watch BINARY ARGS..., keep DIR BINARY ARGS..., or stress [FLAGS] DIR")

func main() {
	if err := run(context.Background(), os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "runner:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	switch {
	case len(args) > 1 && args[0] == "watch":
		return watch(exec.CommandContext(ctx, args[1], withTestLog(args[1], args[2:])...), os.Stdout, hangLimit)
	case len(args) > 2 && args[0] == "keep":
		return keep(args[1], args[2], args[3:])
	case len(args) > 1 && args[0] == "stress":
		return runStress(ctx, args[1:])
	}
	return errUsage
}

func runStress(ctx context.Context, args []string) error {
	s := &stress{out: os.Stdout}
	flags := flag.NewFlagSet("stress", flag.ExitOnError)
	flags.IntVar(&s.runs, "runs", 30, "how often each package runs")
	flags.IntVar(&s.atOnce, "at-once", runtime.NumCPU()+12, "how many packages run at the same time (tests mostly wait)")
	busy := flags.Int("busy", runtime.NumCPU(), "how many endless loops compete with the tests for the CPU")
	if err := flags.Parse(args); err != nil || flags.NArg() != 1 {
		return errUsage
	}
	keepBusy(*busy)
	return s.run(ctx, flags.Arg(0))
}
