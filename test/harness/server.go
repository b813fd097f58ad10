// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package harness

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Kind is the kind of a server: keelson or etcd.
type Kind int

// Both kinds accept etcd's flags.
const (
	Keelson Kind = iota
	Etcd
	Etcd36 // the minor versions before
	Etcd35
	Etcd34
	PreviousKeelson // PreviousRelease
)

// String returns the name that logs and subtests use.
func (k Kind) String() string { return string(k.binary()) }

func (k Kind) binary() Binary {
	return [...]Binary{
		Keelson: KeelsonServer, Etcd: EtcdServer, Etcd36: Etcd36Server, Etcd35: Etcd35Server, Etcd34: Etcd34Server,
		PreviousKeelson: PreviousKeelsonServer,
	}[k]
}

// Timeouts of the harness. They are long, because they only end tests that hang.
const (
	defaultReadyWithin = 60 * time.Second
	stopWithin         = 30 * time.Second
	pollEvery          = 10 * time.Millisecond
	logTailBytes       = 3 << 10
)

// Options of a server. The zero value is a cluster of one member.
type Options struct {
	// Name is the member's name. Default: the kind's name.
	Name string
	// DataDir is created by the server when missing. Default: below t.TempDir.
	DataDir string
	// WorkDir is the process's working directory. Default: the test's.
	WorkDir string
	// Args follow the harness's own flags on the command line and override them.
	Args []string
	// EtcdArgs follow Args if the server is an etcd, of any version.
	EtcdArgs []string
	// KeelsonArgs follow Args if it is the keelson of this checkout.
	KeelsonArgs []string
	// Env has NAME=value pairs that are added to the test's environment, from which ETCD_* and ETCDCTL_* variables are
	// removed.
	Env []string
	// Host is the address on which the server listens, for clients and for members. Default: 127.0.0.1. On is the host
	// of a Network on which the server runs. Default: this machine.
	Host string
	On   *Host
	// TLS is the configuration of this test's clients; nil: no TLS. PeerScheme is the scheme of the peer URLs. Default:
	// http. The flags for the server's side of both are in Args.
	TLS        *tls.Config
	PeerScheme string
	// PeerProxy puts etcd's test proxy between the other members and this one.
	PeerProxy bool
	// Cluster lists the members of the cluster as name=url,name=url. Default: only this member.
	Cluster string
	// ReadyWithin bounds the wait for /health. Default: 60 s.
	ReadyWithin time.Duration
}

// Server is one server, whose process can be stopped and restarted. Any goroutine may call Endpoint, URL, DataDir, Log
// and Signal. Only the test's goroutine may call the other methods.
type Server struct {
	t          testing.TB
	kind       Kind
	opts       Options
	bin        string
	clientPort int
	peerPort   int // the listener for members
	peerFront  int // the port to which members connect: peerPort, or the proxy's port
	logPath    string
	proc       *process
}

// Start starts a server and waits until it is healthy. If it is not healthy in time, the test fails. The server is
// stopped when the test ends.
func Start(t testing.TB, kind Kind, opts Options) *Server {
	t.Helper()
	s := New(t, kind, opts)
	s.Restart()
	return s
}

// New reserves a server's ports and directories, and does not start it.
func New(t testing.TB, kind Kind, opts Options) *Server {
	t.Helper()
	dir := t.TempDir()
	if opts.Name == "" {
		opts.Name = kind.String()
	}
	if opts.DataDir == "" {
		opts.DataDir = filepath.Join(dir, opts.Name+".data")
	}
	if opts.On != nil {
		opts.Host = opts.On.Address
	}
	if opts.Host == "" {
		opts.Host = loopback
	}
	if opts.PeerScheme == "" {
		opts.PeerScheme = "http"
	}
	if opts.ReadyWithin == 0 {
		opts.ReadyWithin = defaultReadyWithin
	}
	s := &Server{
		t: t, kind: kind, opts: opts,
		bin:        Build(t, kind.binary()),
		clientPort: FreePort(t),
		peerPort:   FreePort(t),
		logPath:    filepath.Join(dir, opts.Name+".log"),
	}
	s.peerFront = s.peerPort
	if opts.PeerProxy {
		s.peerFront = startProxy(t, s.peerPort)
	}
	t.Cleanup(s.cleanup)
	return s
}

// Restart starts the server with its data directory and ports, and waits until it is healthy. The test fails if the
// server still runs.
func (s *Server) Restart() {
	s.t.Helper()
	s.Run()
	s.WaitReady()
}

