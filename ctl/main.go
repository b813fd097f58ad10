// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/connect"
)

// Main runs the command line of this process, and ends the process with the exit code of the command.
func Main() {
	// A second Ctrl-C ends the process at once. Nothing else does, because large temporary files would stay: no second
	// SIGTERM, since timeout(1) always sends two, no lost terminal, and no reader of the output that has gone.
	signals := []os.Signal{syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // nohup(1) ignores it
		signals = append(signals, syscall.SIGHUP)
	}
	signal.Ignore(syscall.SIGPIPE)
	ctx, stop := signal.NotifyContext(context.Background(), signals...)
	defer stop()
	ctx, stopInterrupt := signal.NotifyContext(ctx, os.Interrupt)
	context.AfterFunc(ctx, stopInterrupt)
	ctx, end := context.WithCancelCause(ctx)
	s := cli.Streams{In: os.Stdin, Out: os.Stdout, Err: os.Stderr}
	if cli.Terminal(s.Out) == nil {
		s.Out = cli.NewPipe(ctx, os.Stdout, end)
	}
	os.Exit(execute(ctx, os.Args, s))
}

// execute runs the command of a command line, which begins with the program, and returns the exit code.
func execute(ctx context.Context, commandLine []string, s cli.Streams) int {
	s = s.Guarded()
	defer cli.EraseStatus()
	args, isPlugin := pluginArguments(commandLine)
	root := newRoot(s, isPlugin)
	args, err := cleanArguments(args)
	if err == nil {
		root.SetArgs(args)
		err = root.ExecuteContext(ctx)
	}
	if err == nil {
		return 0
	}
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("%w. If this keeps happening, %s", err, connect.CheckMajority)
	}
	if !errors.Is(err, cli.ErrDifferent) && !errors.Is(err, cli.ErrFindings) && !errors.Is(context.Cause(ctx), cli.ErrNoReader) {
		cli.PrintError(s.Err, err)
	}
	return cli.ExitCode(err)
}
