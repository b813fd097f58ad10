// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package node

import (
	"flag"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"keelson.io/keelson/test/harness"
	"keelson.io/keelson/test/internal/guide"
	"keelson.io/keelson/test/internal/rig"
)

var updatePods = flag.Bool("update", false, "write the Pods in manifests/kubeadm/pods")

// TestKubeadm makes a control plane of three nodes as docs/kube-apiserver.md says, and uses it.
func TestKubeadm(t *testing.T) {
	t.Parallel()
	c := rig.Boot(t, 3)
	for _, n := range c.Nodes {
		n.PrepareKubeadm(t, rig.Keelson)
	}
	first := c.Nodes[0]
	initAndJoin(t, c)

	t.Run("Pods", func(t *testing.T) {
		for _, n := range c.Nodes {
			checkWrittenPod(t, n)
		}
	})
	t.Run("in use", func(t *testing.T) { checkInUse(t, first) })
	t.Run("CronJob", func(t *testing.T) { saveByCronJob(t, first) })
	t.Run("serve", func(t *testing.T) { servePast(t, first) })
	t.Run("killed member", func(t *testing.T) { killMember(t, c.Nodes[2]) })
	t.Run("hung disk", func(t *testing.T) { hangDisk(t, c) })
}

// initAndJoin follows the page on nodes that are prepared for kubeadm.
func initAndJoin(t *testing.T, c *rig.Cluster) {
	t.Helper()
	steps := guide.Read(t, "docs/kube-apiserver.md").Steps(t, "keelson in the place of etcd")
	first := c.Nodes[0]
	first.Follow(t, steps[0])
	first.AwaitKubernetes(t)
	for _, n := range c.Nodes[1:] {
		n.Follow(t, rig.Replace(steps[1], "...", first.JoinArguments(t)))
		n.AwaitKubernetes(t)
	}
}

// checkWrittenPod compares the Pod that kubeadm has written with the one that the manual shows.
func checkWrittenPod(t *testing.T, n *rig.Node) {
	t.Helper()
	rename := func(text string) string { return regexp.MustCompile(`\bn(\d)\b`).ReplaceAllString(text, "cp$1") }
	written := rename(n.Run(t, "cat /etc/kubernetes/manifests/etcd.yaml")) + "\n"
	path := "../../manifests/kubeadm/pods/" + rename(n.Name) + ".yaml"
	if *updatePods {
		harness.WriteFile(t, path, []byte(sortedPod(written)))
	}
	shown, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if sortedPod(written) != sortedPod(string(shown)) {
		t.Errorf("kubeadm writes another Pod than %s: run this test with -update.\n%s", path, written)
	}
}

// sortedPod sorts the flags, whose order depends on the version of kubeadm, and the members, whose order is random.
func sortedPod(pod string) string {
	for separator, list := range map[string]string{",": `cp\d=https:.*`, "\n": `    - --.*(\n    - --.*)*`} {
		pod = regexp.MustCompile(list).ReplaceAllStringFunc(pod, func(text string) string {
			return strings.Join(slices.Sorted(strings.SplitSeq(text, separator)), separator)
		})
	}
	return pod
}

// checkInUse looks for the page's object with the node's keelsonctl, and with that of the Pod.
func checkInUse(t *testing.T, n *rig.Node) {
	steps := guide.Read(t, "docs/kube-apiserver.md").Steps(t, "Check that keelson is in use")
	onNode := steps[0]
	n.Follow(t, onNode[:1])
	for _, look := range []guide.Step{onNode[1:2], steps[1]} {
		if output := n.Follow(t, look); !strings.Contains(output, "probe") {
			t.Errorf("%s does not show the namespace:\n%s", look, output)
		}
	}
	n.Follow(t, onNode[2:])
}

// startBucket starts an S3 server with the bucket of the manifests. It returns a command that prints a manifest with
// this server in the place of Amazon's.
func startBucket(t *testing.T, n *rig.Node) (withBucket string) {
	t.Helper()
	n.Start(t, "mkdir -p /srv/s3/backups; MINIO_UPDATE=off minio server --quiet --address :9000 /srv/s3")
	n.Wait(t, "curl -fsS http://127.0.0.1:9000/minio/health/cluster")
	return "sed 's,https://s3.eu-central-1.amazonaws.com,http://" + n.Address + ":9000,'"
}

func saveByCronJob(t *testing.T, n *rig.Node) {
	n.Run(t, startBucket(t, n)+` /manifests/backup/cronjob.yaml | kubectl apply -f -
kubectl -n kube-system create secret generic keelson-backup --from-literal=AWS_{ACCESS_KEY_ID,SECRET_ACCESS_KEY}=minioadmin
kubectl -n kube-system create job now --from=cronjob/keelson-backup
kubectl -n kube-system wait --for=condition=Complete job/now --timeout=5m
kubectl -n kube-system delete cronjob/keelson-backup job/now`)
	n.Run(t, `AWS_ACCESS_KEY_ID=minioadmin AWS_SECRET_ACCESS_KEY=minioadmin \
  keelsonctl snapshot verify s3://backups/production/latest --s3-endpoint=http://127.0.0.1:9000 --s3-region=eu-central-1`)
}

// servePast reads the past through the Service of manifests/serve, with the certificate of the administrator.
func servePast(t *testing.T, n *rig.Node) {
	n.Run(t, `kubectl -n kube-system create secret tls keelson-past \
  --cert=/etc/kubernetes/pki/apiserver.crt --key=/etc/kubernetes/pki/apiserver.key
kubectl apply -f /manifests/serve/serve.yaml`)
	n.Wait(t, `kubectl --server https://keelson-past.kube-system.svc.cluster.local/at/now --tls-server-name kubernetes \
  get namespace kube-system`)
	n.Run(t, "kubectl delete -f /manifests/serve/serve.yaml")
}

// killMember checks that the kubelet starts a member again.
func killMember(t *testing.T, n *rig.Node) {
	status := "kubectl -n kube-system get pod etcd-" + n.Name + " -o json | jq -e '.status.containerStatuses[0] | "
	restarts := n.Run(t, status+".restartCount'")
	n.Run(t, "kill -KILL $(pgrep -x etcd)")
	n.Wait(t, status+".ready and .restartCount > "+restarts+"'")
}

// TestRootless checks that keelson runs as the user that kubeadm creates with the feature gate RootlessControlPlane.
func TestRootless(t *testing.T) {
	t.Parallel()
	c := rig.Boot(t, 1)
	n := c.Nodes[0]
	n.PrepareKubeadm(t, rig.Keelson)
	n.Run(t, "echo 'featureGates: {RootlessControlPlane: true}' >> local.yaml")
	initAndJoin(t, c)
	prints(t, n, "ps -C etcd -o user:20=", "kubeadm-etcd")
}
