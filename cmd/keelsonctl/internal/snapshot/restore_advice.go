// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"strings"

	"keelson.io/keelson/cmd/keelsonctl/internal/source"
	"keelson.io/keelson/internal/backup/catalog"
	"keelson.io/keelson/internal/shell"
)

// adviceFor returns catalog.LeftOut.How with a whole command. Without a location, that command takes the one in the
// settings.
func (r *restoration) adviceFor(left catalog.LeftOut, backups *catalog.Catalog, location string) string {
	words := []string{"keelsonctl snapshot restore"}
	if location != "" {
		words = append(words, shell.Quote(location))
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
		how += ", and add their private key by --identity"
	}
	return how + ": " + strings.Join(words, " ")
}
