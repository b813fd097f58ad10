// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Command flannel is flanneld without network devices. With flannel's own packages, it acquires a subnet in etcd,
// renews it, and watches the subnets of other nodes. It prints a line for each subnet that is acquired, added, removed,
// renewed or lost. The line "renew" on standard input renews the subnet at once; flanneld does so once a day. The
// program exits when its input ends or the subnet is lost.
//
// The tests in test/clients build and run the program. It has a separate module, so that flannel determines the version
// of etcd's client for this program only.
package main
