// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"strings"

	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/internal/cmdline"
)

const restoreCommand = "keelsonctl snapshot restore"

// describeLeftOut puts the command of adviceFor on a line of its own.
func describeLeftOut(left catalog.LeftOut) string {
	return strings.Replace(left.String(), ": "+restoreCommand, ":\n  "+restoreCommand, 1)
}

// adviceFor returns catalog.LeftOut.How with a whole command. Without a location, that command takes the one in the
// settings.
func (r *restoration) adviceFor(left catalog.LeftOut, backups *catalog.Catalog, location string) string {
	words := []string{restoreCommand}
	if location != "" {
		words = append(words, cmdline.Quote(location))
	}
	words = append(words, catalog.LastWriteFlags(left.Timeline, left.Revision))
	words = append(words, source.RestoreFlags(r.flags)...)
	if r.restart {
		words = append(words, "--restart")
	} else if r.cluster.Alone {
		words = append(words, "--alone")
	}
	if r.clone {
		words = append(words, "--clone")
	}
	how := "the backups into an empty data directory"
	if r.restart {
		how = "the backups"
	}
	encrypted := len(backups.Snapshots[len(backups.Snapshots)-1].Recipients) > 0
	if encrypted && !r.flags.Changed("identity") {
		how += ", and pass their private key with --identity"
	}
	return how + ": " + strings.Join(words, " ")
}
