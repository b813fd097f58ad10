// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package host stops and starts the member of this machine, for --restart and for the command node. It is the only
// package that knows the kubelet, the container runtime and systemd.
//
// A command describes its work as a Job, and Node.Run (job.go) takes these steps:
//
//	check     all that can be checked while the member runs, so that a mistake costs no downtime
//	stop      the API server, then the member. A kubelet whose API server has no store waits for its timeouts
//	keep      the old data under a dated name, if the job replaces them
//	change    the data, by the command's own code
//	start     the member, perhaps as another program; then the API server; then the controllers
//
// A stop outlasts a reboot, so no server starts on a directory that is half done. A static Pod is stopped while its
// manifest is in the directory manifests.stopped (staticpod.go), and a unit while it has a drop-in (unit.go).
//
// # A job that is killed or fails
//
// A record on disk (record.go) says how far the job has come. Until the data are changed, the next job puts the old
// data back and begins anew. From then on, the same job only starts the node, and any other takes the data as they are.
// If the record is old, and the member has run since, the same command may mean a new job. It is refused then.
//
// After a failure, the WAL decides. If the new member has not written to it, nobody has seen that member, and the node
// runs what it ran before. Otherwise clients may have, and the node stays as it is. No job deletes a member's data.
//
//   - stopstart.go has the commands that change no data, and takeover.go tells keelson's own units of a takeover.
//   - kubelet.go finds the kubelet, runtime.go asks its container runtime, and manifest.go edits a Pod.
//   - program.go runs the new program with --version before the member is stopped.
//   - peers.go asks members at their peer URLs, which need no user, and cluster.go counts the quorum.
//
// # kubeadm's ConfigMap
//
// The files kubeadm_*.go keep etcd.local of the ConfigMap kubeadm-config in step with the members' static Pods, and
// compare the two for doctor. "kubeadm upgrade" and "kubeadm join" write the Pod from that ConfigMap. If it names an
// etcd with a lower version than keelson's tag, an upgrade skips the member, and the renewal of its certificates.
//
// The API server is that of the node's admin.conf. The user's own kubeconfig may name another cluster.
package host
