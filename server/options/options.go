// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	etcdflags "go.etcd.io/etcd/pkg/v3/flags"
	"go.uber.org/zap"

	"keelson.io/keelson/internal/buildinfo"
	"keelson.io/keelson/internal/cmdline"
)

// option is one setting. Its flag, its variable, its key in --config-file, its default and its help follow from these
// fields.
type option struct {
	name  string     // of the flag; the variable is ETCD_NAME; noFlag: the setting has only a key
	value flag.Value // destination; holds the default until the option is set
	help  string
	// key is the setting's path in the file, with dots between sections. If it is empty, the path is the name. noKey:
	// the setting can't be in the file.
	key      string
	ignored  bool   // has no effect in keelson: accepted with a warning
	warning  string // logged if the option is set
	anyForm  bool   // a text, a number or a list in the file: versions of etcd differ
	anyTime  bool   // the file may have less than a millisecond, as etcd accepts
	unlogged bool   // left out of the log
	secret   bool   // a password: taken as it is, and in no message
	address  bool   // a text with addresses
	renamed  string // name of the option that has replaced this one, and has the same destination
	own      bool   // etcd lacks it: see markOwn
	shown    string // default in the help text, if it differs from the value's
}

const noKey, noFlag = "-", ""

// section groups options under a title in the help text.
type section struct {
	title   string
	options []option
}

// sections returns all options. They write to c. The call sets c to the defaults.
func (c *Config) sections() []section {
	return markOwn([]section{
		{"Member", c.memberOptions()},
		{"Clustering", c.clusterOptions()},
		{snapshotsTitle, append(c.Snapshots.options(), c.EmptyStart.options()...)},
		{"Security", c.securityOptions()},
		{"Auth", c.authOptions()},
		{"Profiling and monitoring", c.monitoringOptions()},
		{"Logging", c.loggingOptions()},
		{"Distributed tracing", c.Tracing.options()},
		{"Features", c.featureOptions()},
		{"Unsafe", c.unsafeOptions()},
	})
}

// commandLine reads settings into a config. It continues after a fault, so that one run reports all faults.
type commandLine struct {
	config  *Config
	options []option
	given   map[string]bool
	written map[string]written // by the option's newest name
	faults  []error
	invalid map[string]error // the faults that concern one option, by its newest name
	unread  error            // the fault that has kept a part of the settings from being read
}

// written is a setting as the user has spelled it.
type written struct{ name, text string }

func newCommandLine() *commandLine {
	l := &commandLine{config: &Config{}, given: map[string]bool{}, written: map[string]written{}, invalid: map[string]error{}}
	for _, s := range l.config.sections() {
		l.options = append(l.options, s.options...)
	}
	l.options = append(l.options, l.config.earlierOptions(l.options)...)
	l.config.Given = l.given
	return l
}

// ErrPrinted says that the help or the versions were printed, and nothing else is to be done.
var ErrPrinted = errors.New("printed")

// Parse reads the command line, and ETCD_* variables for flags that are not on it. If a configuration file is named,
// only the file counts, as in etcd.
func Parse(args, environ []string, out io.Writer) (*Config, error) {
	l := newCommandLine()
	if err := l.parseArgs(args); errors.Is(err, flag.ErrHelp) {
		printHelp(out)
		return nil, ErrPrinted
	}
	if l.config.printVersion && len(l.faults) == 0 {
		program := "keelson"
		if filepath.Base(os.Args[0]) == "etcd" {
			program = "etcd"
		}
		buildinfo.Print(out, program)
		return nil, ErrPrinted
	}
	l = l.parseRest(environ, os.ReadFile)
	l.fault(l.config.complete())
	l.fault(l.config.CheckDefaultDir(l.config.DataDir))
	l.fault(l.checkDirs())
	l.fault(l.config.checkDataInBackupDir())
	if err := errors.Join(l.faults...); err != nil {
		return nil, cmdline.HideError(err)
	}
	l.noteSettings()
	return l.config, nil
}

// parseRest reads what follows the flags: the configuration file if one is named, and otherwise the variables.
func (l *commandLine) parseRest(environ []string, read func(path string) ([]byte, error)) *commandLine {
	path := cmp.Or(l.config.ConfigFile, cmdline.Clean(variables(environ)[variable("config-file")]))
	if path != "" {
		return l.parseFile(path, environ, read)
	}
	l.parseEnv(environ)
	return l
}

func (l *commandLine) fault(err error) {
	if err != nil {
		l.faults = append(l.faults, err)
	}
}

// refuse records a fault after which an option does not have the value that the user means.
func (l *commandLine) refuse(o option, err error) {
	l.invalid[o.id()] = err
	l.fault(err)
}

// giveUp records a fault after which any option may lack its value.
func (l *commandLine) giveUp(err error) {
	l.unread = err
	l.fault(err)
}

