// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package host

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/internal/fsutil"
)

// stateDir is root's alone. The data directory would not do: the member's user could write a manifest into the record.
const (
	stateDir   = "/var/lib/keelsonctl"
	recordFile = stateDir + "/job.json"
)

// record says how far a job has come. It is written before each step that the next job must know of.
type record struct {
	Job    string    `json:"job"`
	Member string    `json:"member"`
	Began  time.Time `json:"began"`
	// On has the services that were on before the job. Served says that the member had a quorum.
	On     []string `json:"on"`
	Served bool     `json:"served"`
	// Kept is the name under which the old data stay. It is set before they move.
	Kept string `json:"kept,omitempty"`
	// Before and After are the member's definitions, if the job changes its program.
	Before string `json:"before,omitempty"`
	After  string `json:"after,omitempty"`
	// Changed says that the data are ready for the new member. WAL describes the WAL's files as the job has left them.
	Changed bool   `json:"changed"`
	WAL     string `json:"wal,omitempty"`
}

func readRecord() (*record, error) {
	text, err := os.ReadFile(recordFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	r := new(record)
	if err := json.Unmarshal(text, r); err != nil {
		return nil, fmt.Errorf("cannot parse %s, which records the progress of an interrupted command: %w. "+
			"Check the state of the data directory, and then remove the file", recordFile, err)
	}
	return r, nil
}

func (r *record) save() error {
	text, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return fsutil.Replace(recordFile, text, 0o600)
}

// removeRecord ends the job.
func (n *Node) removeRecord() error {
	n.record = nil
	if err := os.Remove(recordFile); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return fsutil.Sync(stateDir)
}

// describeWAL returns a text that changes with each write to the WAL.
func describeWAL(d datadir.Dir) (string, error) {
	files, err := os.ReadDir(d.WAL)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	text := ""
	for _, f := range files {
		if filepath.Ext(f.Name()) != ".wal" {
			continue
		}
		info, err := f.Info()
		if err != nil {
			return "", err
		}
		text += fmt.Sprintln(f.Name(), info.Size(), info.ModTime().UnixNano())
	}
	return text, nil
}

// wroteWAL says whether the new member may have written to its WAL.
func (n *Node) wroteWAL() bool {
	now, err := describeWAL(n.Dir)
	return err != nil || now != n.record.WAL
}

// repeatLimit is how long after its beginning a job can be finished although the member has run since.
const repeatLimit = 10 * time.Minute

// checkRepeat refuses a command that has the words of an old job, but may mean a new one. Finishing the old job would
// report success for it, and beginning anew would replace the data a second time.
func (n *Node) checkRepeat(job *Job) error {
	r := n.record
	if r == nil || r.Job != job.Name {
		return nil
	}
	isRecent := n.opened.Sub(r.Began).Abs() < repeatLimit
	newMemberRan := r.Changed && n.wroteWAL()
	stillStopped := n.member.isHeld() && !newMemberRan
	if isRecent || stillStopped {
		return nil
	}
	when := "before"
	if r.Changed {
		when = "after"
	}
	return fmt.Errorf("the same command was started %s ago and was interrupted (%s changing the data). "+
		"It cannot be resumed, because the member has run since then. "+
		"This attempt changed nothing.\nRun 'keelsonctl node start' or 'node stop' to clear the interrupted command. "+
		"Then run this command again if you want to start over", cli.Age(r.Began), when)
}
