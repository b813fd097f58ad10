// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"keelson.io/keelson/cmd/keelsonctl/internal/cli"
	"keelson.io/keelson/cmd/keelsonctl/versions"
	"keelson.io/keelson/internal/shell"
	"keelson.io/keelson/registry/object"
	"keelson.io/keelson/sqlstore/archive"
)

// A command that connects through kube-apiserver never takes the member's encryption keys or its keys for the backups.
// If the plan needs them, this file names the command that the user can run on the member's node instead.

// nodeFlags select objects, and mean the same on every machine.
var nodeFlags = []string{"by", "selector", "include", "exclude", "include-unknown", "force", "prune", "prefix", "timeline"}

// encryptionPlaceholder stands for the path of the EncryptionConfiguration on the node.
const encryptionPlaceholder = "ENCRYPTION_CONFIG"

// adviseNode prints the command for the node if the plan lacks something that the node may have. err is the error with
// which the planning has ended, or nil.
func (c *command) adviseNode(w *work, args []string, since point, err error) {
	lacksKey := errors.Is(err, object.ErrEncrypted) || w.hasUndecrypted()
	cannotReadBackups := w.objects.Backups.Err != nil || errors.Is(err, archive.ErrNoKey)
	lacksBackups := cannotReadBackups || (w.wantedBackups && !w.objects.Backups.None)
	if !c.IsRelayed() || (!lacksKey && !lacksBackups) {
		return
	}
	command := c.commandForNode(w, args, since)
	var lines []string
	if lacksBackups {
		lines = append(lines, "The plan needs backups. On this machine, pass their location with --fallback, and your own keys for them.")
	}
	if lacksKey {
		lines = append(lines, "The plan needs encryption keys. On this machine, pass your own copy of them with --encryption-config. "+
			"The plugin of a KMS can only be reached on a control plane node.")
	}
	lines = append(lines, "You can also run this command as root on a node that runs keelson:")
	if lacksKey || c.flags.Changed("encryption-config") {
		c.sayOnce(append(lines, "  "+command+" --encryption-config "+encryptionPlaceholder,
			"Replace "+encryptionPlaceholder+" with the file of kube-apiserver's --encryption-provider-config.")...)
		return
	}
	c.sayOnce(append(lines, "  "+command)...)
}

// hasUndecrypted says whether the plan can't take a step, or look for dependents, because it lacks an encryption key.
func (w *work) hasUndecrypted() bool {
	return w.Plan != nil && len(w.Unread) > 0 && w.metEncrypted
}

// commandForNode returns the typed command as a dry run, without what depends on this machine: its files, its time zone
// and the namespace of its context.
func (c *command) commandForNode(w *work, args []string, since point) string {
	words := []string{"keelsonctl undelete"}
	if c.reverts {
		words = []string{"keelsonctl revert"}
	}
	for _, arg := range args {
		words = append(words, shell.Quote(arg))
	}
	words = slices.Concat(words, absolute(since.flag, w.since), absolute("until", w.until))
	if c.Namespace == "" {
		words = append(words, "-A")
	} else {
		words = append(words, "-n", shell.Quote(c.Namespace))
	}
	words = append(words, cli.Repeat(c.flags, func(name string) bool { return slices.Contains(nodeFlags, name) })...)
	return strings.Join(append(words, "--dry-run"), " ")
}

// absolute returns a flag with a point in time that means the same at any time and in any time zone.
func absolute(flag string, m versions.Moment) []string {
	switch {
	case m == versions.Moment{}:
		return nil
	case m.Time.IsZero():
		return []string{"--" + flag, fmt.Sprint("rev:", m.Revision)}
	}
	return []string{"--" + flag, m.Time.UTC().Format(time.RFC3339Nano)}
}
