// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"
	"go.uber.org/zap"
	"go.uber.org/zap/zapgrpc"
	"google.golang.org/grpc/grpclog"

	"keelson.io/keelson/internal/cmdline"
	"keelson.io/keelson/server/memory"
	"keelson.io/keelson/server/options"
	"keelson.io/keelson/server/start"
)

// Main runs a member with the command line of this process, and ends the process if the member fails.
func Main() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	ctx, cancel := context.WithCancel(context.Background())
	var received os.Signal // once ctx has ended
	go func() {
		received = <-signals
		signal.Stop(signals) // a second signal ends the process at once
		cancel()
	}()
	args := os.Args
	os.Args = options.HideSecrets(os.Args) // /debug/vars and /debug/pprof/cmdline serve it without a user
	err := launch(ctx, args[1:])
	if damage := (start.DamageError{}); errors.As(err, &damage) && ctx.Err() == nil {
		err = cmdline.HideError(damage.Execute(args))
	}
	if err == nil && ctx.Err() != nil {
		endBy(received)
	}
	if err == nil || errors.Is(err, options.ErrPrinted) {
		return
	}
	for line := range strings.Lines(err.Error()) {
		if !strings.HasPrefix(line, "  keelsonctl ") { // a command is there to be copied
			line = "keelson: " + line
		}
		fmt.Fprintln(os.Stderr, strings.TrimSuffix(line, "\n"))
	}
	os.Exit(1)
}

// endBy ends the process by a signal that has stopped it, as etcd does. Supervisors take exit code 0 for the end of a
// removed member, and would not start this one again.
func endBy(s os.Signal) {
	if os.Getpid() == 1 {
		return // a container's first process can't end in this way
	}
	_ = syscall.Kill(os.Getpid(), s.(syscall.Signal)) // never refused
	time.Sleep(time.Second)                           // passes only if the process was started with SIGINT ignored
	os.Exit(128 + int(s.(syscall.Signal)))            // as a shell reports the signal
}

// config is the settings, and what this process derives from them.
type config struct {
	*options.Config
	parts memory.Parts // of MemoryBudget; see divideMemory
}

// parse reads the settings of this process.
func parse(args []string, out io.Writer) (*config, error) {
	c, err := options.Parse(args, os.Environ(), out)
	if err != nil {
		return nil, err
	}
	return &config{Config: c}, nil
}

// launch reads the command line and runs a node until ctx ends or the node fails.
func launch(ctx context.Context, args []string) error {
	c, err := parse(args, os.Stdout)
	if err != nil {
		return err
	}
	logger, err := newLogger(c, prometheus.DefaultRegisterer)
	if err != nil {
		return cmdline.HideError(err)
	}
	defer func() { _ = logger.Sync() }() // it only waits for the last lines
	for _, n := range c.Notes {
		logger.Log(n.Level, n.Text, n.Fields...)
	}
	rafthttp.ConnReadTimeout, rafthttp.ConnWriteTimeout = c.RaftReadTimeout, c.RaftWriteTimeout
	// By default, grpc prints errors to standard error, also what the JSON gateway says about its clients' requests.
	grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, io.Discard))
	if c.LogLevel == "debug" {
		grpclog.SetLoggerV2(zapgrpc.NewLogger(logger))
	}
	if err = run(ctx, c, logger); errors.As(err, new(start.DamageError)) {
		return start.DamageError{Err: cmdline.HideError(err)}
	}
	if err = cmdline.HideError(err); err != nil {
		logger.Error("keelson is exiting because of an error", zap.Error(err)) // Main also prints it as plain text
	} else {
		logger.Info("stopped")
	}
	return err
}
