// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package server

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coreos/go-systemd/v22/journal"
	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/etcd/client/pkg/v3/logutil"
	"go.etcd.io/etcd/client/pkg/v3/systemd"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"keelson.io/keelson/metrics"
	"keelson.io/keelson/server/options"
)

// newLogger returns the process's logger. Its lines have the field names of etcd's log.
func newLogger(c *config, reg prometheus.Registerer) (*zap.Logger, error) {
	level, err := zapcore.ParseLevel(c.LogLevel)
	if err != nil {
		return nil, err
	}
	encoder := zapcore.NewJSONEncoder(logutil.DefaultZapLoggerConfig.EncoderConfig)
	if c.LogFormat == logutil.ConsoleLogFormat {
		encoder = zapcore.NewConsoleEncoder(logutil.DefaultZapLoggerConfig.EncoderConfig)
	}
	queue := logQueueOptions{
		Clock: clockwork.NewRealClock(), Level: level, Encoder: encoder, Write: toJournal, Dropped: metrics.NewDroppedLogLines(reg).Inc,
	}
	if slices.Contains(c.LogOutputs, options.JournalOutput) {
		if err := systemd.DialJournal(); err != nil {
			return nil, fmt.Errorf("can't find journal (%w)", err)
		}
		return zap.New(bounded(newLogQueue(queue)), zap.AddCaller()), nil
	}
	outputs, err := c.openLogs()
	if err != nil {
		return nil, fmt.Errorf("--log-outputs=%s: %w", strings.Join(c.LogOutputs, ","), err)
	}
	queue.Write = func(_ zapcore.Entry, line []byte) {
		if _, err := outputs.Write(line); err != nil {
			queue.Dropped()
		}
	}
	core := bounded(newLogQueue(queue))
	return zap.New(core, zap.AddCaller(), zap.AddStacktrace(zap.ErrorLevel), zap.ErrorOutput(outputs)), nil
}

// openLogs opens the outputs, which stay open until the process ends.
func (c *config) openLogs() (zapcore.WriteSyncer, error) {
	paths := slices.Clone(c.LogOutputs)
	if slices.Contains(paths, options.NullOutput) {
		paths = []string{options.NullOutput}
	}
	var rotated []zapcore.WriteSyncer
	if c.RotateLogs {
		file, err := c.Rotation()
		if err != nil {
			return nil, err
		}
		file.Filename = c.LogFiles()[0]
		rotated = append(rotated, zapcore.AddSync(file))
		paths = slices.DeleteFunc(paths, func(p string) bool { return p == file.Filename })
	}
	for i, p := range paths {
		if p == options.DefaultOutput {
			paths[i] = options.StderrOutput
		}
	}
	slices.Sort(paths)
	opened, _, err := zap.Open(slices.Compact(paths)...)
	if err != nil {
		return nil, err
	}
	return zap.CombineWriteSyncers(append(rotated, opened)...), nil
}

// toJournal writes to systemd's journal, with the fields that etcd sets there. A line that can't be sent goes to
// standard error.
func toJournal(entry zapcore.Entry, line []byte) {
	err := journal.Send(string(line), priority(entry.Level), map[string]string{
		"PACKAGE":           filepath.Dir(entry.Caller.TrimmedPath()),
		"SYSLOG_IDENTIFIER": filepath.Base(os.Args[0]),
	})
	if err != nil {
		_, _ = os.Stderr.Write(line) // there is no third place
	}
}

func priority(level zapcore.Level) journal.Priority {
	switch level {
	case zapcore.DebugLevel:
		return journal.PriDebug
	case zapcore.InfoLevel:
		return journal.PriInfo
	case zapcore.WarnLevel:
		return journal.PriWarning
	case zapcore.ErrorLevel:
		return journal.PriErr
	}
	return journal.PriCrit
}
