// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/fill"
	"keelson.io/keelson/ctl/settings"
)

const settingsFlag = "settings"

// installFill adds --settings to the root command, and makes all commands below it take what they need from the
// settings. The usual files are looked for below the directory machine.
func installFill(root *cobra.Command, env *cli.Env, machine string) {
	file := root.PersistentFlags().String(settingsFlag, "",
		"Take missing flags from a member's `FILE`: its systemd unit, environment file, configuration file or static Pod manifest.")
	usualFiles := func() []string {
		if env.IsRelayed() { // they say nothing about a member that is reached through a Pod
			return nil
		}
		return settings.Find(machine)
	}
	for _, cmd := range leaves(root) {
		run := cmd.RunE
		if run == nil {
			continue
		}
		needs := env.Needs(cmd)
		if needs.Backups == nil {
			needs.Backups = env.Needs(cmd.Parent()).Backups
		}
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			filler := &fill.Filler{Flags: cmd.Flags(), UsualFiles: usualFiles, Err: env.Err, Warn: env.Warn}
			s := &supplier{env: env, needs: needs, filler: filler, file: *file}
			args, err := s.supply(cmd.Context(), args)
			switch {
			case err == nil:
				return run(cmd, args)
			case needs.Compares:
				return cli.Trouble(err)
			}
			return err
		}
	}
}

// supplier gives one command what it needs from the settings.
type supplier struct {
	env    *cli.Env
	needs  *cli.Needs
	filler *fill.Filler
	file   string // --settings
}

// supply sets the flags, and returns the arguments.
func (s *supplier) supply(ctx context.Context, args []string) (_ []string, err error) {
	s.env.Backups = s.lateLocation
	s.env.FindMember = s.lateConnection
	s.env.LocalWAL = s.filler.FindWAL
	s.env.LocalSettings = func() *settings.Member {
		s.filler.FindOrWarn()
		return s.filler.Member
	}
	if err := s.readSettings(ctx, args); err != nil {
		return nil, err
	}
	s.env.Settings = s.filler.Member
	if s.env.Settings == nil {
		return args, s.fillBackups(args)
	}
	for _, warning := range s.env.Settings.Warnings {
		s.env.Warn(warning)
	}
	takesLocation := s.needs.Location.Holds() || s.needs.OptionalLocation
	if len(args) == 0 && takesLocation {
		if args, err = s.defaultArguments(); err != nil {
			return nil, err
		}
	}
	if s.needs.FillFlags != nil {
		err = s.needs.FillFlags(s.filler)
	}
	return args, errors.Join(err, s.fillConnection(), s.fillBackups(args))
}

// readSettings reads the settings that the command is to take, if any.
func (s *supplier) readSettings(ctx context.Context, args []string) (err error) {
	f := s.filler
	switch {
	case f.Given(settingsFlag):
		if s.file == "" { // a variable of the shell may be unset
			return errors.New("--settings is empty. Pass a file, or omit the flag")
		}
		f.Member, err = settings.Read(settings.Locate(s.file))
		if err != nil {
			return fmt.Errorf("cannot use --settings: %w", err)
		}
	case s.needs.Location.Holds() && len(args) == 0:
		if err = f.Find(); err == nil && f.Member == nil {
			return errors.New("no backup location was passed, and no settings of a member were found in the usual places on this " +
				"machine. Pass the backup location as an argument, or pass the member's settings with --settings")
		}
	case s.needs.Node.Holds(), s.needs.DataDir && !f.Given(fill.DataDirFlag):
		err = f.Find()
	case s.needs.LocalMember:
		f.FindOrWarn()
	case s.needs.Member.Holds():
		s.env.Connection.FindSettings(ctx, f)
	}
	return err
}

// defaultArguments returns the arguments of a command that was given none.
func (s *supplier) defaultArguments() ([]string, error) {
	member := s.filler.Member
	location, err := s.filler.Location()
	if err == nil && location != "" && member.Snapshots.Location.Dir != "" {
		if _, err = os.Stat(location); err != nil { // root must not create the directory to which the member writes
			err = fmt.Errorf("cannot open the member's backup directory: %w", err)
		}
	}
	switch {
	case err != nil && s.needs.OptionalLocation:
		s.env.Warn(fmt.Sprintf("the member's backups are not used: %v", err))
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("%w. Pass the backup location as an argument", err)
	case location == "" && s.needs.OptionalLocation:
		return nil, nil
	case location == "":
		return nil, fmt.Errorf("the settings in %s contain no backup location. Pass the backup location as an argument", member.File)
	case s.needs.CheckLocation != nil:
		err = s.needs.CheckLocation()
	}
	return []string{location}, err
}

func (s *supplier) fillConnection() error {
	switch {
	case s.needs.FillConnection != nil:
		return s.needs.FillConnection(s.filler)
	case s.needs.Member.Holds():
		return s.env.Connection.FillEndpoints(s.filler)
	}
	return nil
}

// fillBackups fills the flags that reach some backup locations, and those that the command's flags name.
func (s *supplier) fillBackups(locations []string) error {
	if s.needs.Backups == nil {
		return nil
	}
	locations = slices.Clone(locations)
	for _, value := range s.needs.LocationFlags {
		locations = append(locations, *value)
	}
	return s.needs.Backups.Fill(s.filler, locations)
}

// lateLocation is cli.Env.Backups.
func (s *supplier) lateLocation() (string, error) {
	if err := s.filler.Find(); s.filler.Member == nil {
		return "", err
	}
	location, err := s.filler.Location()
	if err == nil {
		err = s.fillBackups([]string{location})
	}
	if err == nil {
		err = s.needs.Backups.CheckIdentity(s.filler)
	}
	return location, err
}

// lateConnection is cli.Env.FindMember.
func (s *supplier) lateConnection(ctx context.Context) {
	s.env.Connection.FindSettings(ctx, s.filler)
	if s.filler.Member == nil {
		return
	}
	if err := s.env.Connection.FillEndpointsIfKnown(s.filler); err != nil {
		s.env.Warn(err.Error())
	}
}
