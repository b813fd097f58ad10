// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"keelson.io/keelson/internal/cmdline"
)

// Flags that the advice repeats. None has a secret.
var (
	sharedPaths = []string{"settings", "data-dir", "wal-dir", "temp-dir", "identity", "s3-ca-file", "s3-credentials-file"}
	sharedTexts = []string{
		"name", "initial-advertise-peer-urls", "initial-cluster", "initial-cluster-token",
		"s3-endpoint", "s3-region", "s3-bucket-lookup-type", "s3-role", "s3-role-endpoint",
	}
)

// RestoreFlags returns the words of a command that a restore needs, too, which that command advises.
func RestoreFlags(flags *pflag.FlagSet) (words []string) {
	flags.Visit(func(f *pflag.Flag) {
		for _, value := range sharedValues(f) {
			words = append(words, "--"+f.Name, cmdline.Quote(value))
		}
	})
	return words
}

// sharedValues returns the values of a flag for RestoreFlags, as they read in any working directory.
func sharedValues(f *pflag.Flag) []string {
	values := []string{f.Value.String()}
	list, isList := f.Value.(pflag.SliceValue)
	if isList {
		values = slices.Clone(list.GetSlice())
	}
	switch {
	case slices.Contains(sharedTexts, f.Name):
		return []string{strings.Join(values, ",")}
	case !slices.Contains(sharedPaths, f.Name):
		return nil
	}
	for i, path := range values {
		values[i] = cmdline.Absolute(path)
	}
	return values
}

// AbsoluteLocation returns a backup location as it reads in any working directory.
func AbsoluteLocation(arg string) string {
	if strings.HasPrefix(strings.ToLower(arg), s3Scheme) {
		return arg
	}
	return cmdline.Absolute(arg)
}
