// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/test/harness"
)

// Registers are keys that clients of all members write and read. Each operation is recorded with the times of its
// request and response. Then porcupine checks that the operations are linearizable.

const (
	registers = 5
	// registerTimeout is longer than a server's timeout of a request. Afterwards, the operation has either happened or
	// will never happen.
	registerTimeout = 12 * time.Second
)

// registerOp is an operation of a client on one register.
type registerOp struct {
	key      string
	kind     registerKind
	value    string // the new value of a put or swap
	expected string // the expected value of a swap
}

type registerKind int

const (
	readRegister registerKind = iota
	putRegister
	swapRegister // a put on condition that the register has the expected value
	deleteRegister
)

// registerAnswer is the result of an operation.
type registerAnswer struct {
	unknown bool   // no response
	err     error  // why
	value   string // the value that a read or a failed swap has returned; empty: no such key
	swapped bool
}

// registerModel is the model of a register. Its state is the value, which is empty if the key does not exist.
var registerModel = porcupine.Model{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		byKey := make(map[string][]porcupine.Operation)
		for _, op := range history {
			key := op.Input.(registerOp).key
			byKey[key] = append(byKey[key], op)
		}
		var all [][]porcupine.Operation
		for _, ops := range byKey {
			all = append(all, ops)
		}
		return all
	},
	Init: func() any { return "" },
	Step: func(state, input, output any) (bool, any) {
		op, answer := input.(registerOp), output.(registerAnswer)
		switch op.kind {
		case readRegister:
			return answer.value == state, state
		case putRegister:
			return true, op.value
		case deleteRegister:
			return true, ""
		default:
			matches := state == op.expected
			if !answer.unknown && (answer.swapped != matches || !matches && answer.value != state) {
				return false, state
			}
			if matches {
				return true, op.value
			}
			return true, state
		}
	},
	DescribeOperation: func(input, output any) string { return fmt.Sprintf("%+v -> %+v", input, output) },
}

// registerHistory has the operations of all clients in a round.
type registerHistory struct {
	began time.Time

	mu          sync.Mutex
	ops         []porcupine.Operation
	failed      int
	lastFailure time.Duration // the latest beginning of an operation without a response
	lastError   error         // of that one
	longest     time.Duration // duration of the longest operation with a response
}

func (h *registerHistory) note(client int, op registerOp, answer registerAnswer, call, end time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	o := porcupine.Operation{ClientId: client, Input: op, Output: answer, Call: int64(call), Return: int64(end)}
	if answer.unknown {
		h.failed++
		if call > h.lastFailure {
			h.lastFailure, h.lastError = call, answer.err
		}
		if op.kind == readRegister {
			return // a read without a response has no information
		}
		o.Return = math.MaxInt64
	} else {
		h.longest = max(h.longest, end-call)
	}
	h.ops = append(h.ops, o)
}

// happened has the watch events of operations without a response.
type happened struct {
	values  map[string]bool // all written values
	deletes map[string]int  // by register: deletions without a response
}

// check fails the test if the operations are not linearizable. It omits operations without a response that did not
// happen. Each of them could take effect at any time after its request, and many of them would lead to too many
// possible orders. Deletions can't be distinguished in the events. Of those without a response, check keeps the
// earliest, which can take effect whenever the later ones can.
func (h *registerHistory) check(t *testing.T, did happened) {
	t.Helper()
	slices.SortStableFunc(h.ops, func(a, b porcupine.Operation) int { return cmp.Compare(a.Call, b.Call) })
	var ops []porcupine.Operation
	for _, o := range h.ops {
		op := o.Input.(registerOp)
		if o.Output.(registerAnswer).unknown {
			if op.kind == deleteRegister {
				did.deletes[op.key]--
				if did.deletes[op.key] < 0 {
					continue
				}
			} else if !did.values[op.value] {
				continue
			}
		}
		ops = append(ops, o)
	}
	const patience = time.Minute
	switch result := porcupine.CheckOperationsTimeout(registerModel, ops, patience); result {
	case porcupine.Ok:
	case porcupine.Unknown:
		t.Errorf("%d operations are too many to find an order for in %v", len(ops), patience)
	default:
		path := t.TempDir() + "/history.html"
		_, info := porcupine.CheckOperationsVerbose(registerModel, ops, patience)
		err := porcupine.VisualizePath(registerModel, info, path)
		t.Errorf("no order explains %d operations: %s (%v)", len(ops), path, err)
	}
}

