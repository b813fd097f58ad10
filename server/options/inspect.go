// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"errors"

	"keelson.io/keelson/internal/cmdline"
)

// Inspection has the settings of another process. That may be an etcd, or may not start, and a command needs only some
// of its settings. So the faults are kept apart.
type Inspection struct {
	*Config
	// Texts has the values as they are written, by the names of the flags.
	Texts map[string]string
	// Invalid says why a flag's value was not taken. Config has the default in its place.
	Invalid map[string]error
	// Fault says why keelson would not start. It is nil if keelson would.
	Fault error
}

// Inspect is Parse for the settings of another process, which may see other files and addresses. It does not ask for
// the default host, and looks at no file but the configuration file, which it gets from read. It fails only if it
// can't read all settings.
func Inspect(args, environ []string, read func(path string) ([]byte, error)) (*Inspection, error) {
	l := newCommandLine()
	if err := l.parseArgs(args); err != nil || l.config.printVersion {
		return nil, errors.New("the member's flags include --help or --version, so the member would not start. Remove that flag")
	}
	l = l.parseRest(environ, read)
	if l.unread != nil {
		return nil, cmdline.HideError(l.unread)
	}
	l.config.inspected = true
	l.fault(l.config.complete())
	found := &Inspection{Config: l.config, Texts: map[string]string{}, Invalid: map[string]error{}}
	found.Fault = cmdline.HideError(errors.Join(l.faults...))
	for name, written := range l.written {
		found.Texts[name] = written.text
	}
	for name, err := range l.invalid {
		found.Invalid[name] = cmdline.HideError(err)
	}
	return found, nil
}

// Variable returns the name of a flag's environment variable.
func Variable(flagName string) string { return variable(flagName) }
