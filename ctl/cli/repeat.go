// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"keelson.io/keelson/internal/cmdline"
)

// paths are the flags that name files.
var paths = []string{
	"data-dir", "wal-dir", "snapshot", "encryption-config", "temp-dir", "cacert", "cert", "key", "s3-ca-file", "s3-credentials-file",
	"identity", "settings", "fallback", "etcd-wal", "kubeconfig", PodKubeconfigFlag, "certificate-authority", "client-certificate",
	"client-key", HistoryCAFlag,
}

// Repeat returns the flags that are set and wanted, quoted, for a command line that the user may run in another shell.
// Therefore it also has those that environment variables have set. It has no password and no token.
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
// working directory. A value that can't be repeated is replaced by a placeholder, such as YOUR_TOKEN. Without the flag,
// the command might reach another cluster, or act as another user.
func FlagWord(name, value string) string {
	if isSecret(name, value) || (slices.Contains(paths, name) && isPipe(value)) {
		return "--" + name + "=YOUR_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
	}
	isRelative := value != "" && !filepath.IsAbs(value) && !strings.Contains(value, "://")
	if isRelative && slices.Contains(paths, name) {
		if dir, err := os.Getwd(); err == nil {
			value = dir + string(filepath.Separator) + value // Join would resolve ".." without regard to links
		}
	}
	return cmdline.Quote("--" + name + "=" + value)
}

// isSecret says whether a flag's value is a token, or a URL with a password.
func isSecret(name, value string) bool {
	isURL := name == "server" || name == "proxy-url"
	return (name == "token" && value != "") || (isURL && strings.Contains(value, "@"))
}

// descriptor matches the paths that mean something else in each process.
var descriptor = regexp.MustCompile(`^/(dev/stdin|dev/fd/\d+|proc/[^/]+/fd/\d+)$`)

// isPipe says whether another command would not get the same content from a path.
func isPipe(path string) bool {
	info, err := os.Stat(path)
	return descriptor.MatchString(path) || (err == nil && info.Mode()&fs.ModeNamedPipe != 0)
}
