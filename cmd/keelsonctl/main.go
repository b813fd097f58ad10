// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"keelson.io/keelson/cmd/internal/setting"
)

func main() {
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
	s := streams{in: os.Stdin, out: os.Stdout, err: os.Stderr}
	if terminal(s.out) == nil {
		s.out = pipe{os.Stdout, end}
	}
	os.Exit(execute(ctx, os.Args[1:], s))
}

// pipe is a standard output whose reader may go before the end, as head(1) does. The command then ends.
type pipe struct {
	io.Writer
	end context.CancelCauseFunc
}

var errNoReader = errors.New("nobody reads the output any longer")

// Write implements io.Writer.
func (p pipe) Write(data []byte) (int, error) {
	n, err := p.Writer.Write(data)
	if errors.Is(err, syscall.EPIPE) {
		p.end(errNoReader)
	}
	return n, err
}

// execute runs the command that args name, and returns the exit code.
func execute(ctx context.Context, args []string, s streams) int {
	root := newRoot(s)
	args, err := cleanArguments(args)
	if err == nil {
		root.SetArgs(args)
		err = root.ExecuteContext(ctx)
	}
	if err == nil {
		return 0
	}
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("%w: %s", err, checkMajority)
	}
	if !errors.Is(err, errDifferent) && !errors.Is(err, errFindings) && !errors.Is(context.Cause(ctx), errNoReader) {
		printError(s.err, err)
	}
	if coded := (exitError{}); errors.As(err, &coded) {
		return coded.code
	}
	return 1
}

// printError writes each line of an error after "error: ", as kubectl does.
func printError(out io.Writer, err error) {
	for line := range strings.Lines(setting.Hide(err.Error())) {
		fmt.Fprintln(out, "error:", strings.TrimSuffix(line, "\n"))
	}
}

// errDifferent is the result of a comparison that found a difference. The command has printed the difference.
var errDifferent = errors.New("the two sides differ")

// exitError gives an error an exit code other than 1.
type exitError struct {
	code int
	error
}

// Unwrap returns the error itself.
func (e exitError) Unwrap() error { return e.error }

// comparisonError marks the error of a command that compares, for which exit code 1 means a difference.
func comparisonError(err error) error {
	if err == nil || errors.Is(err, errDifferent) {
		return err
	}
	return exitError{code: 2, error: err}
}
