// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"golang.org/x/sys/unix"
)

// symptoms are all that is wrong with a member at one time. The zero value is a sound member.
type symptoms struct {
	down, paused bool
	syncDelay    time.Duration
	fill         diskFill
	loses        packetLoss
	files        peerFiles
}

// hung is a delay of syncs that no run outlasts.
const hung = time.Hour

type diskFill int

const (
	roomy diskFill = iota
	nearlyFull
	full
)

// freeBytes is the space that is left at each fill.
var freeBytes = map[diskFill]uint64{roomy: 2 << 30, nearlyFull: 100 << 20, full: 0}

// packetLoss has matches of nft for the packets that are lost, to a member and from it.
type packetLoss struct{ to, from string }

const (
	allPackets   = "meta length > 0"
	largePackets = "meta length > 1200"
)

// peerFiles says how far a member's files have come from an old CA to a new one.
type peerFiles struct{ newCertificate, withNewCA, withoutOldCA bool }

// restartPause is how often a member that exits by itself is started again, as by systemd.
const restartPause = 5 * time.Second

// sickMember is a member of a sickCluster.
type sickMember struct {
	place
	namespace, address string
	command            []string
	oldCA, newCA       *identity // nil without TLS

	has     symptoms
	syncs   slowSyncs
	process *process // nil before the first start
	started time.Time
	starts  int
}

func (m *sickMember) endpoint() string { return "unix://" + m.client }

func (m *sickMember) start() error {
	m.starts++
	m.started = time.Now()
	m.has.paused = false
	log := fmt.Sprintf("%s-%d.log", m.dataDir, m.starts)
	p, err := m.syncs.start(log, "ip", append([]string{"netns", "exec", m.namespace}, m.command...)...)
	if err == nil {
		m.process = p
	}
	return err
}

// set gives the member its symptoms, but for those of the network.
func (m *sickMember) set(want symptoms) error {
	m.syncs.delay.Store(int64(want.syncDelay))
	var errs []error
	if want.fill != m.has.fill {
		errs = append(errs, m.leaveFree(freeBytes[want.fill]))
	}
	if want.files != m.has.files {
		errs = append(errs, m.writeFiles(want.files))
	}
	switch {
	case want.down:
		errs = append(errs, m.process.kill())
	case m.process.runs():
	case m.has.down || time.Since(m.started) >= restartPause:
		if err := m.start(); err != nil {
			return err
		}
	}
	if want.paused != m.has.paused {
		signal := unix.SIGCONT
		if want.paused {
			signal = unix.SIGSTOP
		}
		if err := m.process.cmd.Process.Signal(signal); !errors.Is(err, os.ErrProcessDone) {
			errs = append(errs, err)
		}
	}
	m.has = want
	return errors.Join(errs...)
}

// mountDisk gives the member a file system of its own. It is in memory, so that one member's syncs delay no other's.
func (m *sickMember) mountDisk() error {
	if err := os.Mkdir(m.dataDir, 0o700); err != nil {
		return err
	}
	options := fmt.Sprint("mode=0700,size=", freeBytes[roomy])
	// With small pages, the WAL's segments make a start three times as slow as on a disk. Not every kernel has others.
	if unix.Mount("none", m.dataDir, "tmpfs", 0, options+",huge=within_size") == nil {
		return nil
	}
	return unix.Mount("none", m.dataDir, "tmpfs", 0, options)
}

// leaveFree resizes that file system.
func (m *sickMember) leaveFree(bytes uint64) (err error) {
	for range 10 { // the kernel refuses a size that the member has outgrown meanwhile
		var fs unix.Statfs_t
		if err := unix.Statfs(m.dataDir, &fs); err != nil {
			return err
		}
		used := (fs.Blocks - fs.Bfree) * uint64(fs.Bsize)
		if err = unix.Mount("", m.dataDir, "", unix.MS_REMOUNT, fmt.Sprint("size=", used+bytes)); err == nil {
			break
		}
	}
	return err
}

// peerTLSArgs name the files of writeFiles.
func (m *sickMember) peerTLSArgs() []string {
	return []string{
		"--peer-key-file=" + m.dataDir + ".key", "--peer-cert-file=" + m.dataDir + ".crt",
		"--peer-trusted-ca-file=" + m.dataDir + ".ca", "--peer-client-cert-auth",
	}
}

func (m *sickMember) writeFiles(files peerFiles) error {
	own := m.oldCA
	if files.newCertificate {
		own = m.newCA
	}
	var bundle []string
	if !files.withoutOldCA {
		bundle = append(bundle, m.oldCA.caFile)
	}
	if files.withNewCA {
		bundle = append(bundle, m.newCA.caFile)
	}
	return errors.Join(
		replaceFile(m.dataDir+".key", own.keyFile), replaceFile(m.dataDir+".crt", own.certFile), replaceFile(m.dataDir+".ca", bundle...))
}

// replaceFile gives a file the content of others, in one step.
func replaceFile(path string, parts ...string) error {
	var content []byte
	for _, part := range parts {
		data, err := os.ReadFile(part)
		if err != nil {
			return err
		}
		content = append(content, data...)
	}
	if err := os.WriteFile(path+".next", content, 0o600); err != nil {
		return err
	}
	return os.Rename(path+".next", path)
}

func (m *sickMember) flipBit() error {
	files, err := filepath.Glob(filepath.Join(m.dataDir, "member", "snap", "*db"))
	if err != nil || len(files) != 1 {
		return errors.Join(fmt.Errorf("the stores are %v", files), err)
	}
	file, err := os.OpenFile(files[0], os.O_RDWR, 0)
	if err != nil {
		return err
	}
	content, err := io.ReadAll(file)
	places := regexp.MustCompile(secretValue).FindAllIndex(content, -1) // free pages may have copies
	if err == nil && len(places) == 0 {
		err = errors.New("the store lacks the Secret")
	}
	for i := 0; i < len(places) && err == nil; i++ {
		_, err = file.WriteAt([]byte{secretValue[0] ^ 1}, int64(places[i][0]))
	}
	return errors.Join(err, file.Close())
}
