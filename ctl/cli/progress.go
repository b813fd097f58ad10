// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/cheggaaa/pb/v3"
	"github.com/dustin/go-humanize"
)

const (
	// ProgressInterval is the time between two lines of progress in a pipe or a log.
	ProgressInterval = 10 * time.Second
	// barDelay is the time after which a task is long enough for a bar.
	barDelay = time.Second
)

// Progress reports how far a long task is: a bar with rate and time left on a terminal, otherwise a line from time to
// time. One goroutine uses it at a time.
type Progress struct {
	out   io.Writer
	title string
	total int64
	count bool // of objects, and not of bytes
	done  int64
	tty   *os.File        // nil: lines
	bar   *pb.ProgressBar // nil: not yet
	start time.Time
	last  time.Time
	// hide ends the Status that stands in for the bar until something is done.
	hide func()
}

// NewProgress begins a task of total bytes; 0 if the size is not known.
func (a *Env) NewProgress(title string, total int64) *Progress {
	p := &Progress{out: a.Err, title: title, total: total, tty: Terminal(a.Err), start: time.Now(), hide: func() {}}
	p.last = p.start
	return p
}

// NewCount begins a task of total objects.
func (a *Env) NewCount(title string, total int64) *Progress {
	p := a.NewProgress(title, total)
	p.count = true
	p.hide = a.NewStatus(title, "").Show()
	return p
}

// Add counts objects that are done.
func (p *Progress) Add(n int64) { p.set(p.done + n) }

// amount returns a number of bytes or of objects.
func (p *Progress) amount(n float64) string {
	if p.count {
		return humanize.Comma(int64(n))
	}
	return humanize.IBytes(uint64(n))
}

// Write counts the bytes of b, so that a progress can stand behind an io.TeeReader or an io.MultiWriter.
func (p *Progress) Write(b []byte) (int, error) {
	p.set(p.done + int64(len(b)))
	return len(b), nil
}

// set says how many bytes are done.
func (p *Progress) set(done int64) {
	p.done = done
	now := time.Now()
	if p.tty != nil {
		if now.Sub(p.start) < barDelay {
			return
		}
		p.hide()
		EraseStatus()
		if p.bar == nil {
			p.bar = pb.Full.New(0).SetTotal(p.total).Set(pb.Bytes, !p.count).Set("prefix", p.title+" ").SetWriter(p.tty).Start()
		}
		p.bar.SetCurrent(done)
		return
	}
	if now.Sub(p.last) >= ProgressInterval {
		p.last = now
		p.line(now)
	}
}

// line writes one line of progress.
func (p *Progress) line(now time.Time) {
	passed := now.Sub(p.start)
	rate := float64(p.done) / passed.Seconds()
	text := fmt.Sprintf("%s: %s", p.title, p.amount(float64(p.done)))
	if p.total > 0 {
		text += " of " + p.amount(float64(p.total))
	}
	text += fmt.Sprintf(", %s/s", p.amount(rate))
	if p.total > p.done && rate > 0 {
		left := time.Duration(float64(p.total-p.done) / rate * float64(time.Second))
		text += fmt.Sprintf(", %v left", left.Round(time.Second))
	}
	_, _ = fmt.Fprintln(p.out, text) // a task does not fail because nobody reads this
}

// Finish ends the report. It leaves a bar on the terminal, and writes nothing in a pipe: the command's result follows.
func (p *Progress) Finish() {
	p.hide()
	if p.bar != nil {
		p.bar.Finish()
	}
}
