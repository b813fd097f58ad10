// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"keelson.io/keelson/test/harness"
)

var rounds = flag.Int("rounds", 5, "rounds of the robustness suite, each of which draws new faults")

const etcdModule = "test/internal/upstream/etcd"

var (
	common     = suite{module: etcdModule, path: etcdTests + "/common"}
	robustness = suite{module: etcdModule, path: etcdTests + "/robustness", edits: robustnessEdits}
)

// The members of each cluster of etcd's suites serve their clients here.
const (
	firstMember  = "http://127.0.0.1:20000"
	secondMember = "http://127.0.0.1:20005"
)

func TestEtcdCommon(t *testing.T) {
	common.isolated(t, func(r *run) {
		expectWrite(t, r.server, firstMember)
		r.execute("-bin-dir=" + r.bin)
	})
}

func TestEtcdRobustness(t *testing.T) {
	robustness.isolated(t, func(r *run) { r.executeRobustness() })
}

// TestEtcdRobustnessMixed runs the scenarios with three members, of which the second is an etcd. The suite's own
// option for a second program would mix only some of the clusters, and would try to downgrade the others.
func TestEtcdRobustnessMixed(t *testing.T) {
	if *serverName != "keelson" {
		t.Skip(`"make test-upstream" runs it, unless all members would be etcd`)
	}
	etcd := harness.Build(t, harness.EtcdServer)
	robustness.isolated(t, func(r *run) {
		const choose = `#!/bin/sh
case $1 in
--name=*-test-1) exec "$0.second" "$@" ;;
*) exec "$0.others" "$@" ;;
esac
`
		program := filepath.Join(r.bin, "etcd")
		check(t, os.Rename(program, program+".others"))
		check(t, os.Symlink(etcd, program+".second"))
		check(t, os.WriteFile(program, []byte(choose), 0o755))
		expectWrite(t, harness.Etcd, secondMember)
		r.executeRobustness("-test.run=Exploratory//ClusterOfSize3|Regression/Issue(13766|15271|20221)")
	})
}

func (r *run) executeRobustness(flags ...string) {
	// The suite skips a cluster unless each member lists its gofail points at these ports. The lists are empty.
	for _, port := range []string{"12381", "22381", "32381"} {
		listener, err := net.Listen("tcp", "127.0.0.1:"+port)
		check(r.t, err)
		defer func() { check(r.t, listener.Close()) }()
		go func() { _ = http.Serve(listener, http.HandlerFunc(noGofailPoints)) }()
	}
	r.t.Setenv("EXPECT_DEBUG", "true") // adds the servers' logs to the output
	expectWrite(r.t, r.server, firstMember)
	r.execute(append(flags, "-bin-dir="+r.bin, fmt.Sprint("-test.count=", *rounds))...)
}

// noGofailPoints refuses to set a point, so that a test which needs one does not pass without its fault.
func noGofailPoints(w http.ResponseWriter, request *http.Request) {
	if request.Method != http.MethodGet {
		http.Error(w, "the server has no gofail points: add the test to exclusions.txt", http.StatusNotFound)
	}
}
