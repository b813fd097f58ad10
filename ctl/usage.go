// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"keelson.io/keelson/internal/cmdline"
)

// usageError adds to an error in a command line where the right one is explained.
func usageError(cmd *cobra.Command, err error) error {
	hint := fmt.Sprintf("See '%s --help' for usage.", cmd.CommandPath())
	return fmt.Errorf("%w\n%s", err, hint)
}

// tilde matches a flag whose directory begins with ~. A shell does not expand it after the equals sign.
var tilde = regexp.MustCompile(`^(--(?:[a-z-]+-dir|to))=~(/|$)`)

// cleanArguments returns the arguments without the carriage return that a script from Windows adds to the last one. It
// refuses those that would create a directory with the name ~.
func cleanArguments(args []string) ([]string, error) {
	clean := make([]string, len(args))
	for i, arg := range args {
		if found := tilde.FindStringSubmatch(arg); found != nil {
			return nil, fmt.Errorf("the shell did not expand the ~ in the value of %s. "+
				"Replace the = with a space, or replace the ~ with $HOME",
				found[1])
		}
		clean[i] = strings.TrimSuffix(arg, "\r")
	}
	return clean, nil
}

// flagError is the usageError of a flag. It leaves out the value of an unknown flag, which may be a password.
func flagError(cmd *cobra.Command, err error) error {
	// In "keelsonctl restore --at latest", the flag is unknown only because the command is.
	if cmd.HasSubCommands() && cmd.Flags().NArg() > 0 {
		return usageError(cmd, refuseUnknownCommand(cmd, cmd.Flags().Args()))
	}
	var unknown *pflag.NotExistError
	var syntax *pflag.InvalidSyntaxError
	switch {
	case errors.As(err, &unknown) && unknown.GetSpecifiedShortnames() != "":
		err = fmt.Errorf("unknown shorthand flag: -%s. Long flags begin with two dashes", unknown.GetSpecifiedName())
	case unknown != nil:
		err = fmt.Errorf("unknown flag: --%s", cmdline.Name(unknown.GetSpecifiedName()))
	case errors.As(err, &syntax):
		err = fmt.Errorf("bad flag syntax: %s", cmdline.Name(syntax.GetSpecifiedFlag()))
	}
	return usageError(cmd, err)
}

// explainArguments makes a command, and all below it, return usageErrors for wrong arguments.
func explainArguments(cmd *cobra.Command) {
	if check := cmd.Args; check != nil {
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			if err := check(cmd, args); err != nil {
				return usageError(cmd, err)
			}
			return nil
		}
	}
	for _, sub := range cmd.Commands() {
		explainArguments(sub)
	}
}
