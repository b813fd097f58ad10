// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"
)

// stopTimeout bounds a graceful stop, after which the process is killed.
const stopTimeout = 30 * time.Second

// process is a program that was started here.
type process struct {
	cmd     *exec.Cmd
	exited  chan struct{} // closed when it has
	waitErr error         // of the exit
	log     string        // path of its output
	group   *cgroup       // or nil, if it has none of its own
}

// runToEnd runs a program. If it fails, the error has its output.
func runToEnd(ctx context.Context, program string, args ...string) error {
	cmd := exec.CommandContext(ctx, program, args...)
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", cmd, err, output)
	}
	return nil
}

// startProcess starts a program and returns; exited is closed when it has.
func startProcess(log, binary string, args ...string) (*process, error) {
	return startPrepared(func() error { return nil }, log, binary, args...)
}

// startPrepared is startProcess on a thread of its own, which prepare may change first.
func startPrepared(prepare func() error, log, binary string, args ...string) (*process, error) {
	p := &process{cmd: exec.Command(binary, args...), exited: make(chan struct{}), log: log}
	output, err := os.Create(log)
	if err != nil {
		return nil, err
	}
	defer output.Close()
	p.cmd.Stdout, p.cmd.Stderr = output, output
	// It must not outlive this program, nor get the terminal's interrupt before it is stopped.
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	started := make(chan error)
	go func() {
		// Pdeathsig comes when the thread that started the process ends, so that thread has to stay.
		runtime.LockOSThread()
		err := prepare()
		if err == nil {
			err = p.cmd.Start()
		}
		started <- err
		if err == nil {
			p.waitErr = p.cmd.Wait()
			close(p.exited)
		}
	}()
	return p, <-started
}

// runs says that the process has not exited.
func (p *process) runs() bool {
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}

// stop stops the process, gracefully if it can.
func (p *process) stop() error {
	if !p.runs() {
		return fmt.Errorf("exited by itself: %w", p.waitErr)
	}
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	select {
	case <-p.exited:
		return nil
	case <-time.After(stopTimeout):
	}
	return errors.Join(fmt.Errorf("did not stop within %v", stopTimeout), p.kill())
}

// kill ends the process, which may have ended.
func (p *process) kill() error {
	err := p.cmd.Process.Kill()
	<-p.exited
	if errors.Is(err, os.ErrProcessDone) {
		return nil
	}
	return err
}

// logTail returns the end of what the process printed, as an error.
func (p *process) logTail() error {
	const tail = 2000
	data, err := os.ReadFile(p.log)
	if err != nil {
		return err
	}
	if len(data) > tail {
		data = data[len(data)-tail:]
	}
	return fmt.Errorf("%s ends with:\n%s", p.log, bytes.TrimSpace(data))
}
