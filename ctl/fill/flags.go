// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package fill

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/spf13/pflag"

	"keelson.io/keelson/ctl/settings"
	"keelson.io/keelson/internal/cmdline"
)

// FromSettings is the annotation of a flag that the member's settings have set.
const FromSettings = "from-settings"

// flag returns a flag of the command. An unknown name is a bug in the program, so it causes a panic.
func (f *Filler) flag(name string) *pflag.Flag {
	flag := f.Flags.Lookup(name)
	if flag == nil {
		panic("the command fills --" + name + ", but has no such flag")
	}
	return flag
}

// Given says whether one of some flags is set.
func (f *Filler) Given(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return f.flag(name).Changed })
}

// InEnvironment says whether the user has set one of some environment variables.
func InEnvironment(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return cmdline.Clean(os.Getenv(name)) != "" })
}

// Set sets a flag as the command line would, if the user has left it out.
func (f *Filler) Set(name, value string) error {
	if f.Given(name) || value == "" {
		return nil
	}
	return errors.Join(f.Flags.Set(name, value), f.Flags.SetAnnotation(name, FromSettings, []string{"true"}))
}

// SetPath is Set for a path as the member sees it.
func (f *Filler) SetPath(name, path string) error {
	if f.Given(name) {
		return nil
	}
	path, err := f.Member.Path(path)
	if err != nil {
		return f.AskForFlag(name, err)
	}
	return f.Set(name, path)
}

// SetDefault replaces the default of a flag by the setting with the same name.
func (f *Filler) SetDefault(name, value string) error {
	if f.Given(name) {
		return nil
	}
	if err := f.Need(name, name); err != nil {
		return err
	}
	return f.flag(name).Value.Set(value)
}

// Need returns an error if a flag is to come from a setting that is not known.
func (f *Filler) Need(name, setting string) error {
	if f.Given(name) {
		return nil
	}
	if err := f.Member.Known(setting); err != nil {
		return f.AskForFlag(name, err)
	}
	return nil
}

// Take is Set for the value of a setting, which must be known.
func (f *Filler) Take(name, setting, value string) error {
	if err := f.Need(name, setting); err != nil {
		return err
	}
	return f.Set(name, value)
}

// TakeFile is Take for the path of a file that the command will read.
func (f *Filler) TakeFile(name, setting, path string) error {
	if f.Given(name) {
		return nil
	}
	if err := f.Need(name, setting); err != nil {
		return err
	}
	if err := f.SetPath(name, path); err != nil {
		return err
	}
	if err := settings.CheckFile(f.flag(name).Value.String()); err != nil {
		return f.AskForFlag(name, err)
	}
	return nil
}

// AskForFlag returns the error for a flag that the settings can't fill.
func (f *Filler) AskForFlag(name string, cause error) error {
	return fmt.Errorf("cannot determine --%s from the settings in %s: %w. Pass --%[1]s explicitly", name, f.Member.File, cause)
}
