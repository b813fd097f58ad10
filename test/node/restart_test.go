// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package node

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"keelson.io/keelson/test/internal/rig"
)

// This file has what the tests of --restart share.

// killAt runs a command, and kills it when it announces a step. Step 0 is its checks.
func killAt(t *testing.T, n *rig.Node, command string, step int) {
	t.Helper()
	line := fmt.Sprint(step, "/")
	if step == 0 {
		line = "checking"
	}
	n.Run(t, `rm -f steps; mkfifo steps
`+command+` > steps 2>&1 &
while read -r line; do
  echo "$line" >&2
  if [[ $line == `+line+`* ]]; then kill -KILL $!; wait $! || [ $? = 137 ]; exit; fi
done < steps
exit 1`)
}

// refused runs a command that must fail, and say some things.
func refused(t *testing.T, n *rig.Node, command string, wants ...string) {
	t.Helper()
	output, err := n.Try(t, command)
	if err == nil {
		t.Fatalf("%s has succeeded:\n%s", command, output)
	}
	for _, want := range wants {
		if !regexp.MustCompile(`(?m)^error: .*` + regexp.QuoteMeta(want)).MatchString(err.Error()) {
			t.Errorf("the error lacks %q: %v", want, err)
		}
	}
}

// undisturbed returns a function that fails the test if one of some programs has been restarted.
func undisturbed(t *testing.T, n *rig.Node, programs string) func() {
	t.Helper()
	before := n.Run(t, "pgrep -x '"+programs+"'")
	return func() {
		t.Helper()
		if after := n.Run(t, "pgrep -x '"+programs+"'"); after != before {
			t.Errorf("%s on %s had the process ids %q, and has %q", programs, n.Name, before, after)
		}
	}
}

// age gives the store of a kubeadm node what time does: a raft snapshot, a compaction, a defragmentation and a restart.
func age(t *testing.T, n *rig.Node) {
	t.Helper()
	n.Connect(t)
	// These are 10,000 writes, which is kubeadm's --snapshot-count. The check reads the metrics without etcdctl's CA.
	n.Run(t, "SSL_CERT_FILE=$ETCDCTL_CACERT etcdctl check datascale --load s --auto-compact --auto-defrag")
	refusal := n.Run(t, "! etcdctl get / --rev 2 2>&1")
	if !strings.Contains(refusal, "has been compacted") {
		t.Fatalf("the store is not compacted: %s", refusal)
	}
	n.Wait(t, "ls /var/lib/etcd/member/snap/*.snap")
	n.Run(t, "pkill -KILL -x etcd")
	n.Wait(t, "etcdctl endpoint health --cluster; kubectl get --raw /readyz")
}

// startWorkload starts a Pod whose process is named httpd.
func startWorkload(t *testing.T, n *rig.Node, name string) {
	t.Helper()
	n.Wait(t, "kubectl get pod "+name+" || kubectl run "+name+" --image="+rig.BusyboxImage+" --image-pull-policy=Never -- httpd -f")
	n.Wait(t, "kubectl wait --for=condition=Ready pod/"+name)
}

// writer creates ConfigMaps through the API server of one node, without a second try.
type writer struct{ job *rig.Job }

func startWriter(t *testing.T, n *rig.Node) writer {
	t.Helper()
	w := writer{n.Start(t, `for field in certificate key; do
  awk "/client-$field-data/ { print \$2 }" /etc/kubernetes/admin.conf | base64 -d
done > client.pem
while sleep 0.2; do
  curl -sS -m 10 -o /dev/null --fail --cacert /etc/kubernetes/pki/ca.crt --cert client.pem --json '{"metadata": {"generateName": "probe-"}}' \
    https://`+n.Address+`:6443/api/v1/namespaces/kube-public/configmaps && echo "written $(date +%s%N)" || true
done`)}
	w.awaitWrite(t)
	return w
}

func (w writer) awaitWrite(t *testing.T) {
	t.Helper()
	before := strings.Count(w.job.Output(t), "written")
	for end := time.Now().Add(time.Minute); strings.Count(w.job.Output(t), "written") == before; <-time.After(100 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("no write succeeds:\n%s", w.job.Output(t))
		}
	}
}

// stop returns the longest time between two writes, and the errors of those that have failed.
func (w writer) stop(t *testing.T) (pause time.Duration, failures []string) {
	t.Helper()
	w.awaitWrite(t)
	w.job.Kill(t)
	var last int64
	for line := range strings.Lines(w.job.Output(t)) {
		var at int64
		if _, err := fmt.Sscanf(line, "written %d", &at); err != nil {
			failures = append(failures, line)
			continue
		}
		if last != 0 {
			pause = max(pause, time.Duration(at-last))
		}
		last = at
	}
	return pause.Round(100 * time.Millisecond), failures
}

// wantServer checks which server runs on a node. Only keelson has metrics with its name.
func wantServer(t *testing.T, n *rig.Node, want rig.Store) {
	t.Helper()
	got := rig.Etcd
	if strings.Contains(n.Run(t, "curl -fsS http://127.0.0.1:2381/metrics"), "\nkeelson_") {
		got = rig.Keelson
	}
	if got != want {
		t.Fatalf("%s runs %s, want %s", n.Name, got, want)
	}
}