func (l *commandLine) parseArgs(args []string) error {
	fs := flag.NewFlagSet("keelson", flag.ContinueOnError)
	fs.SetOutput(io.Discard)
	for _, o := range l.options {
		if o.name != noFlag {
			fs.Var(argument{o, l}, o.name, o.help)
		}
	}
	for {
		err := fs.Parse(args)
		if err == nil {
			break
		}
		if errors.Is(err, flag.ErrHelp) {
			return err
		}
		cause, arg, _ := strings.Cut(err.Error(), ": ")
		l.fault(fmt.Errorf("%s: %s", cause, cmdline.Name(arg)))
		if len(fs.Args()) == len(args) {
			args = args[1:] // package flag does not consume an argument without a name
		} else {
			args = fs.Args()
		}
		for len(args) > 0 && !strings.HasPrefix(args[0], "-") {
			args = args[1:] // the value of an unknown flag
		}
	}
	switch {
	case fs.NArg() > 0 && slices.ContainsFunc(l.options, func(o option) bool { return o.secret && l.given[o.name] }):
		l.giveUp(errors.New("an argument is not a valid flag (it is not shown, because it may be part of a password). " +
			"Write flags as --name=value, and quote any password that contains spaces"))
	case fs.NArg() > 0:
		l.giveUp(fmt.Errorf("%q is not a valid flag. Write flags as --name=value", cmdline.Name(fs.Arg(0))))
	}
	return nil
}

// argument is an option as package flag needs it. Set records faults in line and returns nil, so that parsing
// continues.
type argument struct {
	option
	line *commandLine
}

func (a argument) String() string { return "" }

func (a argument) Set(text string) error {
	_, adds := a.value.(growing)
	if before, twice := a.line.written[a.id()]; twice && !adds && before.name == a.name && before.text != text {
		a.line.config.warn("flag is given more than once, and only the last value counts", zap.String("flag", a.name))
	}
	if err := a.line.set(a.option, text); err != nil && isBool(a.value) {
		a.line.refuse(a.option, fmt.Errorf("invalid boolean value %q for -%s: %w", a.show(text), a.name, err))
	} else if err != nil {
		a.line.refuse(a.option, fmt.Errorf("invalid value %q for flag -%s: %w", a.show(text), a.name, err))
	}
	return nil
}

// IsBoolFlag allows a boolean flag without a value.
func (a argument) IsBoolFlag() bool { return isBool(a.value) }

// note records that an option was set, and its warning.
func (l *commandLine) note(o option) {
	l.given[o.name] = true
	switch {
	case o.warning != "":
		l.config.warn(o.warning)
	case o.ignored:
		l.config.warn("flag has no meaning in keelson and is ignored", zap.String("flag", o.name))
	}
}

// parseEnv sets options from variables. If both the flag and the variable are set, it is an error, as in etcd, because
// one of the two would be ignored.
func (l *commandLine) parseEnv(environ []string) {
	values := variables(environ)
	if _, ok := values[variable("version")]; ok {
		l.config.warn("cannot set special environment variable", zap.String("key", variable("version")))
		delete(values, variable("version"))
	}
	for _, o := range l.options {
		name := variable(o.name)
		value, ok := values[name]
		if !ok || o.name == noFlag {
			continue
		}
		delete(values, name)
		if l.given[o.name] {
			l.fault(fmt.Errorf("conflicting environment variable is shadowed by corresponding command-line flag "+
				"(either unset environment variable or disable flag)): %s", name))
			continue
		}
		if o.clean(value) == "" {
			l.written[o.id()] = cmp.Or(l.written[o.id()], written{o.name, value})
			continue
		}
		if !o.secret && restOfFile.MatchString(o.clean(value)) { // the message shows none of it
			l.refuse(o, fmt.Errorf("the value of %s contains a comment or another variable. "+
				"Put each comment and each variable on its own line", name))
		} else if err := l.set(o, value); err != nil {
			l.refuse(o, fmt.Errorf("invalid value %q for %s: %w", o.show(value), name, err))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		l.config.warn("unrecognized environment variable", zap.String("environment-variable", cmdline.Name(name)))
	}
}

// restOfFile matches what systemd and docker take for a part of a value in a file of variables.
var restOfFile = regexp.MustCompile(`\s#|\sETCD_\w+=`)

// variables returns the variables of etcd by their names. The first name of a file may have a byte order mark.
func variables(environ []string) map[string]string {
	values := map[string]string{}
	for _, pair := range environ {
		given, value, _ := strings.Cut(pair, "=")
		name := cmdline.Clean(given)
		if _, taken := values[name]; strings.HasPrefix(name, "ETCD_") && (!taken || name == given) {
			values[name] = value
		}
	}
	return values
}

// variable returns the name of a flag's environment variable.
func variable(flagName string) string { return etcdflags.FlagToEnv("ETCD", flagName) }
