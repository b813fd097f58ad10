// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package fill

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/pflag"

	"keelson.io/keelson/ctl/settings"
)

// Filler fills the flags of one command.
type Filler struct {
	// Flags are those of the command, after the command line was parsed.
	Flags *pflag.FlagSet
	// UsualFiles returns the settings that this machine has.
	UsualFiles func() []string
	// Err is told which of the usual files is used.
	Err  io.Writer
	Warn func(text string)

	// Member is nil until the settings are read.
	Member *settings.Member
}

// Find reads the usual file of this machine, unless settings were read already. If the machine has no such file, Member
// stays nil.
func (f *Filler) Find() (err error) {
	if f.Member != nil {
		return nil
	}
	files := f.UsualFiles()
	switch {
	case len(files) == 0:
		return nil
	case len(files) > 1:
		return fmt.Errorf("this machine has settings for more than one member (%s). Select the member with --settings",
			strings.Join(files, " and "))
	}
	f.Member, err = settings.Read(files[0])
	if errors.Is(err, settings.ErrUnitRemoved) {
		return errors.Unwrap(err) // without the name of the drop-in
	}
	if err != nil {
		return fmt.Errorf("cannot read the settings of this machine's member: %w. Run the command as root, "+
			"pass a readable file with --settings, or pass flags such as --data-dir explicitly", err)
	}
	_, _ = fmt.Fprintln(f.Err, "using the settings in", files[0]) // no command fails because nobody reads this
	return nil
}

// FindOrWarn is Find for a command that has its own error if it lacks the settings.
func (f *Filler) FindOrWarn() {
	if err := f.Find(); err != nil {
		f.Warn(err.Error())
	}
}
