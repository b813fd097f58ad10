// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.uber.org/zap"
	"go.yaml.in/yaml/v2"

	"keelson.io/keelson/internal/cmdline"
)

// parseFile reads the settings from a file in etcd's format, YAML or JSON. Flags and environment variables are
// ignored, except for those that have no key in the file. The faults of l are kept.
func (l *commandLine) parseFile(path string, environ []string, read func(path string) ([]byte, error)) *commandLine {
	f := newCommandLine()
	f.faults = l.faults
	f.unread = l.unread
	f.config.ConfigFile = path
	f.inherit(l, environ)
	settings, err := readSettings(path, read)
	if err != nil {
		f.giveUp(err)
		return f
	}
	byKey := map[string]option{}
	for _, o := range f.options {
		if o.key != noKey {
			byKey[o.fileKey()] = o
		}
	}
	f.take("", settings, byKey, map[string]bool{})
	f.config.note("loaded server configuration, other configuration command line flags and environment variables "+
		"will be ignored if provided", zap.String("path", path))
	return f
}

// inherit takes the flags and environment variables that have no key in the file, such as the revocation lists. It
// warns of the others.
func (l *commandLine) inherit(flags *commandLine, environ []string) {
	values := variables(environ)
	var ignored []string
	for _, o := range l.options {
		name := variable(o.name)
		isSetting := o.name != "config-file" && o.name != "version"
		switch {
		case o.name == noFlag || o.ignored || !isSetting:
		case flags.given[o.name] && o.key == noKey:
			_ = l.set(o, flags.written[o.id()].text) // flags has the fault
		case flags.given[o.name]:
			ignored = append(ignored, "--"+o.name)
		case o.clean(values[name]) == "":
		case o.key == noKey:
			l.parseEnv([]string{name + "=" + values[name]})
		default:
			ignored = append(ignored, name)
		}
	}
	if ignored != nil {
		l.config.warn("flags and variables are ignored because of the configuration file", zap.Strings("ignored", ignored))
	}
}

// fileKey returns the option's key in the file.
func (o option) fileKey() string {
	if o.key == "" {
		return o.name
	}
	return o.key
}

// readSettings reads with the YAML decoder that etcd uses, so that both take the same texts for numbers and booleans.
// The decoder reads JSON too, which is a subset of YAML.
func readSettings(path string, read func(path string) ([]byte, error)) (map[any]any, error) {
	text, err := read(path)
	if err != nil {
		return nil, err
	}
	// The decoder skips a byte order mark only at the start, and not in a file that was joined from several.
	decoder := yaml.NewDecoder(bytes.NewReader(bytes.ReplaceAll(text, []byte("\n\ufeff"), []byte("\n"))))
	decoder.SetStrict(true)
	var settings any
	for {
		var document any
		if err := decoder.Decode(&document); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, fmt.Errorf("%s: %w", path, cmdline.YAMLError(err))
		}
		if document != nil && settings != nil {
			return nil, fmt.Errorf("the configuration file %s contains several YAML documents. Remove the --- between the settings", path)
		}
		if document != nil {
			settings = document
		}
	}
	switch settings := settings.(type) {
	case nil: // an empty file
		return nil, nil
	case map[any]any:
		return settings, nil
	}
	return nil, fmt.Errorf("the configuration file %s is not a YAML mapping. Write each setting as name: value", path)
}

// take sets the options that a section of the file names. As in etcd, the case of a key does not matter. seen has the
// keys so far.
func (l *commandLine) take(section string, settings map[any]any, byKey map[string]option, seen map[string]bool) {
	values := map[string]any{}
	for name, given := range settings {
		values[section+fmt.Sprint(name)] = given
	}
	for _, spelled := range slices.Sorted(maps.Keys(values)) {
		given := values[spelled]
		key := strings.ToLower(spelled)
		o, known := byKey[key]
		switch below, isSection := given.(map[any]any); {
		case known && seen[key]:
			l.refuse(o, fmt.Errorf("%s: %s is set twice", l.config.ConfigFile, key))
		case known && given != nil:
			if err := l.setFrom(o, given); err != nil {
				l.refuse(o, fmt.Errorf("%s: %s: %w", l.config.ConfigFile, key, err))
			}
		case known: // nothing after the colon
		case !hasSection(byKey, key):
			l.fault(fmt.Errorf("%s: unknown setting %q", l.config.ConfigFile, cmdline.Name(spelled)))
		case isSection:
			l.take(key+".", below, byKey, seen)
		case given != nil:
			l.giveUp(fmt.Errorf("%s: invalid %s", l.config.ConfigFile, key))
		}
		seen[key] = true
	}
}

