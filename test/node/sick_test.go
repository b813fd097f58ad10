// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package node

import (
	"slices"
	"strings"
	"testing"

	"keelson.io/keelson/test/internal/rig"
)

// hangDisk checks that a control plane of kubeadm keeps scheduling Pods while the disk of a member hangs. It takes the
// worst node: the one whose scheduler works, and whose member leads.
func hangDisk(t *testing.T, c *rig.Cluster) {
	const holder = "kubectl -n kube-system get lease kube-scheduler -o jsonpath={.spec.holderIdentity}"
	name, _, _ := strings.Cut(c.Nodes[0].Run(t, holder), "_")
	index := slices.IndexFunc(c.Nodes, func(n *rig.Node) bool { return n.Name == name })
	sick := c.Nodes[index]
	well := c.Nodes[(index+1)%len(c.Nodes)]
	sick.Connect(t)
	sick.Wait(t, `ETCDCTL_ENDPOINTS=$(etcdctl member list | awk -F ', ' '{ print $5 }' | paste -s -d ,) \
  etcdctl move-leader $(etcdctl member list | awk -F ', ' '$3 == "`+sick.Name+`" { print $1 }')`)

	// strace holds each sync of this one process. The machine's disk goes on.
	member := sick.Run(t, "pgrep -x etcd")
	hang := sick.Start(t, "strace -o /dev/null -f -p "+member+" -e trace=fsync,fdatasync -e inject=fsync,fdatasync:delay_enter=3600s")
	sick.Wait(t, "test $(curl -s -o /dev/null -w '%{http_code}' http://127.0.0.1:2381/readyz) = 503")
	sick.Wait(t, "! kubectl get --raw /readyz") // so a load balancer leaves this API server out

	// The node still counts as ready, so it may get Pods, which its kubelet does not see.
	const deployment = " --replicas=3 --image=" + rig.BusyboxImage + " -- sleep 1d"
	well.Wait(t, "kubectl get deployment early || kubectl create deployment early"+deployment)
	well.Wait(t, "kubectl get pods -l app=early -o json | jq -e '[.items[].spec.nodeName // empty] | length == 3'")

	well.Wait(t, "kubectl get node "+sick.Name+" -o jsonpath={.spec.taints} | grep node.kubernetes.io/unreachable")
	well.Run(t, "kubectl create deployment late"+deployment+"; kubectl rollout status deployment late")
	if !hang.Running() {
		t.Fatalf("the disk has not hung all the time: %v", hang.Wait(t))
	}

	hang.Kill(t)
	sick.Wait(t, "etcdctl endpoint health --cluster; kubectl wait --for=condition=Ready node/"+sick.Name)
	sick.Run(t, "kubectl rollout status deployment early")
	prints(t, sick, "pgrep -x etcd", member)
}
