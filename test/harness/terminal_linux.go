// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package harness

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Terminal is a real one, with a command on it.
type Terminal struct {
	// Keyboard takes what a user types.
	Keyboard *os.File

	t testing.TB
	// ended is closed when all output was read.
	ended chan struct{}

	mu   sync.Mutex
	text string
	// answered is the length of the text at the last answer.
	answered int
}

// StartOnTerminal starts a command on a new terminal of some columns and 24 lines. The caller waits for the command.
func StartOnTerminal(t testing.TB, cmd *exec.Cmd, columns uint16) *Terminal {
	t.Helper()
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skipf("no terminal: %v", err)
	}
	t.Cleanup(func() { _ = master.Close() }) // the test may have closed it
	fd := int(master.Fd())
	number, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0)
	}
	if err == nil {
		err = unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: columns})
	}
	if err != nil {
		t.Fatal(err)
	}
	slave, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = slave.Close() }() // the command has its own copy
	cmd.Stdin, cmd.Stdout, cmd.Stderr = slave, slave, slave
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	x := &Terminal{Keyboard: master, t: t, ended: make(chan struct{})}
	go x.read()
	return x
}

func (x *Terminal) read() {
	defer close(x.ended)
	for part := make([]byte, 4096); ; {
		n, err := x.Keyboard.Read(part)
		x.mu.Lock()
		x.text += string(part[:n])
		x.mu.Unlock()
		if err != nil {
			return // the command has ended
		}
	}
}

// Text returns everything that was written so far.
func (x *Terminal) Text() string {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.text
}

// terminalTimeout only ends the wait for a command that hangs.
const terminalTimeout = 3 * time.Minute

// Await waits for a prompt that ends in some text, and that has not been answered.
func (x *Terminal) Await(prompt string) {
	x.t.Helper()
	for deadline := time.After(terminalTimeout); !strings.HasSuffix(x.Text()[x.answered:], prompt+" "); {
		select {
		case <-time.After(20 * time.Millisecond):
			continue
		case <-x.ended:
		case <-deadline:
		}
		x.t.Fatalf("the command does not ask %q:\n%s", prompt, x.Text())
	}
}

// Answer awaits a prompt, and types a line.
func (x *Terminal) Answer(prompt, line string) {
	x.t.Helper()
	x.Await(prompt)
	x.answered = len(x.Text())
	if _, err := fmt.Fprintln(x.Keyboard, line); err != nil {
		x.t.Fatal(err)
	}
}

// Rest waits for the end of the command's output, and returns all of the output.
func (x *Terminal) Rest() string {
	x.t.Helper()
	select {
	case <-x.ended:
	case <-time.After(terminalTimeout):
		x.t.Fatalf("the command does not end:\n%s", x.Text())
	}
	return x.Text()
}
