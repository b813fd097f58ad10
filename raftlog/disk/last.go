// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

// Last returns the index and the term of the log's last entry, committed or not.
func (r *Recovered) Last() (index, term uint64) {
	if n := len(r.Entries); n > 0 {
		return r.Entries[n-1].GetIndex(), r.Entries[n-1].GetTerm()
	}
	return r.Snapshot.GetIndex(), r.Snapshot.GetTerm()
}
