// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"keelson.io/keelson/cmd/internal/options"
)

// unknown stands for a part of a value that the files don't decide. Unicode reserves it for use within a program.
const unknown = "\uffff"

func isUnknown(text string) bool { return strings.Contains(text, unknown) }

// atStart says where such parts come from.
const atStart = "is decided only when the member starts: by the kubelet, by systemd or by a shell"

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
		return fmt.Errorf("%s is not set, and the member's unit, which may set it, is not known: --settings also takes a unit's file",
			options.Variable(flag))
	case isDefault && flag == "data-dir" && !m.process.isKeelson():
		return fmt.Errorf("--%s is not set, and its default depends on the program and on its working directory", flag)
	case isDefault && flag == "data-dir":
		return m.known("name")
	}
	return nil
}

func (m *Member) errUnknown(flag string) error {
	if ambiguity := m.process.ambiguities[options.Variable(flag)]; ambiguity != "" {
		return fmt.Errorf("--%s is not known: %s", flag, ambiguity)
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
			return fmt.Errorf("write the value into %s: %w: %w", m.File, ErrUnchecked, m.errUnknown(flag))
		}
	}
	switch {
	case m.found.Fault == nil:
		return nil
	case m.partial:
		return fmt.Errorf("name the member's unit by --settings: keelson would not start with %s alone:\n%w", m.File, m.found.Fault)
	}
	return fmt.Errorf("correct %s: keelson would not start with it:\n%w", m.File, m.found.Fault)
}
