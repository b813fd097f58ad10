// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
)

// unitDataDir is the data directory in manifests/systemd/keelson.service.
const unitDataDir = "/var/lib/keelson/data"

// addUnit adds the variables that the packaged unit sets before it reads the file.
func addUnit(variables map[string]string) (err error) {
	if _, set := variables["ETCD_DATA_DIR"]; !set {
		variables["ETCD_DATA_DIR"] = unitDataDir
	}
	if _, set := variables["ETCD_NAME"]; !set {
		variables["ETCD_NAME"], err = os.Hostname()
	}
	return err
}

var (
	variableName = regexp.MustCompile(`^[A-Za-z_]\w*$`)
	exported     = regexp.MustCompile(`^export\s+(ETCD|AWS)_`)
)

// parseEnvironment reads variables as systemd reads an EnvironmentFile. Like systemd, it skips lines that assign
// nothing. Errors show no text of the file, which may have secrets.
func parseEnvironment(file []byte) (map[string]string, error) {
	text := strings.NewReplacer("\ufeff", "", "\r\n", "\n", "\r", "\n").Replace(string(file))
	variables := map[string]string{}
	for rest := text; rest != ""; {
		fault := func(err error) error {
			return fmt.Errorf("line %d: %w", 1+strings.Count(text[:len(text)-len(rest)], "\n"), err)
		}
		line, next, _ := strings.Cut(rest, "\n")
		before, _, assigns := strings.Cut(line, "=")
		name := strings.TrimSpace(before)
		if !assigns || strings.IndexAny(name, "#;") == 0 {
			rest = next
			continue
		}
		if exported.MatchString(name) { // whether the member has the variable depends on who starts it
			return nil, fault(errors.New(`remove the word "export": systemd skips such a line`))
		}
		value, next, err := cutValue(rest[len(before)+1:])
		if err != nil {
			return nil, fault(err)
		}
		if variableName.MatchString(name) {
			variables[name] = value
		}
		rest = next
	}
	return variables, nil
}

// cutValue returns the value at the start of a text, and the lines after it. Quotes count only before the first
// character that is outside of quotes.
func cutValue(text string) (value, rest string, err error) {
	var b strings.Builder
	for text = strings.TrimLeft(text, " \t"); strings.IndexAny(text, `"'`) == 0; text = strings.TrimLeft(text, " \t") {
		if text, err = cutQuoted(&b, text); err != nil {
			return "", "", err
		}
	}
	kept := b.Len() // spaces at the end are dropped
	for i := 0; i < len(text); i++ {
		switch c := text[i]; c {
		case '\n':
			return b.String()[:kept], text[i+1:], nil
		case ' ', '\t':
			b.WriteByte(c)
			continue
		case '\\':
			if i++; i < len(text) && text[i] != '\n' {
				b.WriteByte(text[i])
			}
		default:
			b.WriteByte(c)
		}
		kept = b.Len()
	}
	return b.String()[:kept], "", nil
}

// cutQuoted writes what is within the quotes at the start of a text, and returns what follows them.
func cutQuoted(b *strings.Builder, text string) (rest string, err error) {
	quote := text[0]
	for i := 1; i < len(text); i++ {
		escapes := quote == '"' && text[i] == '\\' && i+1 < len(text) && strings.IndexByte("\"\\`$\n", text[i+1]) >= 0
		switch {
		case text[i] == quote:
			return text[i+1:], nil
		case !escapes:
			b.WriteByte(text[i])
		default:
			if i++; text[i] != '\n' {
				b.WriteByte(text[i])
			}
		}
	}
	return "", errors.New("close the quote")
}
