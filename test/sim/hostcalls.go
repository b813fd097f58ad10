// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"time"

	"keelson.io/keelson/etcdapi/autojoin"
)

// How long a host waits for an answer on a peer port.
const (
	probeTimeout = time.Second
	askTimeout   = 5 * time.Second
)

// callPeer sends a request to the process at a URL. done is called once, with the zero value if no answer comes in
// time. The request may still be served after that, and after the caller's end.
func callPeer[T any](from *host, url string, timeout time.Duration, serve func(to *host, reply func(T)), done func(T)) {
	w := from.world
	ended := false
	end := func(answer T) {
		if !ended {
			ended = true
			done(answer)
		}
	}
	var none T
	p := from.process
	place := from.node.place
	from.after(timeout, func() { end(none) })
	w.after(w.net.delay(), func() {
		to := w.fleet.addresses[url]
		if to == nil || w.net.cut[link{place, to.node.place}] || w.net.lost() {
			return
		}
		reply := func(answer T) {
			if from.process == p && !w.net.cut[link{to.node.place, place}] && !w.net.lost() {
				from.after(w.net.delay(), func() { end(answer) })
			}
		}
		if to.process == nil {
			reply(none) // the connection is refused
			return
		}
		serve(to, reply)
	})
}

// probe asks the processes at all URLs about themselves. The answers are of different moments.
func (h *host) probe(urls []string, done func([]autojoin.Answer)) {
	answers := make([]autojoin.Answer, len(urls))
	missing := len(urls)
	for i, url := range urls {
		serve := func(to *host, reply func(autojoin.Answer)) { reply(to.answer()) }
		callPeer(h, url, probeTimeout, serve, func(a autojoin.Answer) {
			a.URL = url
			answers[i] = a
			if missing--; missing == 0 {
				done(answers)
			}
		})
	}
}

// askLeader sends a request to the member that is taken for the leader.
func (h *host) askLeader(url string, done func(autojoin.Step), serve func(*host, func(autojoin.Step))) {
	callPeer(h, url, askTimeout, serve, done)
}

// await calls done when the node's log answers on c, or with false when the time is up.
func await[T any](h *host, c <-chan T, done func(T, bool)) {
	if !h.node.up {
		return
	}
	ended := false
	end := func(value T, ok bool) {
		if !ended {
			ended = true
			h.after(0, func() { done(value, ok) })
		}
	}
	h.after(requestTimeout, func() { end(*new(T), false) })
	waiting := &call{lost: func() {}, poll: func() bool {
		select {
		case value := <-c:
			end(value, true)
		default:
		}
		return ended
	}}
	if !waiting.poll() {
		h.node.calls = append(h.node.calls, waiting)
	}
}
