// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Command slowdisk shows a disk image by FUSE, with the speed of a cloud volume:
//
//	slowdisk IMAGE DIR
//
// The image appears as DIR/disk until DIR is unmounted. The limits hold while the file's mode is 0700, so that they
// have changed when a chmod returns.
//
// It is a process of its own, so that the benchmark's garbage collector delays no request.
package main
