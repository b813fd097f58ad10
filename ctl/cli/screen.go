// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"golang.org/x/term"
)

// Screen is a terminal that a command draws again and again. The methods of a nil screen do nothing.
type Screen struct {
	out   *os.File
	in    *os.File    // nil if keys can't be read
	state *term.State // of in
	keys  chan struct{}
	sizes chan os.Signal
}

// Sequences that every terminal knows: its other screen, which leaves the user's lines alone, and the cursor.
const (
	enterScreen = "\x1b[?1049h\x1b[?25l"
	leaveScreen = "\x1b[?25h\x1b[?1049l"
	toStart     = "\x1b[H"
	clearLine   = "\x1b[K"
	clearBelow  = "\x1b[J"
)

// Terminal returns the file of a stream if it is a terminal, otherwise nil.
func Terminal(stream any) *os.File {
	if l, ok := stream.(lossyWriter); ok {
		stream = l.out
	}
	if g, ok := stream.(*guard); ok {
		stream = g.out
	}
	if f, ok := stream.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		return f
	}
	return nil
}

// Unbroken is the width of a stream that is no terminal.
const Unbroken = 1 << 20

// Width returns the columns of standard output.
func (a *Env) Width() int {
	if f := Terminal(a.Out); f != nil {
		if width, _, err := term.GetSize(int(f.Fd())); err == nil && width > 0 {
			return width
		}
	}
	return Unbroken
}

// OpenScreen takes the terminal of standard output, until close. It returns nil if the output goes elsewhere.
func (a *Env) OpenScreen() (*Screen, error) {
	out := Terminal(a.Out)
	if out == nil {
		return nil, nil
	}
	s := &Screen{out: out, in: Terminal(a.In), keys: make(chan struct{}), sizes: make(chan os.Signal, 1)}
	if s.in != nil {
		var err error
		if s.state, err = term.MakeRaw(int(s.in.Fd())); err != nil {
			return nil, fmt.Errorf("can't read key presses from the terminal: %w", err)
		}
		go s.readKeys()
	}
	signal.Notify(s.sizes, syscall.SIGWINCH)
	_, err := io.WriteString(out, enterScreen)
	return s, err
}

// readKeys waits for q, or for Ctrl-C, which is a key like others to a terminal that shows no input.
func (s *Screen) readKeys() {
	defer close(s.keys)
	for key := make([]byte, 1); ; {
		if _, err := s.in.Read(key); err != nil || strings.ContainsAny(string(key), "qQ\x03\x04") {
			return
		}
	}
}

// Quit returns a channel that is closed when the user ends the command by a key.
func (s *Screen) Quit() <-chan struct{} {
	if s == nil || s.in == nil {
		return nil
	}
	return s.keys
}

// Resized returns a channel with a value for each change of the terminal's size.
func (s *Screen) Resized() <-chan os.Signal {
	if s == nil {
		return nil
	}
	return s.sizes
}

// Size returns columns and lines.
func (s *Screen) Size() (width, height int) {
	width, height, err := term.GetSize(int(s.out.Fd()))
	if err != nil || width == 0 || height == 0 {
		return 80, 24
	}
	return width, height
}

// Draw replaces what the screen shows by one write, so that it does not flicker. The next frame shows what a failed
// write has lost.
func (s *Screen) Draw(lines []string) {
	_, _ = io.WriteString(s.out, toStart+strings.Join(lines, clearLine+"\r\n")+clearLine+clearBelow)
}

// Close gives the terminal back. If that fails, there is no terminal left.
func (s *Screen) Close() {
	if s == nil {
		return
	}
	signal.Stop(s.sizes)
	_, _ = io.WriteString(s.out, leaveScreen)
	if s.state != nil {
		_ = term.Restore(int(s.in.Fd()), s.state)
	}
}