func hasSection(byKey map[string]option, name string) bool {
	for key := range byKey {
		if strings.HasPrefix(key, name+".") {
			return true
		}
	}
	return false
}

// setFrom sets an option to a value of the file. The value must have the option's type.
func (l *commandLine) setFrom(o option, given any) error {
	if _, ignored := o.value.(anything); !ignored && hasKeys(given) { // their values may be secret
		return errors.New("this setting takes a value, not a section. Check the indentation, or put the value in quotes")
	}
	text := plain(given)
	if o.anyForm {
		return l.set(o, flagText(given))
	}
	var kind any = text
	if getter, ok := o.value.(flag.Getter); ok {
		kind = getter.Get()
	}
	switch kind.(type) {
	case []string:
		return l.setList(o, given)
	case bool:
		if _, ok := given.(bool); !ok {
			return fmt.Errorf("%q is neither true nor false", text)
		}
	case time.Duration:
		var err error
		if text, err = o.durationText(given); err != nil {
			return err
		}
	case string:
		if _, ok := given.(string); !ok {
			return fmt.Errorf("%s is not a string. Put it in quotes", o.show(text))
		}
	default:
		if !isNumber(given) {
			return fmt.Errorf("%q is not a number", text)
		}
	}
	err := l.set(o, text)
	if err != nil && o.name == "initial-cluster-state" {
		return fmt.Errorf("unexpected clusterState %q", text) // as etcd says it for a file
	}
	return err
}

// durationText returns a time of the file as a flag has it. A number counts nanoseconds. Only keelson's own keys take a
// unit: etcd would refuse the file after a rollback.
func (o option) durationText(given any) (string, error) {
	if text, isText := given.(string); isText && o.own {
		return text, nil
	}
	n, err := strconv.ParseInt(plain(given), 10, 64)
	if !isNumber(given) || err != nil {
		return "", fmt.Errorf("%q is not a whole number of nanoseconds. In the configuration file, write this duration in nanoseconds, "+
			"as etcd requires (one second is 1000000000)", plain(given))
	}
	belowMillisecond := n > 0 && n < int64(time.Millisecond)
	if belowMillisecond && !o.ignored && !o.anyTime {
		return "", fmt.Errorf("%d is less than a millisecond. Durations in etcd's file format are in nanoseconds, so one "+
			"second is 1000000000", n)
	}
	return time.Duration(n).String(), nil
}

func (l *commandLine) setList(o option, given any) error {
	items, ok := given.([]any)
	if !ok {
		return fmt.Errorf("%s is not a list", o.show(plain(given)))
	}
	texts := make([]string, 0, len(items))
	for _, item := range items {
		text, ok := item.(string)
		if !ok {
			return fmt.Errorf("%s is not a string. Put it in quotes", o.show(plain(item)))
		}
		texts = append(texts, o.clean(text))
	}
	return l.assign(o, strings.Join(texts, ","), func() error {
		*o.value.(list).to = texts
		return nil
	})
}

// hasKeys says whether a value of the file is a section, or a list with one.
func hasKeys(given any) bool {
	_, isSection := given.(map[any]any)
	items, _ := given.([]any)
	return isSection || slices.ContainsFunc(items, hasKeys)
}

func isNumber(given any) bool {
	switch given.(type) {
	case int, int64, uint64, float64:
		return true
	}
	return false
}

// plain converts a scalar of the file to the text that a flag would have: 1e6 becomes 1000000.
func plain(given any) string {
	if f, ok := given.(float64); ok {
		return strconv.FormatFloat(f, 'f', -1, 64)
	}
	return fmt.Sprint(given)
}
