// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package tlsinfo

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"keelson.io/keelson/metrics"
	"keelson.io/keelson/test/harness"
)

// rotation is a member whose files begin with the old CA. It runs on the clock of synctest.
type rotation struct {
	t         *testing.T
	old, next *harness.Authority
	info      transport.TLSInfo
	files     *Files
	logs      *observer.ObservedLogs
	calls     chan struct{}     // a token for each reconnection
	during    chan func() error // what the next reconnection does
}

var memberLeaf = harness.Leaf{CN: "member"}

func rotate(t *testing.T, name string, steps func(*rotation)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			r := &rotation{
				t: t, old: harness.NewAuthority(t, "ca"), next: harness.NewAuthority(t, "ca"),
				calls: make(chan struct{}, 100), during: make(chan func() error, 1),
			}
			own := r.old.Issue(memberLeaf)
			r.info = transport.TLSInfo{CertFile: own.CertFile, KeyFile: own.KeyFile, TrustedCAFile: filepath.Join(t.TempDir(), "ca.crt")}
			r.setBundle(r.old.PEM())
			steps(r)
		})
	})
}

func (r *rotation) start() {
	core, logs := observer.New(zap.WarnLevel)
	files, err := Load(Options{
		Info: r.info, Prefix: "peer-", Logger: zap.New(core), Metrics: metrics.NewTLS(prometheus.NewRegistry()), Clock: clockwork.NewRealClock(),
	})
	if err != nil {
		r.t.Fatal(err)
	}
	r.files = files
	r.logs = logs
	go files.Watch(r.t.Context(), func() error {
		r.calls <- struct{}{}
		select {
		case do := <-r.during:
			return do()
		default:
			return nil
		}
	})
	synctest.Wait()
}

func (r *rotation) setBundle(parts ...[]byte) {
	harness.WriteFile(r.t, r.info.TrustedCAFile, slices.Concat(parts...))
}

func (r *rotation) replace(to, from string, more ...byte) {
	content, err := os.ReadFile(from)
	if err != nil {
		r.t.Fatal(err)
	}
	harness.WriteFile(r.t, to, append(content, more...))
}

func (r *rotation) setPair(p harness.Pair) {
	r.replace(r.info.CertFile, p.CertFile)
	r.replace(r.info.KeyFile, p.KeyFile)
}

// outcome is what a member has made of its files.
type outcome struct {
	reconnections int  // since the start
	rejects       bool // by the metric
	old, next     bool // a new connection with a certificate of that CA is accepted
}

func (r *rotation) want(want outcome) {
	r.t.Helper()
	<-time.After(watchInterval)
	synctest.Wait()
	got := outcome{reconnections: len(r.calls)}
	got.rejects = testutil.ToFloat64(r.files.opts.Metrics.RejectsOwn) == 1
	got.old = r.accepts(r.old)
	got.next = r.accepts(r.next)
	if got != want {
		r.t.Errorf("got %+v, want %+v", got, want)
	}
}

func (r *rotation) accepts(ca *harness.Authority) bool {
	client := ca.Client(ca.Issue(memberLeaf))
	client.InsecureSkipVerify = true // only the member's verdict counts
	atServer, _ := shake(r.t, r.files, client)
	return atServer == nil
}

func TestBundleWaitsForOwnCertificate(t *testing.T) {
	// The letters are the bundle, the certificate and the key.
	for _, order := range []string{"bck", "bkc", "cbk", "kbc", "ckb", "kcb"} {
		rotate(t, order, func(r *rotation) {
			r.start()
			own := r.next.Issue(memberLeaf)
			steps := map[byte]func(){
				'b': func() { r.setBundle(r.next.PEM()) },
				'c': func() { r.replace(r.info.CertFile, own.CertFile) },
				'k': func() { r.replace(r.info.KeyFile, own.KeyFile) },
			}
			steps[order[0]]()
			r.want(outcome{rejects: order[0] == 'b', old: true})
			steps[order[1]]()
			r.want(outcome{rejects: true, old: true})
			steps[order[2]]()
			r.want(outcome{reconnections: 1, next: true})
			r.want(outcome{reconnections: 1, next: true})
			if n := r.logs.FilterMessage(rejectsOwnMessage).Len(); n != 1 {
				r.t.Errorf("the log has %d warnings, want 1", n)
			}
		})
	}
	rotate(t, "put back", func(r *rotation) {
		r.start()
		r.setBundle(r.next.PEM())
		r.want(outcome{rejects: true, old: true})
		r.setBundle(r.old.PEM())
		r.want(outcome{old: true})
	})
}

