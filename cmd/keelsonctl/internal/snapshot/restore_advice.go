// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"keelson.io/keelson/internal/backup/catalog"
	"keelson.io/keelson/internal/shell"
)

// Flags that the advice repeats. None has a secret.
var (
	sharedPaths = []string{"settings", "data-dir", "wal-dir", "temp-dir", "identity", "s3-ca-file", "s3-credentials-file"}
	sharedTexts = []string{
		"name", "initial-advertise-peer-urls", "initial-cluster", "initial-cluster-token",
		"s3-endpoint", "s3-region", "s3-bucket-lookup-type", "s3-role", "s3-role-endpoint",
	}
)

// adviceFor returns catalog.LeftOut.How with a whole command. Without a place, that takes the backup location from the
// settings. It names the timeline, because "latest" is the restored cluster as soon as that runs.
func (r *restoration) adviceFor(left catalog.LeftOut, backups *catalog.Catalog, place string) string {
	words := []string{"keelsonctl snapshot restore"}
	if place != "" {
		words = append(words, shell.Quote(place))
	}
	if left.Timeline == 0 {
		words = append(words, fmt.Sprint("--at rev:", left.Revision))
	} else {
		words = append(words, fmt.Sprintf("--timeline %s --at latest", left.Timeline))
	}
	r.flags.Visit(func(f *pflag.Flag) {
		for _, value := range sharedValues(f) {
			words = append(words, "--"+f.Name, shell.Quote(value))
		}
	})
	if r.cluster.Alone {
		words = append(words, "--alone")
	}
	if r.clone {
		words = append(words, "--clone")
	}
	how := "the backups into an empty data directory"
	encrypted := len(backups.Snapshots[len(backups.Snapshots)-1].Recipients) > 0
	if encrypted && !r.flags.Changed("identity") {
		how += ", and add their private key by --identity"
	}
	return how + ": " + strings.Join(words, " ")
}

// placeOf returns the backup location of an argument, as it reads in any working directory.
func placeOf(arg string, namesSnapshot bool) string {
	if !strings.HasPrefix(arg, "s3://") {
		if whole, err := filepath.Abs(arg); err == nil {
			arg = whole
		}
	}
	if i := strings.LastIndex(arg, "/"); namesSnapshot && i > 0 {
		return arg[:i]
	}
	return arg
}

// sharedValues returns the values of a flag for adviceFor, as they read in any working directory.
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
		if whole, err := filepath.Abs(path); err == nil && path != "" {
			values[i] = whole
		}
	}
	return values
}
