// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"testing"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// This file checks the swap of disks, and kills it after each of its writes.

// replacement is what somebody has made in place of the deleted disks and password.
type replacement struct {
	disks    []key
	password object
}

// expectSwap notes what has replaced the old disks and a Secret.
func (s *site) expectSwap(secret string) {
	now := s.settle()
	s.replacement = &replacement{password: now[s.in(secrets, secret)]}
	for k := range now {
		if k.resource == volumes && s.wanted[k] == nil {
			s.replacement.disks = append(s.replacement.disks, k)
		}
	}
	old := s.wanted[s.in(secrets, secret)]
	if len(s.replacement.disks) == 0 || hasSameData(s.replacement.password, old) {
		must(s.t, fmt.Errorf("the test has not replaced the disks and secrets/%s", secret))
	}
}

func hasSameData(a, b object) bool { return reflect.DeepEqual(a.Object["data"], b.Object["data"]) }

// checkAndRemove wants the new PVs retained and a copy of the new password, and takes those out of a state.
func (r *replacement) checkAndRemove(t *testing.T, d dump) {
	t.Helper()
	for _, k := range r.disks {
		if reclaimPolicy(d[k]) != "Retain" {
			t.Errorf("the new disk %s is not retained: %v", k, d[k])
		}
		delete(d, k)
	}
	copies := 0
	for k, o := range d {
		if k.resource == secrets && strings.HasPrefix(k.name, r.password.GetName()+"-before-undo") && hasSameData(o, r.password) {
			copies++
			delete(d, k)
		}
	}
	if copies != 1 {
		t.Errorf("the new password has %d copies, want 1", copies)
	}
}

// recreateDB replaces a StatefulSet with two disks. The new ones get the policy Delete, which the swap must change.
var recreateDB = mistake{
	prepare: withDB, do: deleteDB,
	later: func(s *site) {
		s.run("kubectl create secret generic db --from-literal password=second")
		s.run("kubectl apply -f db.yaml")
		s.expectSwap("db")
		for _, k := range s.replacement.disks {
			s.as(provisioner).patch(k, parse("{spec: {persistentVolumeReclaimPolicy: Delete}}"))
		}
	},
}

// swapWrites is more than the writes of the swap for recreateDB. So the last swaps are not killed, but run twice.
const swapWrites = 20

// swapKills returns a subtest for each write of the swap.
func swapKills(p *plane) (all []subtest) {
	for n := 1; n <= swapWrites; n++ {
		if !testing.Short() || n == swapWrites/2 {
			all = append(all, subtest{fmt.Sprint("killed-", n), func(t *testing.T) { killSwap(t, p, n) }})
		}
	}
	return all
}

// killSwap kills the command after a number of writes, and runs it again.
func killSwap(t *testing.T, p *plane, after int) {
	m := recreateDB
	m.name = fmt.Sprint("killed-", after)
	s := m.commit(t, p)
	s.settle()

	ctx, kill := context.WithCancel(t.Context())
	defer kill()
	proxy := &killingProxy{after: after, kill: kill}
	line := s.undoLine() + " --apply " + withSwap
	first := s.shell(ctx, strings.Replace(line, s.kubeconfig, proxy.serve(t, s.kubeconfig), 1))
	writes := proxy.seen()
	t.Logf("%s\nafter these writes:\n%s", first, strings.Join(writes, "\n"))
	if ctx.Err() == nil {
		first.check(0)
	} else if after == swapWrites {
		t.Errorf("the swap makes %d writes or more, so some may go without a kill. Raise swapWrites", after)
	}

	again := s.shell(t.Context(), line)
	t.Log(again)
	again.check(0)
	s.checkState()
}

// killingProxy stands between a command and kube-apiserver.
type killingProxy struct {
	after int
	kill  func()
	next  http.Handler

	mu     sync.Mutex // lets one write through at a time
	writes []string
}

// serve returns a kubeconfig that leads through the proxy.
func (p *killingProxy) serve(t *testing.T, kubeconfig string) string {
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	must(t, err)
	target, err := url.Parse(config.Host)
	must(t, err)
	forward := httputil.NewSingleHostReverseProxy(target)
	forward.Transport, err = rest.TransportFor(config)
	must(t, err)
	p.next = forward
	server := httptest.NewServer(p)
	t.Cleanup(server.Close)

	file, err := clientcmd.LoadFromFile(kubeconfig)
	must(t, err)
	for _, cluster := range file.Clusters {
		cluster.Server = server.URL
	}
	path := filepath.Join(t.TempDir(), "kubeconfig")
	must(t, clientcmd.WriteToFile(*file, path))
	return path
}

func (p *killingProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	isDryRun := r.URL.Query().Has("dryRun") || bytes.Contains(body, []byte(`"dryRun"`))
	if r.Method == http.MethodGet || isDryRun || strings.HasSuffix(r.URL.Path, "reviews") {
		p.next.ServeHTTP(w, r)
		return
	}
	if !p.write(w, r) {
		<-r.Context().Done() // the command dies without an answer
	}
}

// write carries out a write, unless the command has made its last one. It says whether the command lives on.
func (p *killingProxy) write(w http.ResponseWriter, r *http.Request) (lives bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.writes) == p.after {
		return false
	}
	p.writes = append(p.writes, r.Method+" "+r.URL.Path)
	if len(p.writes) != p.after {
		p.next.ServeHTTP(w, r)
		return true
	}
	p.next.ServeHTTP(httptest.NewRecorder(), r)
	p.kill()
	return false
}

func (p *killingProxy) seen() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.writes
}
