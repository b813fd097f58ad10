// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// machine is a state machine that records the applied entries. Its durable part survives a restart, like a database
// file.
type machine struct {
	mu       sync.Mutex
	index    uint64
	conf     *raftpb.ConfState
	values   map[uint64]string // by proposal id
	order    []uint64          // ids
	awaited  []uint64          // ids for whose results a proposer waited here
	changes  []ConfChange
	calls    int // number of calls of Apply
	durable  *machineState
	lag      uint64        // number of entries that are not durable after Persist
	refuse   error         // the error for changes of membership
	gate     chan struct{} // if set, each Apply waits for a token
	persists int

	persistHangs bool // until its context ends

	term         uint64 // the term of index
	received     map[uint64][]byte
	openFault    error
	restoreFault error
	restoreGate  chan struct{} // if set, Restore waits for a token
	opened       int           // number of opened snapshots
	closed       int           // number of calls that close them
	restores     int
}

type machineState struct {
	index  uint64
	conf   *raftpb.ConfState
	values map[uint64]string
	order  []uint64
}

func newMachine() *machine {
	return &machine{values: make(map[uint64]string), durable: &machineState{}, received: make(map[uint64][]byte)}
}

// reopened returns the machine's state after a crash.
func (m *machine) reopened() *machine {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := newMachine()
	r.durable = m.durable
	r.index, r.conf = m.durable.index, m.durable.conf
	for id, v := range m.durable.values {
		r.values[id] = v
	}
	r.order = append(r.order, m.durable.order...)
	r.received = m.received
	return r
}

// payload returns the data of a proposal: an id and a value.
func payload(id uint64, value string) []byte {
	return append(binary.BigEndian.AppendUint64(nil, id), value...)
}

func (m *machine) Applied() (uint64, *raftpb.ConfState) { return m.index, m.conf }

func (m *machine) Apply(entries []Entry, awaited func(id uint64) bool) ([]Result, error) {
	if m.gate != nil {
		<-m.gate
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.calls++
	var results []Result
	for _, e := range entries {
		m.advance(e.Index, e.Term)
		id, value := binary.BigEndian.Uint64(e.Data), string(e.Data[8:])
		if _, twice := m.values[id]; twice {
			panic(fmt.Sprintf("proposal %d applied twice", id))
		}
		m.values[id] = value
		m.order = append(m.order, id)
		result := Result{ID: id}
		if awaited(id) {
			result.Value = value + "!"
			m.awaited = append(m.awaited, id)
		}
		results = append(results, result)
	}
	return results, nil
}

func (m *machine) advance(index, term uint64) {
	if index != m.index+1 {
		panic(fmt.Sprintf("entry %d applied after %d", index, m.index))
	}
	m.index, m.term = index, term
}

func (m *machine) ApplyEmpty(index, term uint64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.advance(index, term)
	return nil
}

func (m *machine) CheckConfChange(ConfChange) error { return m.refuse }

func (m *machine) ApplyConfChange(change ConfChange, conf *raftpb.ConfState) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.advance(change.Index, change.Term)
	m.conf = proto.Clone(conf).(*raftpb.ConfState)
	m.changes = append(m.changes, change)
	return nil
}

func (m *machine) Persist(ctx context.Context) (uint64, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.persists++
	if m.persistHangs {
		m.mu.Unlock()
		<-ctx.Done()
		m.mu.Lock()
		return 0, ctx.Err()
	}
	if m.lag > 0 {
		return m.durable.index, errors.New("the machine's disk is slow")
	}
	m.durable = m.stateLocked()
	return m.durable.index, nil
}

func (m *machine) stateLocked() *machineState {
	s := &machineState{index: m.index, conf: m.conf, values: make(map[uint64]string)}
	for id, v := range m.values {
		s.values[id] = v
	}
	s.order = append(s.order, m.order...)
	return s
}

func (m *machine) SnapshotData() ([]byte, error) { return []byte(`{"members":"here"}`), nil }

// has checks that exactly the given ids were applied, with their values.
func (m *machine) has(t *testing.T, values map[uint64]string) {
	t.Helper()
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, v := range values {
		if got, ok := m.values[id]; !ok || got != v {
			t.Errorf("proposal %d: machine has %q, %v, want %q", id, got, ok, v)
		}
	}
	if len(m.values) != len(values) {
		t.Errorf("machine has %d proposals, want %d", len(m.values), len(values))
	}
}

// content returns the machine's state as bytes.
type content struct {
	Index  uint64
	Conf   []byte
	Values map[uint64]string
	Order  []uint64
}

func (m *machine) OpenSnapshot(_ context.Context, _, atLeast uint64) (*StateSnapshot, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.openFault != nil {
		return nil, m.openFault
	}
	conf, err := proto.Marshal(m.conf)
	if err != nil {
		return nil, err
	}
	body, err := json.Marshal(content{m.index, conf, m.values, m.order})
	if err != nil {
		return nil, err
	}
	m.opened++
	return &StateSnapshot{
		Snapshot: &raftpb.Snapshot{
			Data: []byte(`{"members":"here"}`),
			Metadata: &raftpb.SnapshotMetadata{
				Index: new(m.index), Term: new(m.term), ConfState: proto.Clone(m.conf).(*raftpb.ConfState),
			},
		},
		Size: int64(len(body)),
		Body: machineBody{bytes.NewReader(body), m},
	}, nil
}

// machineBody is the content of a machine's snapshot.
type machineBody struct {
	io.Reader
	machine *machine
}

func (b machineBody) Close() error {
	b.machine.mu.Lock()
	defer b.machine.mu.Unlock()
	b.machine.closed++
	return nil
}

// receive stores the content of a received snapshot.
func (m *machine) receive(index uint64, body []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.received[index] = body
}

func (m *machine) Restore(_ context.Context, s *raftpb.Snapshot) error {
	m.mu.Lock()
	gate := m.restoreGate
	m.mu.Unlock()
	if gate != nil {
		<-gate
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.restoreFault != nil {
		return m.restoreFault
	}
	return m.restoreLocked(s.GetMetadata().GetIndex(), s.GetMetadata().GetTerm())
}

func (m *machine) restoreLocked(index, term uint64) error {
	body, ok := m.received[index]
	if !ok {
		return fmt.Errorf("no content of entry %d was received", index)
	}
	var c content
	if err := json.Unmarshal(body, &c); err != nil {
		return err
	}
	conf := new(raftpb.ConfState)
	if err := proto.Unmarshal(c.Conf, conf); err != nil {
		return err
	}
	if c.Index != index || index < m.index {
		return fmt.Errorf("content of entry %d received as that of %d, at %d", c.Index, index, m.index)
	}
	delete(m.received, index)
	m.index, m.term, m.conf, m.values, m.order = index, term, conf, c.Values, c.Order
	m.durable = m.stateLocked()
	m.restores++
	return nil
}

// finishRestore completes a restore after a crash, if there was one. index is the log's newest snapshot.
func (m *machine) finishRestore(t *testing.T, index uint64) bool {
	t.Helper()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.received[index] == nil {
		return false
	}
	if err := m.restoreLocked(index, 0); err != nil {
		t.Error(err)
	}
	return true
}

func (m *machine) set(change func(m *machine)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change(m)
}

func (m *machine) value(id uint64) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.values[id]
}

// restoreCount returns the number of restored snapshots.
func (m *machine) restoreCount() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.restores
}

// opens returns the number of opened snapshots.
func (m *machine) opens() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.opened
}
