// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// slowSyncs delays each fsync and fdatasync of a process, by a filter of seccomp. A tracer would slow down all its
// other system calls, too, and could not change the delay of a running sync.
type slowSyncs struct{ delay atomic.Int64 }

// The kernel's seccomp_notif and seccomp_notif_resp.
type (
	seccompCall struct {
		id uint64
		_  [72]byte
	}
	seccompAnswer struct {
		id    uint64
		_     [12]byte
		flags uint32
	}
)

// start starts a process whose syncs take the delay longer.
func (s *slowSyncs) start(log, program string, args ...string) (*process, error) {
	var listener uintptr
	p, err := startPrepared(func() (err error) {
		listener, err = filterSyncs()
		return err
	}, log, program, args...)
	if err != nil {
		return nil, err
	}
	go s.serve(listener, p)
	return p, nil
}

// filterSyncs has the syncs of this thread and of its children wait for an answer on the returned file.
func filterSyncs() (listener uintptr, err error) {
	rules := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the call
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_FSYNC, Jt: 2},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_FDATASYNC, Jt: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	program := unix.SockFprog{Len: uint16(len(rules)), Filter: &rules[0]}
	// As on a real disk, a signal does not interrupt the wait.
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
	listener, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return 0, fmt.Errorf("-sick needs the seccomp of Linux 5.19 or newer: %w", errno)
	}
	return listener, nil
}

// serve lets each sync go on when it has waited for the delay, until the process exits. A call that the kernel does not
// know any more was interrupted, and needs no answer.
func (s *slowSyncs) serve(listener uintptr, p *process) {
	defer func() { _ = unix.Close(int(listener)) }() // nothing was written
	type waiting struct {
		id    uint64
		since time.Time
	}
	var calls []waiting
	for p.runs() {
		milliseconds := 1000
		if len(calls) > 0 {
			milliseconds = 20
		}
		files := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}}
		if _, err := unix.Poll(files, milliseconds); err == nil && files[0].Revents&unix.POLLIN != 0 {
			var call seccompCall
			if ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&call)) == 0 {
				calls = append(calls, waiting{call.id, time.Now()})
			}
		}
		calls = slices.DeleteFunc(calls, func(call waiting) bool {
			if time.Since(call.since) < time.Duration(s.delay.Load()) {
				return false
			}
			answer := seccompAnswer{id: call.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
			return ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&answer)) != unix.EINTR
		})
	}
}

func ioctl(file, request uintptr, argument unsafe.Pointer) unix.Errno {
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, file, request, uintptr(argument))
	return errno
}
