// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// This file kills an undo between two of its writes.

func (m mistake) killedAfter(name string, writes int) mistake {
	m.name = fmt.Sprint(name, "-", writes)
	m.killAfter = writes
	m.isShort = false
	return m
}

// killAndRerun runs the undo with all consents twice, and kills the first run with SIGKILL.
func (s *site) killAndRerun(m mistake) *ending {
	ctx, kill := context.WithCancel(s.t.Context())
	defer kill()
	proxy := &killingProxy{after: m.killAfter, kill: kill}
	line := fmt.Sprintf("keelsonctl undo %d -n %s %s --apply %s", s.row.ID, s.name, s.connection, strings.Join(m.consents, " "))
	first := s.shell(ctx, strings.Replace(line, s.kubeconfig, proxy.serve(s.t, s.kubeconfig), 1))
	s.t.Logf("%s\nafter these writes:\n%s", first, strings.Join(proxy.seen(), "\n"))
	isKilled := ctx.Err() != nil
	if !isKilled {
		first.check(0)
	}
	if isKilled == m.outlivesKill {
		s.t.Error("the number of writes has changed. Adjust the kills, so that each write has one")
	}

	s.last = s.shell(s.t.Context(), line)
	s.t.Log(s.last)
	return s.last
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
	answer := httptest.NewRecorder()
	p.next.ServeHTTP(answer, r)
	if answer.Code < http.StatusBadRequest { // or retries would make the count vary
		p.writes = append(p.writes, r.Method+" "+r.URL.Path)
	}
	if len(p.writes) == p.after {
		p.kill()
		return false
	}
	maps.Copy(w.Header(), answer.Header())
	w.WriteHeader(answer.Code)
	_, _ = answer.Body.WriteTo(w) // the command reports a broken connection
	return true
}

func (p *killingProxy) seen() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.writes
}