// registerClient uses the registers through one member, which may be replaced during the round.
type registerClient struct {
	id      int
	kv      pb.KVClient
	rest    time.Duration // between two operations
	random  *rand.Rand
	record  *record
	history *registerHistory
	serial  int
	seen    map[string]string // the last values that it has read, for swaps
}

// run runs operations until ctx ends. Errors are expected, because members are killed, isolated and paused.
func (c *registerClient) run(ctx context.Context) {
	for ctx.Err() == nil {
		key := harness.PodKey(c.random.IntN(registers))
		c.serial++
		op := registerOp{key: key, value: harness.Similar(fmt.Sprintf("%d.%d", c.id, c.serial), harness.SharingBytes)}
		switch pick := c.random.IntN(100); {
		case pick < 40:
			op.kind = readRegister
		case pick < 70:
			op.kind = putRegister
		case pick < 95:
			op.kind, op.expected = swapRegister, c.seen[key]
		default:
			op.kind = deleteRegister
		}
		c.do(op)
		pause(c.rest)
	}
}

// do runs an operation. It waits for registerTimeout, because a cancelled request could still take effect.
func (c *registerClient) do(op registerOp) {
	ctx, cancel := context.WithTimeout(context.Background(), registerTimeout)
	defer cancel()
	kv, start, call := c.kv, c.record.newest.Load(), time.Since(c.history.began)
	var answer registerAnswer
	var header *pb.ResponseHeader
	var err error
	w := write{what: "register", changes: []change{{key: op.key, value: op.value}}}
	switch op.kind {
	case readRegister:
		var resp *pb.RangeResponse
		if resp, err = kv.Range(ctx, &pb.RangeRequest{Key: []byte(op.key)}); err == nil {
			header, w.changes = resp.Header, nil
			if len(resp.Kvs) > 0 {
				answer.value = string(resp.Kvs[0].Value)
			}
			c.seen[op.key] = answer.value
		}
	case putRegister:
		var resp *pb.PutResponse
		resp, err = kv.Put(ctx, &pb.PutRequest{Key: []byte(op.key), Value: []byte(op.value)})
		header = resp.GetHeader()
	case deleteRegister:
		w.changes = []change{{key: op.key, delete: true}}
		var resp *pb.DeleteRangeResponse
		if resp, err = kv.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: []byte(op.key)}); err == nil {
			header = resp.Header
			if resp.Deleted == 0 {
				w.changes = nil
			}
		}
	default:
		answer, header, err = c.swap(ctx, kv, op)
		if err == nil && !answer.swapped {
			w.changes = nil
		}
	}
	end := time.Since(c.history.began)
	if answer.unknown, answer.err = err != nil, err; answer.unknown {
		if op.kind != readRegister {
			c.record.doubt(w)
		}
		c.history.note(c.id, op, answer, call, end)
		pause(50 * time.Millisecond) // a stopped member returns errors fast
		return
	}
	c.record.seen("an operation on a register", start, header.Revision)
	if op.kind != readRegister {
		c.record.ack(header.Revision, w)
	}
	c.history.note(c.id, op, answer, call, end)
}

// swap puts a value if the register has the expected one. It fails if the key does not exist.
func (c *registerClient) swap(ctx context.Context, kv pb.KVClient, op registerOp) (answer registerAnswer, header *pb.ResponseHeader, err error) {
	compare := &pb.Compare{
		Key: []byte(op.key), Target: pb.Compare_VALUE, Result: pb.Compare_EQUAL,
		TargetUnion: &pb.Compare_Value{Value: []byte(op.expected)},
	}
	if op.expected == "" {
		compare = modRevisionIs(op.key, 0)
	}
	resp, err := kv.Txn(ctx, &pb.TxnRequest{
		Compare: []*pb.Compare{compare},
		Success: []*pb.RequestOp{putOp(change{key: op.key, value: op.value})},
		Failure: []*pb.RequestOp{getOp(op.key)},
	})
	if err != nil {
		return answer, nil, err
	}
	if answer.swapped = resp.Succeeded; answer.swapped {
		c.seen[op.key] = op.value
		return answer, resp.Header, nil
	}
	if kvs := resp.Responses[0].GetResponseRange().Kvs; len(kvs) > 0 {
		answer.value = string(kvs[0].Value)
	}
	c.seen[op.key] = answer.value
	return answer, resp.Header, nil
}

// pause lets time pass. It sets the duration of a fault or a load, and does not wait for a condition.
func pause(d time.Duration) { <-time.After(d) }
