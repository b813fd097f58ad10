// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package server

import (
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// In each minute, the first sampleFirst lines with the same message are written, and then every sampleEach-th. Clients
// and other members cause many of them. etcd writes a hundred in each second, which push the other lines out of a
// container's log within the hour.
const sampleFirst, sampleEach = 100, 1000

// bounded returns a core that writes to another one, but fewer and shorter lines.
func bounded(core zapcore.Core) zapcore.Core {
	return zapcore.NewSamplerWithOptions(boundedCore{core}, time.Minute, sampleFirst, sampleEach)
}

// maxLogText bounds the bytes of one text in a line of the log. Some texts come from clients and can be as large as a
// request: the name of a user whose login fails, a key, the cause of an error.
const maxLogText = 2 << 10

// boundedCore truncates long texts, whichever package logs them.
type boundedCore struct{ zapcore.Core }

// With implements zapcore.Core.
func (b boundedCore) With(fields []zapcore.Field) zapcore.Core {
	return boundedCore{b.Core.With(cutFields(fields))}
}

// Check implements zapcore.Core.
func (b boundedCore) Check(entry zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if b.Enabled(entry.Level) {
		return checked.AddCore(entry, b)
	}
	return checked
}

// Write implements zapcore.Core.
func (b boundedCore) Write(entry zapcore.Entry, fields []zapcore.Field) error {
	entry.Message = cutText(entry.Message)
	return b.Core.Write(entry, cutFields(fields))
}

func cutFields(fields []zapcore.Field) []zapcore.Field {
	fields = slices.Clone(fields)
	for i, f := range fields {
		if text := textOf(f); len(text) > maxLogText {
			fields[i] = zap.String(f.Key, cutText(text))
		}
	}
	return fields
}

// textOf returns the text of a field whose type allows a long text, and otherwise an empty string.
func textOf(f zapcore.Field) string {
	switch f.Type {
	case zapcore.StringType:
		return f.String
	case zapcore.ErrorType, zapcore.StringerType, zapcore.ByteStringType, zapcore.BinaryType, zapcore.ArrayMarshalerType,
		zapcore.ObjectMarshalerType, zapcore.ReflectType:
		written := zapcore.NewMapObjectEncoder()
		f.AddTo(written)
		return fmt.Sprint(written.Fields[f.Key])
	}
	return ""
}

func cutText(text string) string {
	if len(text) <= maxLogText {
		return text
	}
	return fmt.Sprintf("%s... (%d bytes)", text[:maxLogText], len(text))
}
