// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cmdline

import (
	"errors"
	"strings"
	"unicode"
)

// quotes are the pairs of marks that may enclose a value.
var quotes = [][2]string{{`"`, `"`}, {"'", "'"}, {"“", "”"}, {"‘", "’"}}

// Clean returns a value without the spaces, line ends, byte order marks and quotes around it. They arrive from
// environment files that were saved on Windows, and wherever no shell has read the command.
func Clean(text string) string {
	text = strings.TrimFunc(text, invisible)
	for _, pair := range quotes {
		inner, opens := strings.CutPrefix(text, pair[0])
		inner, closes := strings.CutSuffix(inner, pair[1])
		if opens && closes && !strings.Contains(inner, pair[1]) {
			return strings.TrimFunc(inner, invisible)
		}
	}
	return text
}

func invisible(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' || r == '\u200b' }

// CleanPassword returns a password without the carriage return of an environment file. Spaces and quotes may be a part
// of it.
func CleanPassword(text string) string { return strings.TrimSuffix(text, "\r") }

// Split returns the clean items of a list, at least one. A comma may follow the last item.
func Split(text string) []string {
	items := strings.Split(strings.TrimSuffix(Clean(text), ","), ",")
	for i, item := range items {
		items[i] = Clean(item)
	}
	return items
}

// CheckAddresses returns an error if one of a list of addresses has a user or a password. They would have no effect,
// and addresses are logged and published. The error does not contain the list.
func CheckAddresses(list string) error {
	for _, address := range Split(list) {
		if name, url, named := strings.Cut(address, "="); named && !strings.Contains(name, ":") && strings.Contains(url, ":/") {
			address = Clean(url) // as in --initial-cluster
		}
		socket := strings.HasPrefix(address, "unix:") || strings.HasPrefix(address, "unixs:")
		if socket && Hide(address) == address { // the name of a socket may have an at sign
			continue
		}
		if strings.Contains(address, "@") {
			return errors.New("an address must not contain a user or a password")
		}
	}
	return nil
}