// Run starts the server and does not wait, because a member without a quorum is not healthy.
func (s *Server) Run() {
	s.t.Helper()
	if s.Running() {
		s.t.Fatalf("harness: %s runs already", s.opts.Name)
	}
	command := append([]string{s.bin}, s.args()...)
	if s.opts.On != nil {
		command = s.opts.On.command(command)
	}
	p, err := startProcess(command[0], command[1:], s.environ(), s.opts.WorkDir, s.logPath)
	if err != nil {
		s.t.Fatalf("harness: start %s: %v", s.opts.Name, err)
	}
	s.proc = p
}

// WaitReady waits until /health reports a healthy server.
func (s *Server) WaitReady() {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), s.opts.ReadyWithin)
	defer cancel()
	for {
		healthy, last := s.healthy(ctx)
		select {
		case <-s.proc.exited:
			s.t.Fatalf("harness: %s ended before it was healthy: %v", s.opts.Name, s.proc.err)
		case <-ctx.Done():
			s.t.Fatalf("harness: %s is not healthy after %v: %s", s.opts.Name, s.opts.ReadyWithin, last)
		case <-time.After(pollEvery):
			if healthy {
				return
			}
		}
	}
}

// healthy requests /health once. answer is the response or the error.
func (s *Server) healthy(ctx context.Context) (ok bool, answer string) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.URL()+"/health", nil)
	if err != nil {
		return false, err.Error()
	}
	client := http.Client{Transport: &http.Transport{TLSClientConfig: s.opts.TLS.Clone(), DisableKeepAlives: true}}
	resp, err := client.Do(req)
	if err != nil {
		return false, err.Error()
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, 4<<10))
	if err != nil {
		return false, err.Error()
	}
	ok = resp.StatusCode == http.StatusOK && strings.Contains(string(body), `"true"`)
	return ok, fmt.Sprintf("%s: %s", resp.Status, body)
}

// Stop sends SIGTERM and waits until the process has ended. If the process does not end in time, it is killed and the
// test fails.
func (s *Server) Stop() {
	s.t.Helper()
	if !s.Running() {
		return
	}
	s.Signal(syscall.SIGTERM)
	if !s.proc.wait(stopWithin) {
		s.t.Errorf("harness: %s does not end %v after SIGTERM", s.opts.Name, stopWithin)
		s.Kill()
	}
}

// Kill sends SIGKILL and waits until the process has ended.
func (s *Server) Kill() {
	s.t.Helper()
	if !s.Running() {
		return
	}
	s.Signal(syscall.SIGKILL)
	if !s.proc.wait(stopWithin) {
		s.t.Fatalf("harness: %s outlives SIGKILL", s.opts.Name)
	}
}

// Signal sends a signal, for example SIGSTOP or SIGCONT, and does not wait. It does nothing if the process has ended.
func (s *Server) Signal(sig syscall.Signal) {
	s.proc.signal(sig)
}

// Running says whether the process runs.
func (s *Server) Running() bool {
	return s.proc != nil && !s.proc.ended()
}

// Exited returns a channel that is closed when the process of the last start has ended.
func (s *Server) Exited() <-chan struct{} { return s.proc.exited }

// PID returns the process id of the last start.
func (s *Server) PID() int { return s.proc.cmd.Process.Pid }

// Become makes the next run one of another kind, on the same data and ports, and returns the server.
func (s *Server) Become(kind Kind) *Server {
	s.t.Helper()
	s.kind, s.bin = kind, Build(s.t, kind.binary())
	return s
}

// UseProgram makes all later starts run another build of the same kind.
func (s *Server) UseProgram(path string) { s.bin = path }

// WithArgs adds flags for all later starts, and returns the server.
func (s *Server) WithArgs(args ...string) *Server {
	s.opts.Args = append(append([]string{}, s.opts.Args...), args...)
	return s
}

// ReplaceArgs replaces the flags of Options.Args for all later starts, and returns the server.
func (s *Server) ReplaceArgs(args ...string) *Server {
	s.opts.Args = args
	return s
}

// Expect checks that the process has ended with the given exit code, or by a signal if the code is -1. Without this
// call, the test fails if a process ends by itself.
func (s *Server) Expect(code int) {
	s.t.Helper()
	if !s.proc.ended() || s.proc.cmd.ProcessState.ExitCode() != code {
		s.t.Errorf("harness: %s should have ended with exit code %d", s.opts.Name, code)
	}
	s.proc.asked.Store(true)
}

