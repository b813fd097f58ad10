// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package s3auth

import (
	"fmt"
	"regexp"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// profile has the values of one section of a credentials file, by keys in lower case.
type profile map[string]string

const defaultProfile = "default"

var (
	plainLines = strings.NewReplacer("\r\n", "\n", "\r", "\n", "\ufeff", "", "\u00a0", " ")

	sectionLine = regexp.MustCompile(`^\[([^\]]*)\]`)
	valueLine   = regexp.MustCompile(`^(?:export\s+)?([\w.-]+)\s*[=:]\s*(.*)$`)
	// A comment after a value needs a space before it, as in Amazon's SDK for Go. Secrets have # and ; in them.
	quotedValue = regexp.MustCompile(`^(?:"([^"]*)"|'([^']*)')(?:\s+[#;].*)?$`)
	comment     = regexp.MustCompile(`\s+[#;].*`)
)

// parseProfile returns a profile of a credentials file. Values before the first section are those of the default
// profile, so that a file of environment variables works too.
func parseProfile(file []byte, name string) (profile, error) {
	sections := map[string]profile{}
	section := defaultProfile
	for i, line := range strings.Split(plainLines.Replace(Decode(file)), "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' || line[0] == ';' {
			continue
		}
		if found := sectionLine.FindStringSubmatch(line); found != nil {
			section = strings.Join(strings.Fields(found[1]), " ")
			continue
		}
		found := valueLine.FindStringSubmatch(line)
		if found == nil {
			return nil, fmt.Errorf("line %d is not in the form [PROFILE] or KEY = VALUE", i+1)
		}
		if sections[section] == nil {
			sections[section] = profile{}
		}
		sections[section][strings.ToLower(found[1])] = unquote(found[2])
	}
	for _, section := range []string{name, "profile " + name} { // the second is the form of ~/.aws/config
		if p := sections[section]; p != nil {
			return p, nil
		}
	}
	return nil, fmt.Errorf("there are no keys under [%s]. Add them, or set AWS_PROFILE to another profile", name)
}

// unquote returns a value without its quotes and its comment.
func unquote(value string) string {
	if found := quotedValue.FindStringSubmatch(value); found != nil {
		return found[1] + found[2]
	}
	return comment.ReplaceAllString(value, "")
}

// Decode returns the text of a file in UTF-8, or in UTF-16 with a byte order mark, which PowerShell writes.
func Decode(file []byte) string {
	// These decoders never fail. They replace what is invalid, and the caller's parser then reports that line.
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), file)
	return string(text)
}
