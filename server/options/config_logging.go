// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/logutil"
	"go.uber.org/zap/zapcore"
	"gopkg.in/natefinch/lumberjack.v2"
)

// Values of --log-outputs that are not paths of files, and the file that discards everything.
const (
	DefaultOutput = "default"
	StderrOutput  = "stderr"
	stdoutOutput  = "stdout"
	JournalOutput = "systemd/journal"
	NullOutput    = "/dev/null" // discards the output to the other values too, as in etcd
)

// checkLogging returns an error for each logging flag whose value is invalid. The texts are etcd's.
func (c *Config) checkLogging() error {
	_, levelErr := zapcore.ParseLevel(c.LogLevel)
	_, formatErr := logutil.ConvertToZapFormat(c.LogFormat)
	return errors.Join(
		faultIf(c.Logger == "capnslog", "--logger=capnslog is removed in v3.5"),
		faultIf(c.Logger != "zap" && c.Logger != "capnslog", "unknown logger option %q", c.Logger),
		faultIf(levelErr != nil, "--log-level=%s: %w", c.LogLevel, levelErr),
		formatErr, c.checkLogOutputs(), c.checkLogRotation(),
	)
}

func (c *Config) checkLogOutputs() error {
	for i, output := range c.LogOutputs {
		if name := strings.ToLower(output); !isLogFile(name) {
			c.LogOutputs[i] = name
		}
	}
	several := len(c.LogOutputs) > 1
	service := slices.ContainsFunc(c.LogOutputs, func(output string) bool {
		return slices.Contains([]string{"journal", "journald", "systemd", "syslog", "console"}, strings.ToLower(output))
	})
	return errors.Join(
		faultIf(service, "--log-outputs=%s contains an unsupported output. Use %s, %s, or a file path that includes a directory",
			strings.Join(c.LogOutputs, ","), StderrOutput, JournalOutput),
		faultIf(several && slices.Contains(c.LogOutputs, DefaultOutput), "multi logoutput for %q is not supported yet", DefaultOutput),
		faultIf(several && slices.Contains(c.LogOutputs, JournalOutput), "running with systemd/journal but other '--log-outputs' values (%q) "+
			"are configured with 'default'; override 'default' value with something else", c.LogOutputs),
		faultIf(slices.Contains(c.LogOutputs, ""), "--log-outputs contains an empty name"),
	)
}

func (c *Config) checkLogRotation() error {
	if !c.RotateLogs {
		return nil
	}
	if len(c.LogFiles()) != 1 {
		return errors.New("--log-outputs requires a single file path when --log-rotate-config-json is defined")
	}
	_, err := c.Rotation()
	var syntax *json.SyntaxError
	var kind *json.UnmarshalTypeError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &syntax):
		return fmt.Errorf("improperly formatted log rotation config: %w", err)
	case errors.As(err, &kind):
		return fmt.Errorf("invalid log rotation config: %w", err)
	}
	return fmt.Errorf("fail to unmarshal log rotation config: %w", err)
}

// Rotation parses --log-rotation-config-json.
func (c *Config) Rotation() (*lumberjack.Logger, error) {
	var l lumberjack.Logger
	if err := json.Unmarshal([]byte(c.LogRotation), &l); err != nil { // it has etcd's words for the faults
		return nil, err
	}
	strict := json.NewDecoder(strings.NewReader(c.LogRotation))
	strict.DisallowUnknownFields()
	return &l, errors.Join(strict.Decode(&l), faultIf(min(l.MaxSize, l.MaxAge, l.MaxBackups) < 0,
		"maxsize, maxage and maxbackups must not be negative"))
}

// LogFiles returns the outputs that are files.
func (c *Config) LogFiles() []string {
	return slices.DeleteFunc(slices.Clone(c.LogOutputs), func(o string) bool { return !isLogFile(o) })
}

func isLogFile(output string) bool {
	return !slices.Contains([]string{DefaultOutput, StderrOutput, stdoutOutput, JournalOutput}, output)
}
