// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

// LastEntry returns the index and the term of the last entry that is saved, committed or not.
func (l *Log) LastEntry() (index, term uint64, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if index, err = l.mem.LastIndex(); err == nil {
		term, err = l.mem.Term(index)
	}
	return index, term, err
}
