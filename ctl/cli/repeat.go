// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"keelson.io/keelson/internal/cmdline"
)

// paths are the flags that name files.
var paths = []string{
	"data-dir", "wal-dir", "snapshot", "encryption-config", "temp-dir", "cacert", "cert", "key", "s3-ca-file", "s3-credentials-file",
	"identity", "settings", "fallback", "etcd-wal", "kubeconfig", PodKubeconfigFlag,
}

// Repeat returns the flags that are set and wanted, quoted, for a command line that the user may run in another shell.
// Therefore it also has those that environment variables have set. It has no password.
func Repeat(flags *pflag.FlagSet, wanted func(name string) bool) (words []string) {
	flags.VisitAll(func(f *pflag.Flag) {
		if !f.Changed || f.Name == "password" || !wanted(f.Name) {
			return
		}
		values := []string{f.Value.String()}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			values = list.GetSlice()
		}
		if f.Value.Type() != "stringArray" { // which is not split at commas
			values = []string{strings.Join(values, ",")}
		}
		for _, value := range values {
			if f.Name == "user" {
				value, _, _ = strings.Cut(value, ":")
			}
			words = append(words, FlagWord(f.Name, value))
		}
	})
	return words
}

// FlagWord returns a flag with its value, quoted. A path is made absolute, since the other shell may have another
// working directory.
func FlagWord(name, value string) string {
	isRelative := value != "" && !filepath.IsAbs(value) && !strings.Contains(value, "://")
	if isRelative && slices.Contains(paths, name) {
		if dir, err := os.Getwd(); err == nil {
			value = dir + string(filepath.Separator) + value // Join would resolve ".." without regard to links
		}
	}
	return cmdline.Quote("--" + name + "=" + value)
}
