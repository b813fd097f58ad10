// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cmdline

import (
	"errors"
	"regexp"
	"strings"
)

// Hidden stands for a secret in a message.
const Hidden = "xxxxx"

var (
	// privateKey matches a key in PEM form, and a PEM file in base64, as a kubeconfig has it.
	privateKey = regexp.MustCompile(`(?s)-----BEGIN [A-Z0-9 ]*PRIVATE KEY-----.*?(-----END [A-Z0-9 ]*-----|$)|LS0tLS1CRUdJTi[A-Za-z0-9+/=]*`)
	// userinfo matches user:password@ after a scheme. A password may contain slashes and at signs.
	userinfo = regexp.MustCompile(`^[^\s/:]*:\S*@`)
	// nextItem matches a host and its port in a list. An at sign after them belongs to another item.
	nextItem = regexp.MustCompile(`^[^\s/@]*:\d+,`)
)

// Hide returns a message without private keys, and without the user and the password of each URL.
func Hide(message string) string {
	parts := strings.Split(privateKey.ReplaceAllString(message, Hidden), "://")
	for i := 1; i < len(parts); i++ {
		if !nextItem.MatchString(parts[i]) {
			parts[i] = userinfo.ReplaceAllString(parts[i], Hidden+"@")
		}
	}
	return strings.Join(parts, "://")
}

// HideError returns an error whose message has passed Hide. It wraps err, which may be nil.
func HideError(err error) error {
	if err == nil {
		return nil
	}
	return hiddenError{err}
}

type hiddenError struct{ cause error }

func (e hiddenError) Error() string { return Hide(e.cause.Error()) }
func (e hiddenError) Unwrap() error { return e.cause }

// IsPEM says whether a value is the contents of a certificate's or a key's file.
func IsPEM(text string) bool {
	return strings.Contains(text, "-----BEGIN") || privateKey.MatchString(text)
}

var nameAndValue = regexp.MustCompile(`(?s)^([-=:\s]*[^-=:\s][^=:\s]*[=:\s]).+`)

// Name returns a misspelled argument or key without the value in it, which may be a secret.
func Name(text string) string { return nameAndValue.ReplaceAllString(text, "${1}...") }

var (
	fromYAML = regexp.MustCompile(`(?i)\b(yaml|json):`)
	// harmless matches the reports of the YAML and JSON decoders that quote no value.
	harmless = regexp.MustCompile(`line \d+: key "[\w.-]+" already set in map|` +
		`yaml: (line \d+: )?(found|did not|could not|mapping|block|control|invalid (leading|trailing|length|Unicode|low)|incomplete) .*|` +
		`json: cannot unmarshal \w+ into Go (struct field \S+|value)`)
)

// YAMLError returns an error of a file's decoder without the values that it quotes. Other errors stay as they are.
func YAMLError(err error) error {
	if err == nil || !fromYAML.MatchString(err.Error()) {
		return err
	}
	if reports := harmless.FindAllString(err.Error(), -1); reports != nil {
		return errors.New(strings.Join(reports, "; "))
	}
	return errors.New("the file is not valid YAML. Check for values that begin with *, !, & or {, and put them in quotes")
}
