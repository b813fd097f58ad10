// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

const byteOrderMark = "\ufeff"

var (
	variableName = regexp.MustCompile(`^[A-Za-z_]\w*$`)
	exportWord   = regexp.MustCompile(`^export\s+`)
)

// Why systemd reads a line differently from a shell or an editor, and what to do about it.
const (
	adviceExport  = `systemd skips lines that begin with "export". Remove the word "export"`
	adviceBOM     = "systemd skips a variable that follows a byte order mark (BOM). Save the file without a BOM"
	adviceComment = "systemd before version 254 treats this line as part of the comment above, which ends in a backslash. " +
		"Remove the backslash"
	adviceCRLF = "systemd does not continue a line that ends in a backslash and CRLF. Save the file with LF line endings"
)

// maxWarnings is enough to show what is wrong with a file.
const maxWarnings = 10

// addEnvironment reads variables as systemd reads an EnvironmentFile. Like systemd, it skips lines that assign nothing.
// If a variable's value depends on who reads the file, it is unknown. Messages show no value, which may be a secret.
func (p *process) addEnvironment(file string, text []byte) error {
	rest := strings.NewReplacer("\r\n", "\r\n", "\r", "\n").Replace(string(text)) // CR alone ends a line, too
	inComment := false
	for number := 1; rest != ""; {
		line, next, _ := strings.Cut(rest, "\n")
		before, _, assigns := strings.Cut(line, "=")
		name := strings.TrimSpace(strings.ReplaceAll(before, byteOrderMark, ""))
		if !assigns || isComment(name) {
			inComment = inComment || isComment(line)
			inComment = inComment && endsInEscape(line)
			rest = next
			number++
			continue
		}
		value, next, err := cutValue(rest[len(before)+1:])
		if err != nil {
			return fmt.Errorf("line %d: %w", number, err)
		}
		written := rest[:len(rest)-len(next)]
		if !utf8.ValidString(written) {
			return fmt.Errorf("line %d is not valid UTF-8, so systemd would not read any variable from the file. Save the file as UTF-8",
				number)
		}
		ambiguity := ambiguityOf(name, written, inComment)
		name = exportWord.ReplaceAllString(name, "")
		switch {
		case !variableName.MatchString(name):
		case ambiguity != "":
			p.markAmbiguous(name, fmt.Sprintf("%s, line %d: %s", file, number, ambiguity))
		default:
			p.variables[name] = value
		}
		inComment = inComment && endsInEscape(line)
		rest = next
		number += strings.Count(written, "\n")
	}
	return nil
}

// ambiguityOf returns why systemd may not take an assignment as it is meant. It is empty if there is no reason.
func ambiguityOf(name, written string, inComment bool) string {
	before, _, _ := strings.Cut(written, "=")
	lines := strings.Split(written, "\r\n")
	switch {
	case strings.Contains(before, byteOrderMark):
		return adviceBOM
	case exportWord.MatchString(name):
		return adviceExport
	case inComment:
		return adviceComment
	case slices.ContainsFunc(lines[:len(lines)-1], endsInEscape):
		return adviceCRLF
	}
	return ""
}

// markAmbiguous makes a variable unknown.
func (p *process) markAmbiguous(name, warning string) {
	p.variables[name] = unknown
	p.ambiguities[name] = warning
	if len(p.warnings) < maxWarnings {
		p.warnings = append(p.warnings, warning)
	}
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
		case ' ', '\t', '\r':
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
	return "", errors.New("a closing quote is missing")
}
