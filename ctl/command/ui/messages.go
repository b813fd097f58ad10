// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"context"
	"errors"
	"regexp"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"keelson.io/keelson/ctl/connect"
)

// messageOf returns an error of the source as the page shows it.
func messageOf(err error) string {
	if status.Code(err) == codes.Unavailable || errors.Is(err, context.DeadlineExceeded) {
		return "the member does not answer (" + connect.Reason(err) + "). Check that it is running, and try again"
	}
	return withZones(err.Error())
}

// localTime matches a time in a message for the terminal.
var localTime = regexp.MustCompile(`\d{4}-\d\d-\d\d \d\d:\d\d:\d\d`)

// withZones writes the times in a message in UTC, so that the page can show them in the browser's zone.
func withZones(message string) string {
	return localTime.ReplaceAllStringFunc(message, func(text string) string {
		t, err := time.ParseInLocation(time.DateTime, text, time.Local)
		if err != nil {
			return text
		}
		return t.UTC().Format(time.RFC3339)
	})
}