func TestKindsOfOwnCertificates(t *testing.T) {
	rotate(t, "separate for clients", func(r *rotation) {
		client := r.old.Issue(memberLeaf)
		r.info.ClientCertFile = client.CertFile
		r.info.ClientKeyFile = client.KeyFile
		r.start()
		r.setBundle(r.next.PEM())
		r.setPair(r.next.Issue(harness.Leaf{CN: "member", OnlyServer: true}))
		r.want(outcome{rejects: true, old: true})
		client = r.next.Issue(memberLeaf)
		r.replace(r.info.ClientCertFile, client.CertFile)
		r.replace(r.info.ClientKeyFile, client.KeyFile)
		r.want(outcome{reconnections: 1, next: true})
	})
	rotate(t, "of an intermediate", func(r *rotation) {
		r.start()
		intermediate := r.next.Intermediate("intermediate")
		own := intermediate.Issue(memberLeaf)
		r.setBundle(r.next.PEM())
		r.setPair(own)
		r.want(outcome{rejects: true, old: true})
		r.replace(r.info.CertFile, own.CertFile, intermediate.PEM()...)
		r.want(outcome{reconnections: 1, next: true})
	})
	rotate(t, "expired", func(r *rotation) {
		r.setPair(r.old.Issue(harness.Leaf{CN: "member", Ends: time.Now().Add(time.Second)}))
		r.start()
		r.want(outcome{rejects: true, old: true})
		r.setBundle(r.old.PEM(), r.next.PEM())
		r.want(outcome{rejects: true, old: true})
		r.setPair(r.old.Issue(memberLeaf))
		r.want(outcome{reconnections: 1, old: true, next: true})
	})
	rotate(t, "never in the bundle", func(r *rotation) {
		r.setPair(harness.NewAuthority(r.t, "own").Issue(memberLeaf))
		r.start()
		r.want(outcome{rejects: true, old: true})
		r.setBundle(r.next.PEM())
		r.want(outcome{rejects: true, old: true})
	})
}

// A reconnection reads the CA file itself, so the bundle in use does not protect it.
func TestBundleChangesAroundReconnection(t *testing.T) {
	rotate(t, "before it is repeated", func(r *rotation) {
		r.start()
		r.during <- func() error { return errors.New("the key does not match") }
		r.setBundle(r.old.PEM(), r.next.PEM())
		r.want(outcome{reconnections: 1, old: true, next: true})
		r.setBundle()
		r.want(outcome{reconnections: 1, old: true, next: true})
		r.setBundle(r.next.PEM())
		r.want(outcome{reconnections: 1, rejects: true, old: true, next: true})
		r.setBundle(r.old.PEM(), r.next.PEM())
		r.want(outcome{reconnections: 2, old: true, next: true})
	})
	rotate(t, "while it runs", func(r *rotation) {
		r.start()
		r.during <- func() error { return os.WriteFile(r.info.TrustedCAFile, r.next.PEM(), 0o600) }
		r.setBundle(r.old.PEM(), r.next.PEM())
		r.want(outcome{reconnections: 1, rejects: true, old: true, next: true})
		r.setBundle(r.old.PEM(), r.next.PEM())
		r.want(outcome{reconnections: 2, old: true, next: true})
	})
}
