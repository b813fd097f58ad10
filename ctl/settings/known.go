// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"keelson.io/keelson/server/options"
)

// unknown stands for a part of a value that the files don't decide. Unicode reserves it for use within a program.
const unknown = "\uffff"

func isUnknown(text string) bool { return strings.Contains(text, unknown) }

// atStart says where such parts come from.
const atStart = "is only known when the member starts, because the kubelet, systemd or a shell fills it in"

// Known returns nil if the settings with these flags' names have the member's values. Otherwise it says why not.
func (m *Member) Known(flags ...string) error {
	for _, flag := range flags {
		if err := m.known(flag); err != nil {
			return err
		}
	}
	return nil
}

func (m *Member) known(flag string) error {
	text := m.found.Texts[flag]
	isDefault := text == ""
	setByUnits := flag == "name" || flag == "data-dir"
	unitMayAdd := m.partial && m.ConfigFile == ""
	switch {
	case isUnknown(text):
		return m.errUnknown(flag)
	case m.found.Invalid[flag] != nil:
		return m.found.Invalid[flag]
	case isDefault && setByUnits && unitMayAdd:
		return fmt.Errorf("%s is not set in this file, but may be set by the member's systemd unit (--settings also accepts a unit file)",
			options.Variable(flag))
	case isDefault && flag == "data-dir" && !m.process.isKeelson():
		return fmt.Errorf("--%s is not set, and keelsonctl cannot determine its default, "+
			"which depends on the server program and its working directory", flag)
	case isDefault && flag == "data-dir":
		return m.known("name")
	}
	return nil
}

func (m *Member) errUnknown(flag string) error {
	if ambiguity := m.process.ambiguities[options.Variable(flag)]; ambiguity != "" {
		return fmt.Errorf("the value of --%s is unknown because of %s", flag, ambiguity)
	}
	return fmt.Errorf("the value of --%s %s", flag, atStart)
}

// ErrUnchecked says that a value is not known, so that the settings may be valid.
var ErrUnchecked = errors.New("the settings can't be checked")

// Validate returns why keelson would not start with the settings, or why that can't be checked. It is nil if keelson
// accepts them. Of the files that they name, it looks only at the configuration file.
func (m *Member) Validate() error {
	for _, flag := range slices.Sorted(maps.Keys(m.found.Texts)) {
		if isUnknown(m.found.Texts[flag]) {
			return fmt.Errorf("%w, because %w. Write the literal value into %s", ErrUnchecked, m.errUnknown(flag), m.File)
		}
	}
	switch {
	case m.found.Fault == nil:
		return nil
	case m.partial:
		return fmt.Errorf("keelson would not start with the settings in %s, but this file may contain only some of the member's "+
			"settings. Pass the member's systemd unit with --settings. keelson reports:\n%w", m.File, m.found.Fault)
	}
	return fmt.Errorf("keelson would not start with the settings in %s. Correct these problems:\n%w", m.File, m.found.Fault)
}
