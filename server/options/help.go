// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"fmt"
	"io"
	"strings"
	"time"
)

const usage = `keelson is an etcd v3 server with a SQLite store, for Kubernetes control planes.

Usage:

  keelson [flags]
    Serve clients on http://localhost:2379 from ./default.keelson.

  keelson --version
    Show the versions.

  keelson --config-file FILE
    Read the settings from a YAML or JSON file in etcd's format. Flags and
    environment variables are then ignored, except for settings that have no
    key in that format, such as --client-crl-file. Durations are whole numbers
    of nanoseconds. Keys that only keelson has also accept a unit, as in 5s.

Flags have etcd's names and defaults. They start with one dash or two. Each flag
can also be set by an environment variable, such as ETCD_DATA_DIR for --data-dir.

The flags for backups and point-in-time recovery are in the section Snapshots.
`

// printHelp prints every option with its default.
func printHelp(out io.Writer) {
	fmt.Fprint(out, usage)
	for _, s := range (&Config{}).sections() {
		fmt.Fprintf(out, "\n%s:\n", s.title)
		for _, o := range s.options {
			if o.help == "" || o.name == noFlag {
				continue // a former flag, or a key of the file only
			}
			fmt.Fprintf(out, "  --%s '%s'\n    %s\n", o.name, o.defaultText(), o.help+o.remark())
		}
	}
}

// defaultText returns the option's default as a user would type it.
func (o option) defaultText() string {
	if o.shown != "" {
		return o.shown
	}
	text := o.value.String()
	if d, err := time.ParseDuration(text); err == nil && d != 0 {
		if strings.HasSuffix(text, "m0s") {
			text = strings.TrimSuffix(text, "0s")
		}
		if strings.HasSuffix(text, "h0m") {
			text = strings.TrimSuffix(text, "0m")
		}
	}
	return text
}

// remark says how an option differs from etcd's.
func (o option) remark() string {
	if o.ignored {
		return " Has no meaning in keelson: accepted with a warning."
	}
	return ""
}
