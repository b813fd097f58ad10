// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package server

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/jonboulle/clockwork"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

func TestUnreadLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var written strings.Builder
		reads := make(chan struct{})
		dropped := 0
		logger := zap.New(newLogQueue(logQueueOptions{
			Clock: clockwork.NewRealClock(), Level: zap.InfoLevel, Encoder: zapcore.NewJSONEncoder(zapcore.EncoderConfig{MessageKey: "msg"}),
			Write: func(_ zapcore.Entry, line []byte) {
				<-reads
				written.Write(line)
			},
			Dropped: func() { dropped++ },
		}))
		const lines = 5000
		for range lines {
			logger.Info("chatter")
		}
		logger.Error("keelson stops")
		for range lines {
			logger.Error("chatter")
		}
		logger.DPanic("the last words")
		close(reads)
		if err := logger.Sync(); err != nil {
			t.Fatal(err)
		}
		logger.With(zap.Int("n", 1)).Info("at once")

		text := written.String()
		if kept := strings.Count(text, "chatter"); dropped == 0 || kept+dropped != 2*lines {
			t.Errorf("of %d lines, %d were written and %d dropped", 2*lines, kept, dropped)
		}
		for _, want := range []string{"keelson stops", "the last words", fmt.Sprintf(`"lines":%d`, dropped), `"at once","n":1`} {
			if !strings.Contains(text, want) {
				t.Errorf("the log lacks %s", want)
			}
		}
	})
}
