// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/settings"
)

// rules say what a command takes beyond the connection and the flags for S3, which every command takes that has them.
type rules struct {
	argument locationArgument
	member   func(*filler) error
	needsDir bool // it fails without --data-dir
	isLocal  bool // it only connects to this machine's member
	onNode   bool // it stops or starts the member, as others do with --restart
	asksLate bool // it uses --endpoints only after cli.Env.FindMember
	compares bool // its exit code 1 is a result
}

// locationArgument says whether a command's argument is the member's backup location, if it is left out.
type locationArgument int

const (
	noLocation locationArgument = iota
	optionalLocation
	requiredLocation
)

// commands has the rules by the commands' names. "snapshot save" and "snapshot prune" add and remove backups, so the
// user names their backup location. For the commands that read objects, --data-dir means a member that does not run.
var commands = map[string]rules{
	"doctor":            {member: (*filler).forDoctor, compares: true},
	"recover":           {argument: optionalLocation, member: (*filler).forRecover, needsDir: true},
	"snapshot ls":       {argument: requiredLocation},
	"snapshot rehearse": {argument: requiredLocation},
	"snapshot restore":  {argument: requiredLocation, member: (*filler).forRestore, asksLate: true},
	"snapshot promote":  {argument: optionalLocation, member: (*filler).initialMember, needsDir: true},
	"snapshot confirm":  {member: (*filler).directories, needsDir: true},
	"node stop":         {onNode: true},
	"node start":        {onNode: true},
	"node join":         {onNode: true},
	"relay":             {isLocal: true},
	"diff":              {compares: true},
	"snapshot diff":     {compares: true},
	"migrate verify":    {compares: true},
}

// installFill adds --settings to the root command, and makes all commands below it take the settings. The usual files
// are looked for below the directory machine.
func installFill(root *cobra.Command, env *cli.Env, machine string) {
	root.PersistentFlags().String("settings", "", "Take missing flags from a member's `FILE`: its systemd unit, environment file, configuration file or static Pod manifest.")
	var install func(cmd *cobra.Command)
	install = func(cmd *cobra.Command) {
		for _, sub := range cmd.Commands() {
			install(sub)
		}
		if cmd.RunE != nil && !cmd.HasSubCommands() {
			f := &filler{env: env, machine: machine, rules: commands[cli.Subcommand(cmd)]}
			f.wrap(cmd)
		}
	}
	install(root)
}

// filler fills one command.
type filler struct {
	rules
	env     *cli.Env
	machine string
	flags   *pflag.FlagSet
	m       *settings.Member // once the settings are read
}

func (f *filler) wrap(cmd *cobra.Command) {
	if f.argument == requiredLocation {
		cmd.Args = cobra.MaximumNArgs(1) // fill refuses to go on without one
	}
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		f.flags = cmd.Flags()
		f.env.Backups = f.lateLocation
		f.env.FindMember = f.lateConnection
		f.env.LocalWAL = f.lateWAL
		args, err := f.fill(cmd.Context(), args)
		switch {
		case err == nil:
			return run(cmd, args)
		case f.compares:
			return cli.Trouble(err)
		}
		return err
	}
}

// fill sets the flags, and returns the arguments.
func (f *filler) fill(ctx context.Context, args []string) (_ []string, err error) {
	if f.argument == requiredLocation && f.given("etcd-wal") { // a WAL may need no snapshot
		f.argument = noLocation
	}
	if err := f.choose(ctx, args); err != nil {
		return nil, err
	}
	f.env.Settings = f.m
	if f.m == nil {
		return args, f.reachBucket(args)
	}
	for _, warning := range f.m.Warnings {
		f.env.Warn(warning)
	}
	if len(args) == 0 && f.argument != noLocation {
		if args, err = f.defaultArguments(); err != nil {
			return nil, err
		}
	}
	if f.member != nil {
		err = f.member(f)
	}
	return args, errors.Join(err, f.connection(args), f.reachBucket(args))
}

// choose reads the settings that the command is to take, if any.
func (f *filler) choose(ctx context.Context, args []string) (err error) {
	switch {
	case f.given("settings"):
		if f.text("settings") == "" { // a variable of the shell may be unset
			return errors.New("--settings is empty. Pass a file, or omit the flag")
		}
		f.m, err = settings.Read(settings.Locate(f.text("settings")))
		if err != nil {
			return fmt.Errorf("cannot use --settings: %w", err)
		}
	case f.argument == requiredLocation && len(args) == 0:
		if err = f.find(); err == nil && f.m == nil {
			return errors.New("no backup location was passed, and no settings of a member were found in the usual places on this " +
				"machine. Pass the backup location as an argument, or pass the member's settings with --settings")
		}
	case f.onNode, f.restarts(), f.needsDir && !f.given("data-dir"):
		err = f.find()
	case f.isLocal:
		f.findOrWarn()
	case f.asksMember() && len(f.usualFiles()) > 0 && f.env.Connection.Fails(ctx):
		f.findOrWarn()
	}
	return err
}

// usualFiles returns the settings that this machine has. They say nothing about a member that is reached through a Pod.
func (f *filler) usualFiles() []string {
	if f.env.IsRelayed() {
		return nil
	}
	return settings.Find(f.machine)
}

// find reads the usual file of this machine, if there is one.
func (f *filler) find() (err error) {
	files := f.usualFiles()
	switch {
	case len(files) == 0:
		return nil
	case len(files) > 1:
		return fmt.Errorf("this machine has settings for more than one member (%s). Select the member with --settings",
			strings.Join(files, " and "))
	}
	f.m, err = settings.Read(files[0])
	if errors.Is(err, settings.ErrUnitRemoved) {
		return errors.Unwrap(err) // without the name of the drop-in
	}
	if err != nil {
		return fmt.Errorf("cannot read the settings of this machine's member: %w. Run the command as root, "+
			"pass a readable file with --settings, or pass flags such as --data-dir explicitly", err)
	}
	_, _ = fmt.Fprintln(f.env.Err, "using the settings in", files[0]) // no command fails because nobody reads this
	return nil
}

// findOrWarn is find for a command that has its own error if it lacks the settings.
func (f *filler) findOrWarn() {
	if err := f.find(); err != nil {
		f.env.Warn(err.Error())
	}
}

func (f *filler) restarts() bool { return f.text("restart") == "true" }

func (f *filler) has(name string) bool { return f.flags.Lookup(name) != nil }

// given says whether one of some flags is set.
func (f *filler) given(names ...string) bool { return slices.ContainsFunc(names, f.flags.Changed) }

// text returns the value of a flag. It is empty if the command has no such flag.
func (f *filler) text(name string) string {
	if !f.has(name) {
		return ""
	}
	return f.flags.Lookup(name).Value.String()
}

// set sets a flag as the command line would, if the command has it and the user has left it out.
func (f *filler) set(name, value string) error {
	if value == "" || !f.has(name) || f.given(name) {
		return nil
	}
	return errors.Join(f.flags.Set(name, value), f.flags.SetAnnotation(name, cli.FromSettings, []string{"true"}))
}

// setPath is set for a path as the member sees it.
func (f *filler) setPath(name, path string) error {
	if !f.has(name) || f.given(name) {
		return nil
	}
	path, err := f.m.Path(path)
	if err != nil {
		return f.askForFlag(name, err)
	}
	return f.set(name, path)
}
