// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package revert

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/service"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/internal/cmdline"
	"keelson.io/keelson/registry/object"
)

// A command that connects through kube-apiserver never takes the member's encryption keys or its keys for the backups.
// If the plan needs them, this file names the command that the user can run on the member's node instead.

// nodeFlags select objects, and mean the same on every machine.
var nodeFlags = []string{
	"by", "selector", "include", "exclude", "include-unknown", "force", "prune", "prefix", "restore-status", "without-status",
}

// adviseNode says what the plan lacks on this machine, if the node may have it. err is the error with which the
// planning has ended, or nil.
func (c *command) adviseNode(w *work, err error) {
	lacksKey := errors.Is(err, object.ErrEncrypted) || w.hasUndecrypted()
	cannotReadBackups := w.Objects.Backups.Err != nil || errors.Is(err, archive.ErrNoKey)
	lacksBackups := cannotReadBackups || (w.WantedBackups && !w.Objects.Backups.None)
	readsFiles := c.From.Kind != source.Member // which the node does not have
	if !c.IsRelayed() || readsFiles || (!lacksKey && !lacksBackups) {
		return
	}
	var lines, placeholders []string
	if lacksBackups {
		lines = append(lines, "The plan needs backups. On this machine, pass their location with --fallback, and your own keys for them.")
	}
	if lacksKey {
		lines = append(lines, "The plan needs encryption keys. On this machine, pass your own copy of them with --encryption-config. "+
			"The plugin of a KMS can only be reached on a control plane node. With the history service, you need neither ("+service.Guide+").")
	}
	command := c.portableCommand("keelsonctl", w)
	if lacksKey || c.flags.Changed("encryption-config") {
		command += " --encryption-config ENCRYPTION_CONFIG"
		placeholders = append(placeholders, "Replace ENCRYPTION_CONFIG with the file of kube-apiserver's --encryption-provider-config.")
	}
	// The node of a named Pod may belong to a management cluster, whose own datastore keelsonctl would find there.
	if c.flags.Changed(cli.PodFlag) {
		command += " --kubeconfig KUBECONFIG"
		placeholders = append(placeholders, "Replace KUBECONFIG with a kubeconfig of the cluster that has the objects. If the members "+
			"are not the node's own, also pass their --endpoints and certificates, and the backup location with --fallback.")
	}
	lines = append(lines, "You can also run this command as root on a node that runs keelson:", "  "+command)
	c.sayOnce(append(lines, placeholders...)...)
}

// hasUndecrypted says whether the plan can't take a step, or look for dependents, because it lacks an encryption key.
func (w *work) hasUndecrypted() bool {
	return w.Plan != nil && len(w.Unread) > 0 && w.MetEncrypted
}

// portableCommand returns the typed command as a dry run, without what depends on this machine: its files, its time
// zone and the namespace of its context.
func (c *command) portableCommand(program string, w *work) string {
	words := []string{program, c.name}
	for _, arg := range w.args {
		words = append(words, cmdline.Quote(arg))
	}
	for _, id := range c.ids {
		words = append(words, fmt.Sprint(id))
	}
	if len(c.ids) == 0 {
		words = slices.Concat(words, absolute(w.point.Flag, w.Since), absolute("until", w.Until))
	}
	if c.Namespace == "" {
		words = append(words, "-A")
	} else {
		words = append(words, "-n", cmdline.Quote(c.Namespace))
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
