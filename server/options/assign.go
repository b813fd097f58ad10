// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"regexp"
	"strings"
	"time"

	"keelson.io/keelson/internal/cmdline"
)

// id returns the newest name of an option.
func (o option) id() string { return cmp.Or(o.renamed, o.name, o.key) }

// clean returns what the user means by a text.
func (o option) clean(text string) string {
	if o.secret {
		return cmdline.CleanPassword(text)
	}
	return cmdline.Clean(text)
}

// show returns a text of the option for a message.
func (o option) show(text string) string {
	if o.secret || cmdline.IsPEM(text) || o.checkAddresses(text) != nil {
		return cmdline.Hidden
	}
	return text
}

func (o option) checkAddresses(text string) error {
	_, isURLs := o.value.(urls)
	_, isOrigins := o.value.(origins)
	if !isURLs && !isOrigins && !o.address {
		return nil
	}
	return cmdline.CheckAddresses(text)
}

// set sets an option to a text.
func (l *commandLine) set(o option, text string) error {
	return l.assign(o, text, func() error { return o.parse(o.clean(text)) })
}

// assign sets an option by a function, and records the text from which it does so. If the option is set under two of
// its names, an empty text gives way, and other texts must agree.
func (l *commandLine) assign(o option, text string, set func() error) error {
	l.note(o)
	name := cmp.Or(o.name, o.key)
	other := l.written[o.id()]
	setByOtherName := other.name != name && o.clean(other.text) != ""
	if setByOtherName && o.clean(text) == "" {
		return nil
	}
	before := o.value.String()
	l.written[o.id()] = written{name, text}
	if err := errors.Join(o.checkText(text), o.checkAddresses(text)); err != nil {
		return err
	}
	if err := set(); err != nil {
		return err
	}
	return faultIf(setByOtherName && o.value.String() != before, "this setting is also set under its other name %s, with a different "+
		"value. Remove one of the two", other.name)
}

// checkText returns an error for a text that is not meant as a value.
func (o option) checkText(text string) error {
	switch {
	case o.secret:
		return nil
	case cmdline.IsPEM(text):
		return errors.New("the value must be the path of a file, not the file's contents")
	case strings.HasPrefix(text, "--"):
		return errors.New("the value is missing, so the next flag was read as the value")
	}
	return nil
}

// octal matches the numbers that package flag reads as octal, and that have another value then.
var octal = regexp.MustCompile(`^[-+]?0+[1-7][0-7]+$`)

// parse sets the option to a clean text. On an error the option keeps its value.
func (o option) parse(text string) error {
	var plain any
	if getter, ok := o.value.(flag.Getter); ok {
		plain = getter.Get()
	}
	switch plain.(type) {
	case int, int64, uint, uint32, uint64:
		if octal.MatchString(text) {
			return errors.New("a number with a leading zero would be read as octal. Remove the leading zero")
		}
	}
	before := o.value.String()
	err := o.value.Set(text)
	if err == nil {
		return nil
	}
	_ = o.value.Set(before) // can't fail: it was the option's value
	switch plain.(type) {
	case int, int64:
		return fmt.Errorf("%w. The value must be a whole number without a unit", err)
	case uint, uint32, uint64:
		return fmt.Errorf("%w. The value must be a whole number without a sign or a unit", err)
	case time.Duration:
		return fmt.Errorf("%w. The value must be a duration with a unit, such as 30s", err)
	}
	return err
}
