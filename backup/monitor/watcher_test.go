// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package monitor

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/metrics"
)

// member takes the events of a script.
type member struct {
	*Watcher
	t       *testing.T
	backups string
}

func (m *member) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *member) take(event string) {
	o := m.WatcherOptions
	o.Location = &archive.Location{Dir: m.backups}
	o.ArchivesWAL = true
	switch event {
	case "start":
	case "start-without-flags":
		o.Location = nil
		o.ArchivesWAL = false
	case "start-without-wal":
		o.ArchivesWAL = false
	case "start-elsewhere":
		o.Location.Dir = m.t.TempDir()
	case "start-with-slash":
		o.Location.Dir += "/"
	case "timeline":
		o.OnTimeline = true
	case "corrupt":
		m.must(os.WriteFile(m.Dir.Backups(), []byte("{\x00"), 0o600))
		return
	case "confirm":
		m.must(ConfirmLoss(m.Dir))
		m.takeConfirmation()
		return
	default:
		m.list(strings.Trim(event, "[]"))
		return
	}
	m.Watcher = NewWatcher(o)
}

// list leaves a snapshot of each hour in the location. x is a new one of another cluster.
func (m *member) list(hours string) {
	m.must(os.RemoveAll(m.Location.Dir))
	m.must(os.Mkdir(m.Location.Dir, 0o700))
	for _, hour := range hours {
		name := fmt.Sprintf("20260101T0%c0000Z-0000000000000001-00000000", hour)
		if hour == 'x' {
			name = "20260102T000000Z-0000000000000002-00000000"
		}
		for _, suffix := range []string{".json", ".db"} {
			m.must(os.WriteFile(filepath.Join(m.Location.Dir, name+suffix), nil, 0o600))
		}
	}
	m.look(m.t.Context())
}

func TestEvents(t *testing.T) {
	for script, want := range map[string]string{
		"[] start-without-flags":                                   "",
		"[1] start-without-flags":                                  noSchedule,
		"[1] start-without-flags start-without-flags":              noSchedule,
		"[1] start-without-flags start":                            "",
		"[1] start-without-flags confirm":                          "",
		"[1] start-without-flags start []":                         noSnapshots,
		"[1] corrupt start-without-flags":                          noSchedule,
		"[1] start-without-wal [12]":                               noWALArchive,
		"[1] start-without-wal confirm [1] start-without-wal":      "",
		"timeline start-without-flags":                             noSchedule,
		"timeline start-without-flags confirm start-without-flags": "",
		"[12] [1]":                                 "",
		"[12] start [89]":                          "",
		"[12] [x]":                                 noSnapshots,
		"[34] [1]":                                 noSnapshots,
		"[12] [] [3] start [34]":                   noSnapshots,
		"[12] [] [3] [24]":                         "",
		"[12] [] [3] confirm [3]":                  "",
		"[12] [] [3] confirm [3] []":               noSnapshots,
		"[12] start-with-slash []":                 noSnapshots,
		"[12] start-elsewhere []":                  "",
		"[12] start-elsewhere start-without-flags": noSchedule,
	} {
		o := WatcherOptions{
			Clock: clockwork.NewFakeClock(), Logger: zap.NewNop(), Metrics: metrics.NewBackupLoss(prometheus.NewRegistry()),
			Dir: datadir.New(t.TempDir(), ""), Cluster: 1,
		}
		m := &member{Watcher: NewWatcher(o), t: t, backups: t.TempDir()}
		m.must(os.MkdirAll(o.Dir.Snap(), 0o700))
		for event := range strings.FieldsSeq("start " + script) {
			m.take(event)
		}
		if m.cause != want {
			t.Errorf("%s: the cause is %q, want %q", script, m.cause, want)
		}
	}
}

func TestConfirmFollowsNoLink(t *testing.T) {
	dir := datadir.New(t.TempDir(), "")
	other := filepath.Join(t.TempDir(), "other")
	if err := errors.Join(os.WriteFile(other, []byte("kept"), 0o600), os.MkdirAll(dir.Snap(), 0o700), os.Symlink(other, dir.Backups())); err != nil {
		t.Fatal(err)
	}
	err := ConfirmLoss(dir)
	if text, _ := os.ReadFile(other); err == nil || string(text) != "kept" {
		t.Errorf("the error is %v, and the other file has %q", err, text)
	}
}