// Name returns the member's name.
func (s *Server) Name() string { return s.opts.Name }

// Kind returns the server's kind.
func (s *Server) Kind() Kind { return s.kind }

// Endpoint returns host:port of the client listener.
func (s *Server) Endpoint() string { return net.JoinHostPort(s.opts.Host, strconv.Itoa(s.clientPort)) }

// URL returns the client listener's URL.
func (s *Server) URL() string {
	if s.opts.TLS != nil {
		return "https://" + s.Endpoint()
	}
	return "http://" + s.Endpoint()
}

// PeerURL returns the URL to which other members connect.
func (s *Server) PeerURL() string { return s.peerURL(s.peerFront) }

func (s *Server) peerURL(port int) string {
	return s.opts.PeerScheme + "://" + net.JoinHostPort(s.opts.Host, strconv.Itoa(port))
}

// DataDir returns the server's data directory.
func (s *Server) DataDir() string { return s.opts.DataDir }

// Log returns the output of all the server's processes.
func (s *Server) Log() string {
	text, err := os.ReadFile(s.logPath)
	if err != nil {
		return fmt.Sprintf("(no log: %v)", err)
	}
	return string(text)
}

func (s *Server) args() []string {
	cluster := s.opts.Cluster
	if cluster == "" {
		cluster = s.opts.Name + "=" + s.PeerURL()
	}
	args := []string{
		"--name=" + s.opts.Name,
		"--data-dir=" + s.opts.DataDir,
		"--listen-client-urls=" + s.URL(),
		"--advertise-client-urls=" + s.URL(),
		"--listen-peer-urls=" + s.peerURL(s.peerPort),
		"--initial-advertise-peer-urls=" + s.PeerURL(),
		"--initial-cluster=" + cluster,
	}
	args = append(args, s.opts.Args...)
	if s.kind == Keelson {
		args = append(args, s.opts.KeelsonArgs...)
	}
	switch s.kind {
	case Etcd, Etcd36, Etcd35, Etcd34:
		args = append(args, s.opts.EtcdArgs...)
	}
	return args
}

// noTempDir is a temporary directory in which no file can be made. It seems writable to every user, so SQLite does not
// go on to /tmp.
const noTempDir = "/proc/self/fd"

func (s *Server) environ() []string {
	env := CleanEnviron()
	if s.kind == Keelson {
		env = append(env, "TMPDIR="+noTempDir, "SQLITE_TMPDIR="+noTempDir)
	}
	return append(env, s.opts.Env...)
}

// CleanEnviron returns the test's environment without the variables that set flags of etcd, etcdctl and keelson. It
// also leaves out GOGC, which make sets only for the test's own process.
func CleanEnviron() []string {
	return slices.DeleteFunc(os.Environ(), func(pair string) bool {
		return strings.HasPrefix(pair, "ETCD_") || strings.HasPrefix(pair, "ETCDCTL_") || strings.HasPrefix(pair, "GOGC=")
	})
}

func (s *Server) cleanup() {
	if s.proc == nil {
		return
	}
	if s.proc.ended() && !s.proc.signalled() {
		s.t.Errorf("harness: %s ended by itself: %v", s.opts.Name, s.proc.err)
	}
	// If the test has failed, the lines before the stop are of interest.
	log := s.Log()
	failed := s.t.Failed()
	s.Signal(syscall.SIGCONT)
	if s.kind == Keelson {
		s.Stop()
	} else {
		s.Kill() // an etcd may end late, for example without a quorum
	}
	if !failed && s.t.Failed() {
		log = s.Log()
	}
	if strings.Contains(s.Log(), "WARNING: DATA RACE") {
		s.t.Errorf("harness: %s has a data race", s.opts.Name)
		log = s.Log()
	}
	if s.t.Failed() {
		s.t.Logf("the end of %s's log, without informative messages:\n%s", s.opts.Name, unusual(log))
	}
}

// unusual returns the last lines of a log without its informative and debug messages.
func unusual(log string) string {
	var lines []string
	for line := range strings.Lines(log) {
		if !strings.HasPrefix(line, `{"level":"info"`) && !strings.HasPrefix(line, `{"level":"debug"`) {
			lines = append(lines, line)
		}
	}
	first, bytes := len(lines), 0
	for first > 0 && bytes+len(lines[first-1]) <= logTailBytes {
		first--
		bytes += len(lines[first])
	}
	return strings.Join(lines[first:], "")
}
