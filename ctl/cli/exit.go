// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"keelson.io/keelson/internal/cmdline"
)

// ErrDifferent is the result of a comparison that found a difference. The command has printed the difference.
var ErrDifferent = errors.New("the two sides differ")

// exitError gives an error an exit code other than 1.
type exitError struct {
	code int
	error
}

// Trouble gives an error the exit code 2, for a command whose exit code 1 is a result.
func Trouble(err error) error { return exitError{code: 2, error: err} }

// ExitCode returns the exit code for the error of a command.
func ExitCode(err error) int {
	if coded := (exitError{}); errors.As(err, &coded) {
		return coded.code
	}
	return 1
}

// Unwrap returns the error itself.
func (e exitError) Unwrap() error { return e.error }

// ComparisonError marks the error of a command that compares, for which exit code 1 means a difference.
func ComparisonError(err error) error {
	if err == nil || errors.Is(err, ErrDifferent) {
		return err
	}
	return Trouble(err)
}

// ErrFindings is the result of an examination that has printed errors.
var ErrFindings = errors.New("there are errors")

// PrintError writes each line of an error after "error: ", as kubectl does.
func PrintError(out io.Writer, err error) {
	out = &guard{out: out}
	for line := range strings.Lines(cmdline.Hide(err.Error())) {
		_, _ = fmt.Fprintln(out, "error:", strings.TrimSuffix(line, "\n"))
	}
}
